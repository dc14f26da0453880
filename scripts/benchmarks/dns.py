"""DNS beside Knot, NSD, PowerDNS and BIND with the same zone. The server has the first core, and dnsperf the last."""

import os
import re
import subprocess
from argparse import Namespace

from cluster import Cluster, run, temporary, wait_until
from meter import cpu_s, descendants
from tables import goal, header, row

PACKAGES = "bind9-dnsutils dnsperf knot nsd pdns-server pdns-backend-bind bind9"
IP = "192.0.2.1"
KNOT_RATIO_GOAL = 1.3
# Mostly the station's addresses. One name in ten does not exist.
QUERIES = [*(f"radio.test {kind}" for kind in "A AAAA A HTTPS A AAAA NS SOA".split()), "host1.radio.test A"]
ZONE_QUERIES = "radio.test SOA radio.test NS radio.test A radio.test AAAA host1.radio.test A host1.radio.test AAAA"
# FOLDER stands for the servers' folder.
FILES = {
    "queries": "".join("\n".join([*QUERIES, f"nobody{n}.radio.test A\n"]) for n in range(100)),
    "knot.conf": f"server:\n  listen: {IP}@53\n  rundir: FOLDER\n  udp-workers: 1\n  tcp-workers: 1\n"
    "database:\n  storage: FOLDER\nzone:\n  - domain: radio.test\n    file: FOLDER/zone\n",
    "nsd.conf": f"""server: ip-address: {IP} username: "" pidfile: "" database: "" zonelistfile: "" xfrdfile: ""
        xfrdir: FOLDER rrl-ratelimit: 0 minimal-responses: yes
        remote-control: control-enable: no
        zone: name: radio.test zonefile: FOLDER/zone\n""",
    "zones.conf": 'zone "radio.test" { type master; file "FOLDER/zone"; };',
    "named.conf": f"""options {{ directory "FOLDER"; pid-file none; session-keyfile none; listen-on {{ {IP}; }};
        recursion no; notify no; dnssec-validation no; minimal-responses yes; }};
        controls {{ }}; include "FOLDER/zones.conf";""",
}
OTHER_SERVERS = {
    "Knot": "knotd -c knot.conf",
    "NSD": "nsd -d -c nsd.conf",
    "PowerDNS": f"pdns_server --no-config --launch=bind --bind-config=zones.conf --local-address={IP}"
    " --socket-dir=FOLDER --distributor-threads=1 --security-poll-suffix=",
    "BIND": "named -g -n 1 -c FOLDER/named.conf",
}


def dig(queries: str) -> str:
    return run("dig", f"@{IP}", *"+norecurse +time=1 +tries=1 +noall +answer".split(), *queries.split())


def start(cluster: Cluster, name: str) -> subprocess.Popen[bytes]:
    if name in OTHER_SERVERS:
        return cluster.spawn(name, *f"/usr/sbin/{OTHER_SERVERS[name]}".replace("FOLDER", str(cluster.folder)).split())
    addresses = f"{IP},192.0.2.2,192.0.2.3,2001:db8::1,2001:db8::2,2001:db8::3"
    cluster.options[1] |= {"public-ip": addresses, "dns-listen": f"{IP}:53", "dns-rate-limit": 0}
    cluster.start(1, "init", "--domain", "radio.test")
    return cluster.processes[1]


def dns(options: Namespace) -> None:
    run("ip", "address", "add", f"{IP}/32", "dev", "lo")
    cores = sorted(os.sched_getaffinity(0))
    # The servers inherit this.
    os.sched_setaffinity(0, cores[:1])
    rate, micros = {}, {}
    header("server", "over", "queries per second", "µs of CPU time per query", "lost")
    with temporary(Cluster, 1) as cluster:
        for name, text in FILES.items():
            (cluster.folder / name).write_text(text.replace("FOLDER", str(cluster.folder)))
        for name in ["autoradio", *OTHER_SERVERS]:
            server = start(cluster, name)
            wait_until(f"{name} responds", lambda: re.match(rf"radio\.test.*{IP}", dig("radio.test A"), re.DOTALL))
            if name == "autoradio":
                (cluster.folder / "zone").write_text(dig(ZONE_QUERIES))
            pids = [server.pid, *descendants(server.pid)]
            for mode in ("udp", "tcp"):
                load = f"dnsperf -s {IP} -m {mode} -e -c 8 -q 100 -t 1 -l {options.seconds}".split()
                before_s = sum(map(cpu_s, pids))
                report = run("taskset", "--cpu-list", cores[-1], *load, "-d", cluster.folder / "queries")
                used_s = sum(map(cpu_s, pids)) - before_s
                if not re.search(r"NOERROR \d+ \((89|90)\..*NXDOMAIN", report):
                    raise RuntimeError(f"{name} gave wrong responses:\n{report}")
                queries = dict(re.findall(r"Queries (.+): +([\d.]+)", report))
                rate[name, mode] = float(queries["per second"])
                micros[name, mode] = 1e6 * used_s / int(queries["completed"])
                row(name, mode, round(rate[name, mode]), f"{micros[name, mode]:.2f}", queries["lost"])
            cluster.stop(server)
    udp, tcp = (micros["autoradio", mode] / micros["Knot", mode] for mode in ("udp", "tcp"))
    print(f"\nno goal: tcp, {tcp:.2f} times Knot's CPU time")
    goal(options, udp <= KNOT_RATIO_GOAL, f"udp, {udp:.2f} times Knot's CPU time (at most {KNOT_RATIO_GOAL})")
    for name in ("PowerDNS", "BIND"):
        ours, theirs = ("autoradio", "udp"), (name, "udp")
        goal(options, micros[ours] < micros[theirs] and rate[ours] > rate[theirs], f"udp, faster than {name}")
