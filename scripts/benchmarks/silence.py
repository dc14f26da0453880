"""What it costs to watch sources for silence."""

import base64
import socket
import statistics
import threading
import time
from argparse import Namespace

from cluster import CLIENT, Cluster, hosts, run
from meter import measure
from tables import goal, header, row

PERCENT_PER_MOUNT_MAX = 0.02
WRITE_INTERVAL_S = 0.1
ROUNDS = 3
WARM_UP_S = 3
# Noise uses the whole spectrum, so it is the most work for a decoder.
SIGNAL = "anoisesrc=color=pink:amplitude=0.3:r=48000,asplit[a][b];[b]adelay=7[c];[a][c]join=channel_layout=stereo"
CODECS = {
    "MP3": ("audio/mpeg", "-b:a 128k -f mp3"),
    "AAC": ("audio/aac", "-c:a aac -aac_coder fast -b:a 128k -f adts"),
    "Opus": ("audio/ogg", "-c:a libopus -vbr off -b:a 128k -page_duration 100000 -f ogg"),
}


def connect(cluster: Cluster, mount: str, password: str, content_type: str) -> socket.socket:
    login = base64.b64encode(f"source:{password}".encode()).decode()
    head = f"PUT {mount} HTTP/1.0\r\nAuthorization: Basic {login}\r\nContent-Type: {content_type}"
    connection, status, headers = cluster.open_stream(CLIENT, 1, head)
    if status != 200:
        raise RuntimeError(f"the source of {mount} was refused: {headers}")
    connection.setblocking(True)
    return connection


def send(connections: list[socket.socket], stream: bytes, length_s: float, stop: threading.Event) -> None:
    started, sent = time.monotonic(), 0
    while not stop.wait(WRITE_INTERVAL_S):
        due = int(len(stream) * (time.monotonic() - started) / length_s)
        for connection in connections:
            connection.sendall(stream[sent:due])
        sent = due


def cpu_percents(options: Namespace, content_type: str, encoding: str) -> list[float]:
    """Returns the medians of the node's CPU time without the watch, and with it."""
    length_s, stop = 2 * ROUNDS * (options.seconds + WARM_UP_S + 10), threading.Event()
    percents: list[list[float]] = [[], []]
    with hosts(1) as cluster:
        cluster.form()
        file = cluster.folder / "stream"
        run("ffmpeg", "-v", "error", "-f", "lavfi", "-i", SIGNAL, "-t", length_s, *encoding.split(), file)
        passwords = cluster.create_mounts([f"/m{n}" for n in range(options.mounts)])
        connections = [connect(cluster, mount, password, content_type) for mount, password in passwords.items()]
        sender = threading.Thread(target=send, args=(connections, file.read_bytes(), length_s, stop))
        sender.start()
        try:
            for turn in range(2 * ROUNDS):
                option = "--clear=silence-after" if turn % 2 else "--silence-after=off"
                for mount in passwords:
                    cluster.radioctl("edit-mount", mount, option)
                time.sleep(WARM_UP_S)
                percents[turn % 2].append(measure(cluster, options.seconds)[0].cpu_percent)
        finally:
            stop.set()
            sender.join()
            for connection in connections:
                connection.close()
    return [statistics.median(values) for values in percents]


def silence(options: Namespace) -> None:
    header("codec", "CPU, % of a core: not watched", "watched", "added per mount")
    added = {}
    for codec, (content_type, encoding) in CODECS.items():
        without, watched = cpu_percents(options, content_type, encoding)
        added[codec] = (watched - without) / options.mounts
        row(codec, f"{without:.1f}", f"{watched:.1f}", f"{added[codec]:.3f}")
    for codec, percent in added.items():
        goal(options, percent <= PERCENT_PER_MOUNT_MAX, f"{codec}: {percent:.3f} % of a core per mount")
