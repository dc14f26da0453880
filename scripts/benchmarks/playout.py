"""The cost of playout beside Liquidsoap, and the cost of a large library."""

import json
import random
import signal
import statistics
import time
import urllib.parse
from argparse import Namespace
from base64 import b64encode
from collections.abc import Callable, Iterable, Iterator
from dataclasses import astuple, dataclass
from pathlib import Path

from cluster import HTTP, Cluster, run, temporary, wait_until
from meter import cpu_s, cpu_with_children_s, descendants, memory_mb, proportional_memory_mb
from tables import goal, header, row

PARTS = ["cost", "library"]
MUSIC = Path("/usr/share/games/asc/music")
KBIT_PER_S = 128
CROSSFADE_S = 2
TRACK_S = 200
# A burst of encoding lasts a few seconds.
SAMPLE_INTERVAL_S = 0.1
# Time for a node's memory to settle, and the length of the idle node's measurement.
SETTLE_S = 10
# Playout also encodes with LAME's default quality, which is 3.
LIQUIDSOAP = f"""
settings.init.allow_root.set(true)
music = crossfade(duration={CROSSFADE_S}., fade_in={CROSSFADE_S}., fade_out={CROSSFADE_S}., playlist(argv(1)))
encoder = %mp3(bitrate={KBIT_PER_S}, samplerate=44100, stereo_mode="joint_stereo", internal_quality=3)
output.file(encoder, argv(2), mksafe(music))
"""
TRACKS_PREFIX = "autoradio/cluster/library/tracks/"
ETCD_URL = "http://127.0.0.1:12379"
# etcd's default limit for one transaction.
PUTS_MAX = 128
WORDS = "love night blue city dream fire heart river summer dance light home rain golden electric wild".split()
# Most words of real tags are rare. These make 4,096 of them.
SYLLABLES = "an bel cor da el fin gra hol is jo ker lu mar no sté ver".split()
SEARCHES = {"a rare word": "marlufin", "two common words": "love night", "every track": "mp3"}
SEARCH_ROUNDS = 10
ALBUM_TRACKS = 12
MOUNT = "/all.mp3"


@dataclass(frozen=True)
class Cost:
    """Per mount."""

    cpu_percent: float
    mean_mb: float
    peak_mb: float


@dataclass(frozen=True)
class LibraryCost:
    # After each step.
    memory_mb: dict[str, float]
    # The matches and the time in seconds.
    searches: dict[str, tuple[int, float]]
    on_air_s: float


def convert_music(folder: Path) -> Path:
    """The originals have 22.05 kHz. Music libraries do not, and resampling would cost both programs time."""
    folder.mkdir()
    for source in MUSIC.glob("*.mp3"):
        options = f"-t {TRACK_S} -ar 44100 -b:a 256k -metadata artist={source.stem} -metadata title={source.stem}"
        run("ffmpeg", "-v", "error", "-i", source, *options.split(), folder / source.name)
    return folder


def sample(seconds: float, read: Callable[[], float]) -> list[float]:
    samples, end = [read()], time.monotonic() + seconds
    while time.monotonic() < end:
        time.sleep(SAMPLE_INTERVAL_S)
        samples.append(read())
    return samples


def is_on_air(cluster: Cluster, mount: str) -> bool:
    return bool(cluster.radioctl_json("queue", mount)["is_on_air"])


def liquidsoap_cost(cluster: Cluster, music: Path, options: Namespace) -> Cost:
    script, outputs = cluster.folder / "playout.liq", [cluster.folder / f"{n}.mp3" for n in range(options.mounts)]
    script.write_text(LIQUIDSOAP)
    processes = [cluster.spawn(f"liquidsoap{it.stem}", "liquidsoap", script, "--", music, it) for it in outputs]
    pids = [process.pid for process in processes]

    def audio_s() -> float:
        return sum(output.stat().st_size for output in outputs) / (KBIT_PER_S * 125)

    wait_until("Liquidsoap plays", audio_s, 300)
    time.sleep(options.warm_up)
    start, start_cpu_s, start_audio_s = time.monotonic(), sum(map(cpu_with_children_s, pids)), audio_s()
    # Its load is even, so one track with its crossfade is enough.
    memory = sample(min(options.seconds, TRACK_S), lambda: sum(map(proportional_memory_mb, pids)) / options.mounts)
    played_s = options.mounts * (time.monotonic() - start)
    cpu_percent = 100 * (sum(map(cpu_with_children_s, pids)) - start_cpu_s) / played_s
    # It writes its file in blocks of four seconds.
    if audio_s() - start_audio_s < played_s - 5 * options.mounts:
        raise RuntimeError("Liquidsoap did not keep up with the clock")
    for process, output in zip(processes, outputs, strict=True):
        cluster.stop(process)
        if "Prepared" not in cluster.log(f"liquidsoap{output.stem}").read_text():
            raise RuntimeError("Liquidsoap played no track")
    return Cost(cpu_percent, statistics.mean(memory), max(memory))


