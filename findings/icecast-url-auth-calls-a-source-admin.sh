#!/usr/bin/env bash
# Icecast's URL authentication adds admin=1 to its question where a source's password is used for an admin request, such as a new title.
# So one would expect no admin=1 when an encoder connects. It is there whenever the mount's path came percent-encoded.
# Hurts: services that tell "a show begins" from "a title was set" by that field, for mounts with a blank or an accent in their name.
# icecast2 2.4.4-4+b1 (Debian 12).
set -euo pipefail
T=$(mktemp -d); trap 'rm -rf "$T"' EXIT; cd "$T"
apt-get install -qq --reinstall --download-only -o Dir::Cache::archives="$T" -o APT::Sandbox::User=root icecast2=2.4.4-4+b1 >/dev/null
for package in *.deb; do dpkg -x "$package" .; done
LD_LIBRARY_PATH=$(find . -name '*.so*' -printf "$T/%h\\n" | sort -u | paste -sd:)
export LD_LIBRARY_PATH PATH="$T/usr/bin:$PATH" no_proxy='*'
mkdir -m 777 log
chmod a+rx .

seen=$(timeout 60 python3 - <<'PY'
import http.server, socket, subprocess, time, urllib.parse

class Service(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        form = urllib.parse.parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        print("admin" if "admin" in form else "source", end=" ")
        self.wfile.write(b"HTTP/1.0 200 OK\r\nicecast-auth-user: 1\r\n\r\n")

service = http.server.HTTPServer(("127.0.0.1", 0), Service)
with socket.create_server(("127.0.0.1", 0)) as free:
    port = free.getsockname()[1]
with open("icecast.xml", "w") as xml:
    xml.write(f"""<icecast><listen-socket><port>{port}</port><bind-address>127.0.0.1</bind-address></listen-socket>
      <mount type="default"><authentication type="url">
        <option name="stream_auth" value="http://127.0.0.1:{service.server_port}/"/></authentication></mount>
      <paths><logdir>log</logdir></paths>
      <security><changeowner><user>nobody</user><group>nogroup</group></changeowner></security></icecast>""")
icecast = subprocess.Popen(["timeout", "60", "icecast2", "-c", "icecast.xml"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
for path in b"/late-show", b"/late%20show":
    while (encoder := socket.socket()).connect_ex(("127.0.0.1", port)):  # until Icecast listens
        time.sleep(.1)
    encoder.sendall(b"PUT " + path + b" HTTP/1.0\r\nAuthorization: Basic c291cmNlOnJhZGlv\r\nContent-Type: audio/mpeg\r\n\r\n")
    service.handle_request()
icecast.terminate()
icecast.wait()
PY
)
echo "Icecast 2.4.4. Expected: source source. Seen: $seen"
[ "$seen" = "source admin " ]
