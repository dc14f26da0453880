"""What mounts without audio cost."""

import resource
import subprocess
import time
from argparse import Namespace

from audio import Audio
from cluster import TIMEOUT_S, Cluster, hosts, run
from meter import cpu_s, descendants, measure, measure_processes
from tables import header, row

KINDS = ["plain", "silence", "chain", "relay", "transcode", "file"]
COMMANDS = [
    *("status", "list-mounts", "list-mounts -o json", "show-mount /m1.mp3", "edit-mount /m1.mp3 --genre Jazz"),
    *("check", "doctor --resolver 10.77.0.1", "list-files", "audit", "node list", "backup"),
]
PAGES = "/ /status.json /status-json.xsl /metrics /m1.mp3.m3u /stats /7.html /admin/stats /admin/listmounts".split()


def no_source(options: Namespace) -> None:
    origins = {f"/m{n}.mp3": 1 + n % options.nodes for n in range(options.mounts)}
    header(f"{options.nodes} nodes", "between all nodes, kbit/s", "per mount and node, bit/s")
    with hosts(options.nodes) as cluster, Audio(cluster) as audio:

        def traffic_bit_per_s() -> float:
            time.sleep(5)
            return 8 * sum(usage.peer_bytes_per_s for usage in measure(cluster, options.seconds))

        def report(what: str) -> None:
            traffic = traffic_bit_per_s()
            row(what, f"{traffic / 1000:.0f}", f"{(traffic - idle) / options.mounts / options.nodes:.0f}")

        cluster.form()
        idle = traffic_bit_per_s()
        row("no mounts", f"{idle / 1000:.0f}", "")
        audio.connect_sources(origins, cluster.create_mounts(list(origins)), 32)
        time.sleep(2)
        # A listener makes each node hold a copy.
        audio.listen_all((mount, host) for mount in origins for host in cluster.hosts)
        for source in audio.sources:
            source.is_paused = True
        report(f"{options.mounts} mounts whose sources are connected and send nothing")
        audio.end_sources()
        report("their sources have disconnected")


def settings(kind: str, n: int) -> str:
    match kind:
        case "silence":
            return 'fallback = ["silence"]'
        case "chain" if n > 1:
            return f'fallback = ["/m{n - 1}.mp3", "silence"]'
        case "relay":
            # No host of the testbed has this address.
            url = "http://10.77.0.99/a"
            return f'relay = ["{url}"]\nrelay-on-demand = true\nallow-private = true\nfallback = ["silence"]'
        case "transcode" if n > 1:
            return 'transcode = { source = "/m1.mp3", codec = "mp3" }'
        case "file":
            return 'fallback = ["file:tone.mp3"]'
    return ""


def measure_command(cluster: Cluster, label: str, command: list[str]) -> tuple[object, ...]:
    """Returns a row with the CPU time of the command, and of the first node meanwhile."""

    def client_s() -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime

    node = cluster.processes[1].pid
    client_before, node_before = client_s(), cpu_s(node)
    result = subprocess.run([*cluster.on_host(1), *command], capture_output=True, timeout=5 * TIMEOUT_S)
    times = (f"{1000 * seconds:.0f}" for seconds in (client_s() - client_before, cpu_s(node) - node_before))
    return label, result.returncode, *times, len(result.stdout)


def measure_commands(cluster: Cluster) -> list[tuple[object, ...]]:
    rows = [measure_command(cluster, command, cluster.radioctl_command(*command.split())) for command in COMMANDS]
    password = cluster.radioctl_json("reset-password", "/m1.mp3", "--yes")["password"]
    curl = ["curl", "--silent", "--fail", "--noproxy", "*", "--user", f"source:{password}"]
    return rows + [measure_command(cluster, f"GET {page}", [*curl, f"http://host1{page}"]) for page in PAGES]


def off_air(options: Namespace) -> None:
    commands: list[tuple[object, ...]] = []
    header("kind", "mounts", "process", "CPU, ms per second", "memory, MB")
    for kind in options.kinds:
        with hosts(options.nodes) as cluster:
            for node_options in cluster.options.values():
                node_options["icecast"] = "auto" if options.icecast else "off"
            cluster.form()
            if kind == "file":
                tone = cluster.folder / "tone.mp3"
                run("ffmpeg", "-loglevel", "error", "-f", "lavfi", "-i", "sine=duration=1", tone)
                cluster.radioctl("put-file", tone)
            file = cluster.folder / "mounts.toml"
            with file.open("w") as toml:
                for n in range(1, options.mounts + 1):
                    print(f'["/m{n}.mp3"]\nsid = {n}\ndescription = "{0:0200}"\n{settings(kind, n)}', file=toml)
            if options.commands:
                for verb in ("apply --dry-run", "apply"):
                    commands.append(
                        (kind, *measure_command(cluster, verb, cluster.radioctl_command(*verb.split(), "-f", file)))
                    )
            cluster.radioctl("apply", "-f", file)
            # Fallbacks are due after two seconds, and Icecast reloads.
            time.sleep(6)
            names = {}
            for host, process in cluster.processes.items():
                names[process.pid] = f"host{host}"
                names |= dict.fromkeys(descendants(process.pid), f"a child of host{host}")
            for name, usage in zip(names.values(), measure_processes(names, options.seconds), strict=True):
                row(kind, options.mounts, name, f"{10 * usage.cpu_percent:.0f}", f"{usage.memory_mb:.0f}")
            if options.commands:
                commands += [(kind, *cells) for cells in measure_commands(cluster)]
    if commands:
        header("kind", "command", "exit code", "client's CPU, ms", "node's CPU, ms", "output, bytes")
        for cells in commands:
            row(*cells)
