"""The time that a large library takes to search, sort, browse, synchronize and preview."""

import hashlib
import json
import time
import urllib.parse
from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path

import preview
from cluster import Cluster, run, temporary, wait_until
from playout import SEARCHES, index_entries, make_snapshot
from tables import goal, header, row

REQUEST_MS_MAX = 200
SYNC_S_MAX = 10
REQUEST_ROUNDS = 10
SYNC_ROUNDS = 3
FIRST_SYNC_TIMEOUT_S = 900


def write_collection(folder: Path, count: int) -> Iterator[tuple[str, object]]:
    """Writes a file for each entry of the index. An unchanged file is not read again, so its size does not matter."""
    for number, (track_id, track) in enumerate(index_entries(count)):
        paths, tags, content = track["paths"], track["tags"], track_id.encode()
        assert isinstance(paths, list)
        assert isinstance(tags, dict)
        tags |= preview.genre_and_year(number)
        file = folder / paths[0]
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
        yield track_id, track | {"sha256": hashlib.sha256(content).hexdigest()}


def request_ms(cluster: Cluster, token: str, route: str, query: dict[str, str]) -> float:
    path, times = f"/api/v1/{route}?{urllib.parse.urlencode(query)}", []
    for _ in range(REQUEST_ROUNDS):
        start = time.monotonic()
        page = cluster.get(1, path, {"Authorization": f"Bearer {token}"})
        times.append(time.monotonic() - start)
        if not json.loads(page)["total"]:
            raise RuntimeError(f"{path} has found nothing")
    return 1000 * max(times)


def sync_s(cluster: Cluster, tracks: int) -> float:
    command = cluster.radioctl_command("-o", "json", "library", "sync", cluster.folder / "Music")
    start = time.monotonic()
    output = run("env", f"XDG_CACHE_HOME={cluster.folder / 'cache'}", *command, timeout_s=FIRST_SYNC_TIMEOUT_S)
    seconds = time.monotonic() - start
    if json.loads(output)["unchanged"] != tracks:
        raise RuntimeError("the sync has found changes")
    return seconds


def library(options: Namespace) -> None:
    with temporary(Cluster, 1) as cluster:
        snapshot = make_snapshot(cluster, write_collection(cluster.folder, options.tracks))
        cluster.start(1)
        wait_until("the node waits to be set up", (cluster.folder / "admin1").exists)
        cluster.radioctl("--timeout", "300s", "restore", snapshot)
        wait_until("the cluster accepts playlists", lambda: cluster.radioctl("playlist", "create", "all"))
        token = cluster.radioctl_json("api-token", "create", "--role", "viewer")["token"]
        artist = min((cluster.folder / "Music").iterdir()).name
        requests = {f"search for {what}": ("tracks", {"q": words}) for what, words in SEARCHES.items()}
        requests |= {f"a page sorted by {key}": ("tracks", {"sort": key}) for key in ("path", "artist", "-added")}
        requests["the tracks of an artist's folder"] = ("tracks", {"folder": f"Music/{artist}"})
        requests["the list of the artists' folders"] = ("track-folders", {"folder": "Music"})
        times_ms = {what: request_ms(cluster, token, *request) for what, request in requests.items()}
        sync_s(cluster, options.tracks)
        slowest_sync_s = max(sync_s(cluster, options.tracks) for _ in range(SYNC_ROUNDS))
        previews = preview.measure(cluster, options)
    header(f"with {options.tracks:,} tracks", "time")
    for what, milliseconds in times_ms.items():
        row(what, f"{milliseconds:.0f} ms")
    row("a sync without changes", f"{slowest_sync_s:.1f} s")
    goal(options, max(times_ms.values()) < REQUEST_MS_MAX, f"each request takes under {REQUEST_MS_MAX} ms")
    goal(options, slowest_sync_s < SYNC_S_MAX, f"a sync without changes takes under {SYNC_S_MAX} s")
    preview.report(previews, options)
