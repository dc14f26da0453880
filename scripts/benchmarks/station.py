"""Sets up a station of `scripts/bench everything` on one node, with the files and values that calls.txt uses."""

import contextlib
import functools
import json
import re
import shutil
import signal
import sqlite3
import subprocess
import threading
import time
from base64 import b64decode, b64encode
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import timedelta
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from cluster import HTTP, Cluster, program, run, temporary, wait_until
from history import OLDEST_DAY
from meter import descendants
from playout import ETCD_URL, PUTS_MAX, TRACK_S, TRACKS_PREFIX, is_on_air
from station_plan import FREE_TIME, LIVE, MAIN, Plan, times, toml

SETUP_TIMEOUT_S = 600
ETCDCTL = ("env", "ETCDCTL_API=3", "etcdctl")
IDENTITIES_PREFIX = "autoradio/cluster/identities"
EPISODES_PREFIX = "autoradio/cluster/library/episodes"
PASSWORD = "a password for the benchmark"
ICECAST_XML = "<icecast><mount><mount-name>/new.mp3</mount-name><password>imported</password></mount></icecast>"
# The file's name, and ffmpeg's input and options. The tones differ, so that no file is a duplicate of another.
MEDIA = {
    "stand-in.mp3": f"sine=300:d={TRACK_S}:r=16000 -b:a 32k",
    "song.mp3": "sine=400:d=5",
    "new.mp3": "sine=500:d=3",
    "other.mp3": "sine=600:d=3",
    "news.mp3": "sine=700:d=3",
    "short.mp3": "sine=800:d=0.5",
    "sync/one.mp3": "sine=900:d=3",
    "source.mp3": "sine=1000:d=15:r=16000 -b:a 32k",
    "source.opus": "sine=1000:d=15 -b:a 16k -compression_level 0 -page_duration 200000",
    "cover.png": "color=red:s=64x64 -frames:v 1",
}


@dataclass(frozen=True)
class Station:
    cluster: Cluster
    # The values of the placeholders in calls.txt.
    values: dict[str, str]

    @property
    def pid(self) -> int:
        return self.cluster.processes[1].pid


class Receiver(SimpleHTTPRequestHandler):
    """Serves the downloads, and accepts alerts and webhooks."""

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(204)
        self.end_headers()

    def log_message(self, format: str, *arguments: object) -> None:
        pass


def write_files(folder: Path, plan: Plan) -> None:
    (folder / "sync").mkdir()
    for name, options in MEDIA.items():
        run("ffmpeg", "-v", "error", "-f", "lavfi", "-i", *options.split(), folder / name)
    texts = {
        "station.toml": plan.configuration(),
        "schedule.toml": plan.new_schedule(),
        "one-mount.toml": toml({("/new.mp3",): {"title": "New"}}),
        "password": PASSWORD,
        "htpasswd": "carl:5f4dcc3b5aa765d61d8327deb882cf99\n",
        "icecast.xml": ICECAST_XML,
        "list.m3u": "\n".join(plan.paths[:100]),
    }
    for name, text in texts.items():
        (folder / name).write_text(text)


def call_etcd(method: str, request: object) -> bytes:
    with HTTP.open(f"{ETCD_URL}/v3/kv/{method}", json.dumps(request).encode()) as response:
        return bytes(response.read())


def encode(text: str) -> str:
    return b64encode(text.encode()).decode()


def mount_id(mount: str) -> str:
    [entry] = json.loads(call_etcd("range", {"key": encode(IDENTITIES_PREFIX + mount)}))["kvs"]
    return str(json.loads(b64decode(entry["value"]))["own"]["id"]).zfill(16)


