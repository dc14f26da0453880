"""Checks the HTTP API against its OpenAPI document with schemathesis.

Generated hooks and relays name arbitrary hosts. The node cannot reach them, because importing `support` moves this
process into a network namespace without a route to the outside.

AUTORADIO_FUZZ_SECONDS sets the duration, and AUTORADIO_FUZZ_SEED the seed.
"""

import json
import os
import subprocess
import sys

import support

SECONDS = int(os.environ.get("AUTORADIO_FUZZ_SECONDS", "30"))
SEED = os.environ.get("AUTORADIO_FUZZ_SEED", "1")
CHECKS = [
    "not_a_server_error",
    "status_code_conformance",
    "content_type_conformance",
    "response_headers_conformance",
    "response_schema_conformance",
]
# Most generated names belong to nothing. These make the requests reach existing resources too.
CONFIGURATION = """
[dictionaries]
settings.values = ["station-name", "hold", "timezone", "main-mount", "lb-policy", "nameservers", "acme-eab"]
mounts.values = ["live.mp3"]
djs.values = ["ada"]
tracks.values = ["tone.wav"]
playlists.values = ["night"]

[parameters]
"path.mount" = { dictionary = "mounts", probability = 0.8 }
"path.track" = { dictionary = "tracks", probability = 0.8 }
"path.node" = "host1"

[[operations]]
include-path-regex = "/settings/"
parameters = { "path.name" = { dictionary = "settings", probability = 0.8 } }

[[operations]]
include-operation-id = ["get_mount_dj", "edit_dj"]
parameters = { "path.name" = { dictionary = "djs", probability = 0.8 } }

[[operations]]
include-operation-id = ["get_playlist", "edit_playlist"]
parameters = { "path.name" = { dictionary = "playlists", probability = 0.8 } }

[[operations]]
include-operation-id = ["delete_track"]
parameters = { "path.track" = "spare.wav" }

[[operations]]
include-operation-id = ["delete_mount", "reset_mount_password", "kick_source"]
parameters = { "path.mount" = "spare.mp3" }
"""


class OpenApiTest(support.ClusterTest):
    def test_schemathesis_finds_no_server_error_or_schema_mismatch(self):
        cluster = self.cluster
        cluster.send_tone("/live.mp3", cluster.create_mount("/live.mp3", "--record", "1h"))
        cluster.create_mount("/spare.mp3")
        cluster.radioctl("dj", "create", "/live.mp3", "ada")
        headers = cluster.log_in()
        cluster.add_track("tone.wav", support.noise_wav(seconds=5), headers)
        status, _, _ = cluster.request("/api/v1/playlists", 1, "POST", headers | support.JSON, b'{"name": "night"}')
        self.assertEqual(status, 201)
        (cluster.folder / "schemathesis.toml").write_text(CONFIGURATION)
        # The event stream never ends, and a logout would end the session.
        options = f"""--checks {",".join(CHECKS)} --seed {SEED} --max-time {SECONDS} --generation-database none
            --suppress-health-check all --no-shrink --no-color --request-timeout {support.TIMEOUT_S}
            --generation-with-security-parameters false
            --exclude-operation-id follow_events --exclude-operation-id log_out"""
        command = [sys.executable, "-m", "schemathesis.cli", "run", f"{cluster.url()}/api/v1/openapi.json"]
        command += options.split() + [f"--header={name}: {value}" for name, value in headers.items()]
        result = subprocess.run(command, cwd=cluster.folder, capture_output=True, text=True, timeout=SECONDS + 120)
        print(result.stdout, flush=True)
        self.assertEqual(result.returncode, 0, result.stderr)
        status, _, body = cluster.request("/api/v1/audit", headers=headers)
        self.assertEqual(status, 200)
        self.assertGreater(json.loads(body)["total"], 10, "the generated requests changed nothing")
