"""Three hosts, each with a node and an Icecast of its own, and the studio that sends to both."""

import json
import os
from pathlib import Path

from encoders import FFMPEG, FORMATS
from process import Process, output, require, succeeds

NUMBERS, MOUNT, HZ = (1, 2, 3), "/live", 440
NOBODY = "setpriv --reuid nobody --regid nogroup --clear-groups"


def radioctl(words):
    return output(f"./radioctl --socket n3.sock -o json {words}")


class Hosts:
    """Host 1 is the one that dies."""

    def __init__(self, format):
        self.programs = {number: self.start(number) for number in NUMBERS}
        self.require_whole()
        created = json.loads(radioctl(f"create-mount {MOUNT}" + " --hls-aac" * (format == "Vorbis")))
        options, ending, mime = FORMATS[format]
        short_pieces = "-cluster_time_limit 500" * (ending == "webm")
        tone = f"{FFMPEG} -re -f lavfi -i 'sine={HZ}[a];anoisesrc=a=0.01:r=44100[b];[a][b]amix' -ac 2 {options} {short_pieces} -f {ending}"
        os.environ["AUTORADIO_PASSWORD"] = created["password"]
        Process("studio", f"{tone} - | setpriv --reuid daemon ./radioctl send {MOUNT} --to radio.test")
        # The best that can be done with Icecast: an encoder for each, so that none needs another.
        for number in NUMBERS:
            url = f"icecast://source:deaths@host{number}:8000{MOUNT}"
            Process(f"encoder{number}", f"while :; do {tone} -content_type {mime} -rw_timeout 2000000 {url}; sleep 0.5; done")
        self.bring_source_to_host1()

    @staticmethod
    def start(number):
        ip, members = f"10.77.0.{number}", ",".join(f"n{n}=http://10.77.0.{n}:2380" for n in NUMBERS)
        node = (
            f"./autoradio-node run --name n{number} --data-dir $PWD/n{number} --public-ip {ip} --peer-ip {ip} --icecast off"
            f" --listen-peer-urls http://{ip}:2380 --initial-advertise-peer-urls http://{ip}:2380 --initial-cluster {members}"
            f" --admin-socket $PWD/n{number}.sock"
        )
        Path("icecast.xml").write_text(
            "<icecast><authentication><source-password>deaths</source-password></authentication>"
            "<listen-socket><port>8000</port></listen-socket><paths><logdir>.</logdir>"
            "<webroot>/usr/share/icecast2/web</webroot><adminroot>/usr/share/icecast2/admin</adminroot></paths></icecast>"
        )
        commands = {"node": node, "icecast": f"{NOBODY} icecast2 -c icecast.xml"}
        return [Process(f"{name}{number}", f"exec ./testbed exec {number} {command}") for name, command in commands.items()]

    @staticmethod
    def require_whole():
        require("all nodes are well", lambda: succeeds("curl -sf -m 1 --fail-early 'http://host[1-3]/healthz'"))

    @staticmethod
    def bring_source_to_host1():
        def is_there():
            status = json.loads(output("curl -s http://host3/status.json"))
            origins = [mount["origin"] for mount in status["mounts"] if mount["name"] == MOUNT]
            return origins == ["n1"] and status["cluster"]["health"] == "healthy"

        rule = "meta skuid daemon ip daddr != 10.77.0.1 meta l4proto tcp reject with tcp reset;"
        output(f"nft 'table ip studio {{ chain out {{ type filter hook output priority 0; {rule} }}; }}'")
        require("the source is at host1", is_there)
        output("nft delete table ip studio")
        require("host1's Icecast is on air", lambda: succeeds(f"curl -s -m 1 http://host1:8000/status-json.xsl | grep -F {MOUNT}"))

    def kill(self):
        for program in self.programs[1]:
            program.kill()

    def power_off(self):
        output("./testbed unplug 1")
        self.kill()

    def drain(self):
        radioctl("drain n1")
        for program in self.programs[1]:
            program.child.terminate()

    def revive(self):
        self.kill()
        output("./testbed heal 1")
        self.programs[1] = self.start(1)
        radioctl("undrain n1")
        self.require_whole()
        self.bring_source_to_host1()