def make_snapshot(cluster: Cluster, plan: Plan) -> Path:
    """Uploads would take hours. So etcd adds the index of the tracks and episodes to a backup of the mounts."""
    backup, data = cluster.folder / "mounts.snapshot", cluster.folder / "etcd"
    cluster.form()
    cluster.radioctl("--timeout", "300s", "apply", "--file", "-", stdin=plan.configuration_without_music())
    shows = cluster.radioctl_json("show", "list")["shows"]
    show_ids = {(it["mount"], it["settings"]["name"]): it["id"] for it in shows}
    backup.write_bytes(subprocess.check_output(cluster.radioctl_command("backup"), stderr=subprocess.DEVNULL))
    cluster.kill(1)
    shutil.rmtree(cluster.folder / "data1")
    (cluster.folder / "admin1").unlink()

    run(*ETCDCTL, "snapshot", "restore", backup, "--data-dir", data)
    urls = [f"--listen-client-urls={ETCD_URL}", f"--advertise-client-urls={ETCD_URL}"]
    etcd = cluster.spawn("etcd", "etcd", f"--data-dir={data}", "--listen-peer-urls=http://127.0.0.1:12380", *urls)
    wait_until("etcd is ready", lambda: HTTP.open(f"{ETCD_URL}/health").status == 200)
    entries = {TRACKS_PREFIX + track_id: track for track_id, track in plan.tracks.items()}
    mount_ids = {mount: mount_id(mount) for mount in (*plan.playing, LIVE)}
    for mount, show, name, episode in plan.episodes():
        entries[f"{EPISODES_PREFIX}/{mount_ids[mount]}/{show_ids[mount, show]}/{name}"] = episode
    puts = [{"requestPut": {"key": encode(key), "value": encode(json.dumps(it))}} for key, it in entries.items()]
    for start in range(0, len(puts), PUTS_MAX):
        call_etcd("txn", {"success": puts[start : start + PUTS_MAX]})
    snapshot = cluster.folder / "station.snapshot"
    run(*ETCDCTL, "--endpoints", ETCD_URL, "snapshot", "save", snapshot)
    cluster.stop(etcd)
    return snapshot


def restore(cluster: Cluster, snapshot: Path) -> None:
    cluster.start(1)
    wait_until("the node waits to be set up", (cluster.folder / "admin1").exists)
    cluster.radioctl("--timeout", "300s", "restore", snapshot)
    wait_until("the cluster accepts changes", lambda: cluster.radioctl("cluster", "set", "trial", "false"))
    cluster.radioctl("cluster", "set", "insecure-logins", "true")


def lend_audio(cluster: Cluster, plan: Plan) -> None:
    """The tracks have no audio, so one file stands in for all of them in the node's cache."""
    cache = cluster.folder / "data1/tracks/cache"
    cache.mkdir(parents=True, exist_ok=True)
    for track_id, track in plan.tracks.items():
        (cache / f"{track_id}-{track['added_ms']}").symlink_to(cluster.folder / "stand-in.mp3")


def has_daily_totals(database: Path) -> bool:
    """The node computes them in the background, from the newest day to the oldest."""
    with contextlib.closing(sqlite3.connect(f"file:{database}?mode=ro", uri=True)) as connection:
        return bool(connection.execute(f"SELECT count(*) FROM days WHERE {OLDEST_DAY}").fetchone()[0])


def has_stopped_encoding(cluster: Cluster) -> bool:
    segments = cluster.metric(1, "autoradio_playout_segments_total")
    time.sleep(2)
    is_encoding = descendants(cluster.processes[1].pid)
    return not is_encoding and segments == cluster.metric(1, "autoradio_playout_segments_total")


def add_podcast(cluster: Cluster, date: str) -> dict[str, str]:
    """Gives two shows an episode that has audio. Returns the paths at which the public gets one of them."""
    for mount, show in ((MAIN, "Talk"), (LIVE, "Jazz")):
        cluster.radioctl("episode", "replace", mount, show, date, cluster.folder / "song.mp3")
    feed = cluster.radioctl_json("show", "info", MAIN, "Talk")["show"]["feed_path"]
    file = re.findall(r'<enclosure url="[^"]*/([^"/]+)"', cluster.get(1, feed))[0]
    return {"show_id": feed.split("/")[-2], "enclosure": file}


def new_password(cluster: Cluster, *command: str) -> str:
    return str(re.findall(r'password": "(.+)"', cluster.radioctl("-o", "json", *command, "--yes"))[0])


