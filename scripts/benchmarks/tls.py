"""The cost of a TLS listener, beside a plain listener and beside nginx as a TLS proxy for the same stream.

nginx writes as often as its upstream does, so it is measured in front of the node and in front of the node's Icecast.
"""

import os
import select
import socket
import ssl
import time
from argparse import Namespace

from cluster import TIMEOUT_S, Cluster, run, temporary, wait_until
from meter import cpu_s
from tables import goal, header, row

MOUNT = "/bench.mp3"
BYTES_PER_S = 16_000
ROUNDS = 2
ICECAST_PORT, NODE_PROXY_PORT, ICECAST_PROXY_PORT = 8000, 8443, 8444
# The most CPU time that a TLS listener may cost, relative to each other kind.
RATIO_GOALS = {"plain": 1.6, "nginx in front of the node": 0.5, "nginx in front of Icecast": 0.5}


def enable_https(cluster: Cluster) -> ssl.SSLContext:
    """Gives node 1 a certificate, which `start_nginx` also uses. Returns a client context that trusts it."""
    certificate, key = cluster.folder / "cert.pem", cluster.folder / "key.pem"
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost"
    run(*request.split(), "-addext", f"subjectAltName=IP:{cluster.address()}", "-keyout", key, "-out", certificate)
    cluster.options[1] |= {"https-cert-file": certificate, "https-key-file": key}
    return ssl.create_default_context(cafile=certificate)


def start_nginx(cluster: Cluster, connections: int, http: str) -> int:
    """Returns the process id. `http` is the content of the configuration's http block."""
    (cluster.folder / "nginx.conf").write_text(
        f"""daemon off; master_process off; pid nginx.pid; events {{ worker_connections {connections}; }}
        http {{ access_log off; ssl_protocols TLSv1.3; ssl_certificate cert.pem; ssl_certificate_key key.pem;
        {http} }}"""
    )
    nginx = cluster.spawn("nginx", "/usr/sbin/nginx", "-p", cluster.folder, "-c", "nginx.conf", "-e", "stderr")
    # nginx writes this file after it has opened its ports.
    wait_until("nginx listens", (cluster.folder / "nginx.pid").exists)
    return nginx.pid


def listen(address: tuple[str, int], context: ssl.SSLContext | None) -> int:
    connection = socket.create_connection(address, TIMEOUT_S)
    if context:
        connection = context.wrap_socket(connection, server_hostname=address[0])
    connection.sendall(f"GET {MOUNT} HTTP/1.0\r\n\r\n".encode())
    # The bytes are counted and not decrypted, because the listeners share the cores with the server.
    return connection.detach()


def received_bytes(poll: select.epoll, seconds: float) -> int:
    end, total = time.monotonic() + seconds, 0
    while time.monotonic() < end:
        # Without the pause, the server would pay for waking a listener with each write.
        time.sleep(0.1)
        for descriptor, _ in poll.poll(0, 100_000):
            if not (data := os.read(descriptor, 1 << 17)):
                raise RuntimeError("a listener was disconnected")
            total += len(data)
    return total


def cost_s(pid: int, descriptors: list[int], seconds: float) -> float:
    """CPU seconds per 1,000 listener-minutes, without handshakes and bursts. Closes the listeners."""
    with select.epoll() as poll:
        for descriptor in descriptors:
            poll.register(descriptor, select.EPOLLIN)
        received_bytes(poll, 2)
        before_s = cpu_s(pid)
        heard_s = received_bytes(poll, seconds) / BYTES_PER_S
        used_s = cpu_s(pid) - before_s
    for descriptor in descriptors:
        os.close(descriptor)
    if heard_s < 0.5 * len(descriptors) * seconds:
        raise RuntimeError("the listeners received less than half of the stream; use fewer listeners")
    return used_s / heard_s * 60_000


def tls(options: Namespace) -> None:
    with temporary(Cluster, 1) as cluster:
        context, clients = enable_https(cluster), 4 * options.listeners
        cluster.options[1] |= {"icecast": "auto", "icecast-port": ICECAST_PORT, "log-level": "error"}
        cluster.options[1] |= {"max-clients": clients, "bwlimit": 100_000}
        cluster.form()
        cluster.send_tone(MOUNT, cluster.create_mount(MOUNT), kbit=128)
        upstreams = {NODE_PROXY_PORT: cluster.url(), ICECAST_PROXY_PORT: f"http://127.0.0.1:{ICECAST_PORT}"}
        proxies = "proxy_buffering off; ssl_conf_command Ciphersuites TLS_AES_128_GCM_SHA256;" + "".join(
            f"server {{ listen {port} ssl; location / {{ proxy_pass {url}; }} }}" for port, url in upstreams.items()
        )
        node, nginx = cluster.processes[1].pid, start_nginx(cluster, clients + 100, proxies)
        time.sleep(6)
        kinds = {"plain": (node, 80, None), "TLS": (node, 443, context)}
        kinds["nginx in front of the node"] = nginx, NODE_PROXY_PORT, context
        kinds["nginx in front of Icecast"] = nginx, ICECAST_PROXY_PORT, context
        sums = dict.fromkeys(kinds, 0.0)
        header(f"{options.listeners} listeners of 128 kbit/s", "CPU s per 1,000 listener-minutes, without the upstream")
        for name, (pid, port, client) in [*kinds.items()] * ROUNDS:
            descriptors = [listen((cluster.address(), port), client) for _ in range(options.listeners)]
            cost = cost_s(pid, descriptors, options.seconds)
            sums[name] += cost
            row(name, f"{cost:.2f}")
    print()
    for name, limit in RATIO_GOALS.items():
        ratio = sums["TLS"] / sums[name]
        goal(options, ratio <= limit, f"TLS costs {ratio:.2f} times as much as {name} (at most {limit})")