def node_cost(cluster: Cluster, music: Path, options: Namespace) -> Cost:
    mounts = [f"/m{n}.mp3" for n in range(options.mounts)]
    cluster.form_without_tls()
    pid = cluster.processes[1].pid
    cluster.radioctl("library", "add", music)
    cluster.radioctl("playlist", "create", "music", "--shuffle", "--crossfade", f"{CROSSFADE_S}s")

    def total_mb() -> float:
        return sum(map(proportional_memory_mb, [pid, *descendants(pid)]))

    def totals() -> tuple[float, float, float]:
        """The time, the CPU time, and the audio that is encoded ahead, at a moment when nothing is being encoded."""
        while True:
            wait_until("playout has finished encoding", lambda: not descendants(pid), 300)
            queues = [cluster.radioctl_json("queue", mount) for mount in mounts]
            if not all(queue["is_on_air"] for queue in queues):
                raise RuntimeError("a mount is off air")
            found = time.monotonic(), cpu_with_children_s(pid), sum(it["prepared_ms"] for it in queues) / 1000
            segments = cluster.metric(1, "autoradio_playout_segments_total")
            time.sleep(2)
            if not descendants(pid) and segments == cluster.metric(1, "autoradio_playout_segments_total"):
                return found

    time.sleep(SETTLE_S)
    start_cpu_s = cpu_with_children_s(pid)
    idle_mb = statistics.mean(sample(SETTLE_S, total_mb))
    idle_share = (cpu_with_children_s(pid) - start_cpu_s) / SETTLE_S
    for mount in mounts:
        cluster.create_mount(mount, "--playlist", "music", "--playout-bitrate", str(KBIT_PER_S))
    wait_until("all mounts play", lambda: all(is_on_air(cluster, it) for it in mounts))
    time.sleep(options.warm_up)

    before, own_before_s = totals(), cpu_s(pid)
    memory = sample(options.seconds, lambda: (total_mb() - idle_mb) / options.mounts)
    elapsed_s, used_s, prepared_s = (end - start for start, end in zip(before, totals(), strict=True))
    played_s, own_s = options.mounts * elapsed_s, cpu_s(pid) - own_before_s
    if prepared_s + played_s < options.mounts * CROSSFADE_S:
        raise SystemExit(f"playout encoded no audio in this time; raise --seconds to {TRACK_S} or more")
    print(f"Playout encoded {prepared_s + played_s:.0f} s and played {played_s:.0f} s of audio.", end=" ")
    print(f"ffmpeg used {used_s - own_s:.1f} s of CPU time, and the node {own_s:.1f} s.", end=" ")
    print(f"The idle node takes {100 * idle_share:.2f} % of a core and {idle_mb:.0f} MB.")
    cpu_percent = 100 * (used_s - idle_share * elapsed_s) / (prepared_s + played_s)
    return Cost(cpu_percent, statistics.mean(memory), max(memory))


def cost(options: Namespace) -> None:
    with temporary(Cluster, 1) as cluster:
        music = convert_music(cluster.folder / "music")
        theirs, ours = liquidsoap_cost(cluster, music, options), node_cost(cluster, music, options)
    header(f"per mount, of {options.mounts}", "CPU, % of a core", "mean memory, MB", "peak memory, MB")
    for name, it in ((run("liquidsoap", "--version").splitlines()[0], theirs), ("autoradio with ffmpeg", ours)):
        row(name, f"{it.cpu_percent:.2f}", f"{it.mean_mb:.0f}", f"{it.peak_mb:.0f}")
    cpu, mean, peak = (a / b for a, b in zip(astuple(ours), astuple(theirs), strict=True))
    row("ratio", f"{cpu:.2f}", f"{mean:.2f}", f"{peak:.2f}")
    goal(options, cpu <= 0.5, "at most 0.5 times Liquidsoap's CPU time")
    goal(options, mean <= 0.25, "at most 0.25 times Liquidsoap's mean memory")


def index_entries(count: int) -> Iterator[tuple[str, dict[str, object]]]:
    """The ids and entries that uploads would write, with three albums per artist."""
    rng = random.Random(1)

    def name(words: int) -> str:
        rare = ("".join(rng.choices(SYLLABLES, k=3)) for _ in range(words))
        return " ".join(rng.choice([word, rng.choice(WORDS)]) for word in rare).title()

    artist = album = label = ""
    for number in range(count):
        if number % (3 * ALBUM_TRACKS) == 0:
            artist, label = name(2), f"{name(1)} Records"
        if number % ALBUM_TRACKS == 0:
            album = name(3)
        title, length_us = name(rng.randint(2, 4)), rng.randint(120, TRACK_S) * 1_000_000
        levels = {"length_us": length_us, "start_us": 150_000, "end_us": length_us - 1_200_000}
        track = {
            "paths": [f"Music/{artist}/{album}/{number % ALBUM_TRACKS + 1:02} {title}.mp3"],
            "bytes": length_us // 1000 * 32,
            "has_cover": True,
            "added_ms": 1_750_000_000_000 + number,
            "levels": levels | {"loudness_cdb": rng.randint(-2000, -700), "peak_cdb": rng.randint(-300, 0)},
            "tags": {"artist": artist, "title": title, "album": album, "label": label, "isrc": f"DEA0125{number:05}"},
        }
        yield f"{rng.getrandbits(64):016x}", track


