"""A small node among large ones."""

import time
from argparse import Namespace
from concurrent.futures import ThreadPoolExecutor

from audio import Audio, Reception
from cluster import hosts, testbed
from tables import header, row

MOUNT = "/live.mp3"
MBIT_PER_S = {1: 100, 2: 100, 3: 10}


def unequal(options: Namespace) -> None:
    with hosts(3) as cluster, Audio(cluster) as audio:
        for host, limit in MBIT_PER_S.items():
            cluster.options[host] |= {"bwlimit": limit, "interface": "clients"}
            testbed(
                "exec", host, *f"tc qdisc add dev clients root tbf rate {limit}mbit burst 64kb latency 200ms".split()
            )
        cluster.form()
        audio.connect_sources({MOUNT: 1}, cluster.create_mounts([MOUNT]), 128)
        time.sleep(4)
        # The worst case: resolvers have cached all three addresses, so a third of the listeners try the small node.
        with ThreadPoolExecutor(100) as pool:
            arrivals = []
            for n in range(options.listeners):
                arrivals.append(pool.submit(audio.listen, MOUNT, cluster.hosts[n % 3]))
                time.sleep(options.seconds / options.listeners)
        listeners = [arrival.result() for arrival in arrivals]
        time.sleep(5)
        reception = Reception(listeners, 128)
        time.sleep(options.seconds)
        served = set(reception.served())
        header("node", "Mbit/s", "listeners", "of them redirected here", "starved", "refused")
        for host, limit in MBIT_PER_S.items():
            here = [listener for listener in listeners if listener.host == host]
            admitted = {listener for listener in here if listener.status == 200}
            redirected = sum(listener.redirects > 0 for listener in admitted)
            row(f"host{host}", limit, len(admitted), redirected, len(admitted - served), len(here) - len(admitted))
