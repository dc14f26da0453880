"""The two that are compared: three nodes, and one Icecast."""

import contextlib
import socket
from pathlib import Path

import cluster
from process import Process, background, output, require, succeeds


class Line:
    """Where encoders connect to: it leads to a server that lives, as the cluster's name in DNS does."""

    def __init__(self, target):
        self.target, self.open = target, []
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.port = self.socket.getsockname()[1]
        background(self.accept)

    def accept(self):
        while True:
            encoder = self.socket.accept()[0]
            try:
                server = socket.create_connection(self.target)
            except OSError:
                encoder.close()
                continue
            self.open += [encoder, server]
            background(self.copy, encoder, server)
            background(self.copy, server, encoder)

    @staticmethod
    def copy(source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)

    def cut(self):
        cut, self.open = self.open, []
        for end in cut:
            with contextlib.suppress(OSError), end:
                end.shutdown(socket.SHUT_RDWR)


class Server:
    """Sources go to `line`, listeners to `url`."""

    def is_on_air(self, mount):
        return succeeds(f"curl -s {self.url}/status-json.xsl | grep -F '{mount}\"'")

    def set_title(self, mount, title):
        output(f"curl -s -u source:{self.password} '{self.url}/admin/metadata?mode=updinfo&mount={mount}&song={title}'")


class Cluster(Server):
    name = "autoradio"

    def __init__(self):
        self.nodes = cluster.Cluster(3, Path.cwd(), port=8080)
        for options in self.nodes.options.values():
            options["dns-listen"] = "none"
        self.nodes.form_without_tls()
        self.url, self.origin, self.line = self.nodes.url(3), 1, Line((self.nodes.address(1), 8080))

    def prepare(self, mount):
        for number, node in self.nodes.processes.items():
            if node.poll() is not None:
                self.nodes.start(number)
        self.nodes.wait_until_healthy()
        self.password = self.nodes.radioctl_json("create-mount", mount, node=3)["password"]

    def fail(self):
        """The node that has the source dies."""
        dead, self.origin = self.origin, 3 - self.origin
        self.line.target = (self.nodes.address(self.origin), 8080)
        self.nodes.kill(dead)
        self.line.cut()


class Icecast(Server):
    name, url, password = "Icecast", "http://127.0.0.1:8000", "compatibility"

    def __init__(self):
        Path("icecast.xml").write_text(
            f"<icecast><authentication><source-password>{self.password}</source-password></authentication>"
            "<listen-socket><port>8000</port></listen-socket><paths><logdir>.</logdir>"
            "<webroot>/usr/share/icecast2/web</webroot><adminroot>/usr/share/icecast2/admin</adminroot></paths></icecast>"
        )
        Process("icecast", "icecast2 -c icecast.xml")
        self.line = Line(("127.0.0.1", 8000))

    def prepare(self, _mount):
        require("Icecast answers", lambda: succeeds(f"curl -s {self.url}"))

    def fail(self):
        """It lives on, and only its source has to connect again."""
        self.line.cut()