def put_request(track_id: str, track: object) -> object:
    key, value = TRACKS_PREFIX + track_id, json.dumps(track, ensure_ascii=False, separators=(",", ":"))
    return {"requestPut": {"key": b64encode(key.encode()).decode(), "value": b64encode(value.encode()).decode()}}


def make_snapshot(cluster: Cluster, entries: Iterable[tuple[str, object]]) -> Path:
    """A node rejects plain writes to the library's keys, but it restores them from a snapshot of etcd."""
    urls = [f"--listen-client-urls={ETCD_URL}", f"--advertise-client-urls={ETCD_URL}"]
    etcd = cluster.spawn("etcd", "etcd", "--listen-peer-urls=http://127.0.0.1:12380", *urls)
    wait_until("etcd is ready", lambda: HTTP.open(f"{ETCD_URL}/health").status == 200)
    puts = [put_request(*entry) for entry in entries]
    for start in range(0, len(puts), PUTS_MAX):
        HTTP.open(f"{ETCD_URL}/v3/kv/txn", json.dumps({"success": puts[start : start + PUTS_MAX]}).encode()).close()
    snapshot = cluster.folder / "snapshot"
    run("env", "ETCDCTL_API=3", "etcdctl", "--endpoints", ETCD_URL, "snapshot", "save", snapshot)
    cluster.stop(etcd)
    return snapshot


def settled_mb(cluster: Cluster) -> float:
    cluster.wait_until_healthy()
    time.sleep(SETTLE_S)
    return memory_mb(cluster.processes[1].pid)


def search(cluster: Cluster, words: str) -> tuple[int, float]:
    """The number of matches, and the longest time that the HTTP API took for their first page."""
    token = cluster.radioctl_json("api-token", "create", "--role", "viewer")["token"]
    path, times = f"/api/v1/tracks?q={urllib.parse.quote(words)}", []
    for _ in range(SEARCH_ROUNDS):
        start = time.monotonic()
        page = cluster.get(1, path, {"Authorization": f"Bearer {token}"})
        times.append(time.monotonic() - start)
    return json.loads(page)["total"], max(times)


def link_audio(cluster: Cluster, tracks: int) -> None:
    """The tracks have no audio, so one file stands in for all of them in the node's cache."""
    audio, cache = next(convert_music(cluster.folder / "music").iterdir()), cluster.folder / "data1/tracks/cache"
    cache.mkdir(parents=True, exist_ok=True)
    for track_id, track in index_entries(tracks):
        (cache / f"{track_id}-{track['added_ms']}").symlink_to(audio)


def measure_library(tracks: int) -> LibraryCost:
    with temporary(Cluster, 1) as cluster:
        snapshot = make_snapshot(cluster, index_entries(tracks))
        cluster.start(1)
        wait_until("the node waits to be set up", (cluster.folder / "admin1").exists)
        cluster.radioctl("--timeout", "300s", "restore", snapshot)
        wait_until("the cluster accepts playlists", lambda: cluster.radioctl("playlist", "create", "all", "--shuffle"))
        memory = {"the restore": settled_mb(cluster)}
        cluster.stop(cluster.processes[1], signal.SIGTERM)
        cluster.start(1)
        memory["a restart"] = settled_mb(cluster)
        searches = {what: search(cluster, words) for what, words in SEARCHES.items()}
        if searches["every track"][0] != tracks:
            raise RuntimeError("the library lacks tracks")
        memory["the searches"] = settled_mb(cluster)

        link_audio(cluster, tracks)
        start = time.monotonic()
        cluster.create_mount(MOUNT, "--playlist", "all")
        wait_until("the playlist is on air", lambda: is_on_air(cluster, MOUNT))
        on_air_s = time.monotonic() - start
        memory["going on air"] = settled_mb(cluster)
        if cluster.metric(1, "autoradio_playout_failures_total"):
            raise RuntimeError("playout could not read a track")
    return LibraryCost(memory, searches, on_air_s)


def library(options: Namespace) -> None:
    small, large = measure_library(ALBUM_TRACKS), measure_library(options.tracks)
    added_mb = {step: large.memory_mb[step] - small.memory_mb[step] for step in large.memory_mb}
    header(f"with {options.tracks:,} tracks", "result")
    for what, (matches, slowest_s) in large.searches.items():
        row(f"search for {what} ({matches:,} found)", f"{1000 * slowest_s:.0f} ms")
    for what, megabytes in added_mb.items():
        row(f"added memory after {what}", f"{megabytes:.0f} MB")
    row("time until a shuffled playlist of all tracks is on air", f"{large.on_air_s:.1f} s")
    goal(options, all(slowest_s < 0.2 for _, slowest_s in large.searches.values()), "a search takes under 200 ms")
    goal(options, max(added_mb.values()) < 100, "the library adds under 100 MB")


def playout(options: Namespace) -> None:
    if options.write and options.only:
        raise SystemExit("--write needs both parts; omit --only")
    for part in (cost, library):
        if options.only in (None, part.__name__):
            part(options)
