"""Scenarios with delay and loss between the nodes."""

import functools
import subprocess
import time
from argparse import Namespace

from audio import FRAME_S, Audio, Listener, Reception, Source
from cluster import CLIENT, Cluster, TestbedCluster, hosts, program, seconds_until, testbed, wait_until
from meter import measure
from tables import header, row

ELECTION_TIMEOUT_S = 15
# Time for the nodes to measure a changed round trip.
SETTLE_S = 6
STALL_INTERVAL_S = 15


def delay(names: list[int] | list[str], rtt_ms: float, loss_percent: float) -> None:
    for name in names:
        testbed("delay", name, rtt_ms, rtt_ms / 10, loss_percent)


def election_s(cluster: Cluster) -> float | None:
    """The time from the leader's loss of its network until another node leads."""
    if seconds_until(lambda: cluster.leader_among(cluster.hosts), ELECTION_TIMEOUT_S) is None:
        return None
    leader = cluster.leader_among(cluster.hosts)
    if leader is None:
        return None
    others = [host for host in cluster.hosts if host != leader]
    testbed("unplug", leader)
    elapsed = seconds_until(lambda: cluster.leader_among(others), ELECTION_TIMEOUT_S, interval_s=0.02)
    testbed("heal", leader)
    return elapsed


def election(options: Namespace) -> None:
    with hosts(3) as cluster:
        cluster.form()
        header("round trip, ms", "seconds until a new leader")
        for rtt_ms in sorted(options.rtt):
            if rtt_ms:
                for host in [3] if options.far_one else cluster.hosts:
                    testbed("delay", host, rtt_ms)
            results = []
            for _ in range(options.rounds):
                time.sleep(SETTLE_S)
                elapsed = election_s(cluster)
                results.append(f"none in {ELECTION_TIMEOUT_S}" if elapsed is None else f"{elapsed:.2f}")
                if elapsed is None:
                    break
            row(f"{rtt_ms:g}", ", ".join(results))


def loss(options: Namespace) -> None:
    # Host 1 has half of the sources. No listener is at its mount's origin.
    origins = {f"/m{n}.mp3": (1, 2, 1, 3)[n % 4] for n in range(options.mounts)}
    places = [(mount, (2, 3, 3, 2)[n % 4]) for n, mount in enumerate(origins)]
    with hosts(3) as cluster, Audio(cluster) as audio:
        cluster.form()
        passwords = cluster.create_mounts(list(origins))
        audio.connect_sources(origins, passwords, 32)
        delay(cluster.hosts, options.rtt, options.loss)
        listeners = audio.listen_all(places)
        time.sleep(2 * SETTLE_S)
        reception = Reception(listeners, 32)
        usage = measure(cluster, options.seconds)
        header("round trip, ms", "loss, %", "mounts", "heard in real time", "host1 sends, Mbit/s")
        sent = f"{usage[0].peer_bytes_per_s * 8e-6:.1f}"
        row(f"{options.rtt:g}", f"{options.loss:g}", options.mounts, len(reception.served()), sent)


class Studios:
    """One `radioctl send` per node, and a listener of every mount at every node."""

    def __init__(self, cluster: TestbedCluster, audio: Audio, passwords: dict[str, str], stall_s: float) -> None:
        self.cluster, self.audio, self.stall_s = cluster, audio, stall_s
        self.mounts = list(passwords)
        self.living = list(cluster.hosts)
        self.listeners: list[Listener] = []
        self.next_stall = time.monotonic()
        for host, (mount, password) in zip(cluster.hosts, passwords.items(), strict=True):
            secret = cluster.folder / f"password{host}"
            secret.write_text(password)
            command = [program("radioctl"), "send", mount, "--to", f"host{host}", "--password-file", secret]
            sender = cluster.spawn(f"send{host}", *command, stdin=subprocess.PIPE, host=CLIENT)
            assert sender.stdin
            audio.add_source(Source(sender.stdin, 128, FRAME_S))
        for host in cluster.hosts:
            self.listen_at(host)

    def origins(self, host: int) -> dict[str, str]:
        mounts = self.cluster.status(host)["mounts"]
        return {mount["name"]: mount["origin"] for mount in mounts if mount["state"] == "on_air"}

    def is_on_air(self, host: int) -> bool:
        return len(self.origins(host)) == len(self.mounts) and bool(self.cluster.get(host, "/healthz"))

    def listen_at(self, host: int) -> None:
        wait_until(f"all mounts are on air at host{host}", functools.partial(self.is_on_air, host))
        self.listeners += [
            self.audio.listen(mount, host, on_loopback=True, checks_frames=True) for mount in self.mounts
        ]

    def watch(self, phase: str, seconds: float, dying: int | None = None) -> None:
        origins, moves = self.origins(self.living[0]), 0
        if dying:
            self.living.remove(dying)
            self.listeners = [listener for listener in self.listeners if listener.host != dying]
        before = [(listener.frames, listener.lost, listener.repeated) for listener in self.listeners]
        if dying:
            self.cluster.cut_power(dying)
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if self.stall_s and time.monotonic() >= self.next_stall:
                testbed("stall", "client", self.stall_s * 1000)
                self.next_stall = time.monotonic() + STALL_INTERVAL_S
            time.sleep(0.5)
            now = self.origins(self.living[0])
            moves += sum(origins.get(mount, origin) != origin for mount, origin in now.items())
            origins |= now
        after = [(listener.frames, listener.lost, listener.repeated) for listener in self.listeners]
        changes = [[new - old for old, new in zip(*pair, strict=True)] for pair in zip(before, after, strict=True)]
        frames, lost, repeated = zip(*changes, strict=True)
        row(phase, len(self.listeners), f"{min(frames)} of {seconds / FRAME_S:.0f}", sum(lost), sum(repeated), moves)


def send(options: Namespace) -> None:
    with hosts(3) as cluster, Audio(cluster) as audio:
        cluster.form()
        passwords = cluster.create_mounts([f"/m{host}.mp3" for host in cluster.hosts])
        delay(cluster.hosts, options.rtt, options.loss)
        delay(["client"], options.rtt, options.loss)
        time.sleep(SETTLE_S)
        studios = Studios(cluster, audio, passwords, options.stall)
        time.sleep(2)
        link = f"round trip {options.rtt:g} ms, loss {options.loss:g} %, stalls of {options.stall:g} s"
        header(link, "listeners", "fewest frames received", "lost", "repeated", "changes of node")
        studios.watch("steady", options.seconds)
        for role in options.deaths:
            wait_until("a node leads", lambda: cluster.leader_among(cluster.hosts))
            leader = cluster.leader_among(cluster.hosts)
            origins = list(studios.origins(1).values())
            candidates = [host for host in cluster.hosts if (host == leader) == (role == "leader")]
            dying = max(candidates, key=lambda host: origins.count(f"host{host}"))
            studios.watch(f"the {role} loses power", options.seconds, dying)
            cluster.restore_power(dying)
            studios.living.append(dying)
            studios.watch("it returns", options.seconds / 2)
            studios.listen_at(dying)