def add_logins(cluster: Cluster) -> dict[str, str]:
    cluster.radioctl("user", "add", "olga", "--role", "owner", "--password-from", cluster.folder / "password")
    return {
        "token": cluster.radioctl_json("api-token", "create", "--role", "owner")["token"],
        "dj_password": new_password(cluster, "dj", "reset-password", LIVE, "anna"),
        "live_password": new_password(cluster, "reset-password", LIVE),
        "password": PASSWORD,
    }


def values_of(plan: Plan) -> dict[str, str]:
    free, track_ids = plan.start + FREE_TIME, list(plan.tracks)
    return {
        "track": track_ids[1000],
        "track_path": plan.paths[1000],
        "folder": plan.paths[1000].rpartition("/")[0],
        "past": f"{free - timedelta(days=2):%F}",
        "future": f"{free + timedelta(days=2):%F}",
        "future_ms": f"{(free + timedelta(days=2)).timestamp():.0f}000",
        "year_ago_ms": f"{(plan.start - timedelta(days=365)).timestamp():.0f}000",
        "start_ms": f"{plan.start.timestamp():.0f}000",
        "month": f"{plan.start.replace(day=1) - timedelta(days=1):%Y-%m}",
        "moved": f"{free + timedelta(days=2, minutes=15):%F} {times(free + timedelta(minutes=15))}",
        "free_slot": f"daily {times(free + timedelta(minutes=30))}",
    }


def set_up(cluster: Cluster, plan: Plan) -> dict[str, str]:
    folder, values = cluster.folder, values_of(plan)
    database = folder / "data1/history/history.db"
    cluster.options[1] |= {"statsd": "off", "nightly-snapshots": 0}
    write_files(folder, plan)
    restore(cluster, make_snapshot(cluster, plan))
    cluster.stop(cluster.processes[1], signal.SIGTERM)
    run(program("examples/fill-history"), database, plan.session_count, len(plan.playing), timeout_s=SETUP_TIMEOUT_S)
    lend_audio(cluster, plan)
    cluster.start(1)
    cluster.wait_until_healthy()

    cluster.radioctl("--timeout", "300s", "apply", "--yes", "--file", folder / "station.toml")
    values |= add_logins(cluster)
    cluster.send_tone(LIVE, values["dj_password"], "anna")
    cluster.radioctl("library", "add", folder / "song.mp3")
    cluster.radioctl("library", "move", next(iter(plan.tracks)), "Small/", "--yes")
    cluster.radioctl("library", "edit", "song.mp3", "--cover", folder / "cover.png")
    cluster.radioctl("put-file", folder / "cover.png")
    cluster.radioctl("cluster", "set", "station-logo", "file:cover.png")
    cluster.radioctl("edit-mount", LIVE, "--cover", "file:cover.png")
    values |= add_podcast(cluster, values["past"])
    wait_until("the mounts play", lambda: all(is_on_air(cluster, it) for it in plan.playing), SETUP_TIMEOUT_S, 1)
    wait_until("the history has its totals", lambda: has_daily_totals(database), SETUP_TIMEOUT_S, 1)
    wait_until("the DJ is recorded", lambda: cluster.radioctl_json("recording", "list", LIVE)["spans"], interval_s=1)
    wait_until("playout has encoded ahead", lambda: has_stopped_encoding(cluster), SETUP_TIMEOUT_S)
    return values


@contextlib.contextmanager
def running(plan: Plan) -> Iterator[Station]:
    with temporary(Cluster, 1) as cluster:
        handler = functools.partial(Receiver, directory=str(cluster.folder))
        with ThreadingHTTPServer(("127.0.0.1", 0), handler) as receiver:
            threading.Thread(target=receiver.serve_forever, daemon=True).start()
            try:
                start = time.monotonic()
                values = set_up(cluster, plan) | {"receiver": f"http://127.0.0.1:{receiver.server_port}"}
                print(f"Set up a station with {len(plan.tracks):,} tracks in {time.monotonic() - start:.0f} s.")
                yield Station(cluster, values | {"node": cluster.address(), "here": str(cluster.folder)})
            finally:
                receiver.shutdown()
