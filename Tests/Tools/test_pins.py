"""tools/check-pins tells a missing file from a newer patch and a newer minor release."""

import http.server
import json
import subprocess
import sys
import threading
import unittest
from pathlib import Path

PROGRAM = Path(__file__).resolve().parents[2] / "tools/check-pins"
SUM = "0" * 64
INDEX = json.dumps({"manifests": [{"platform": {"os": "linux", "architecture": name}} for name in ("amd64", "arm64")]})
PINS = [
    {"name": "runc", "version": "1.4.4", "files": [{"address": "runc/v1.4.4", "checksum": "runc/v1.4.4.sum"}]},
    {"name": "kubernetes", "version": "1.36", "files": [{"address": "k8s/v1.36.0", "checksum": "k8s/v1.36.0.sum"}]},
    {"name": "traefik", "version": "3.7.20", "image": "docker.io/library/traefik:v3.7.20"},
]


def program(name, *versions):
    return {f"/{name}/v{version}{suffix}": SUM for version in versions for suffix in ("", ".sum")}


def kubernetes(version):
    return program("k8s", version) | {f"/dl.k8s.io/release/stable-{version.rpartition('.')[0]}.txt": f"v{version}"}


def traefik(version):
    return {f"/v2/library/traefik/manifests/v{version}?ns=docker.io": INDEX}


PINNED = program("runc", "1.4.4") | kubernetes("1.36.4") | traefik("3.7.20")
# What the mirror has beside the pinned files or in their place, the exit code, and a part of the output.
CASES = [
    ({}, 0, "whole, as 1.36.4\n"),
    (program("runc", "1.4.6"), 3, "but 1.4.6 is newer"),
    (program("runc", "1.5.0", "1.5.1", "1.5.2"), 4, "but 1.5.2 is newer"),
    (program("runc", "1.6.1"), 4, "but 1.6.1 is newer"),
    (program("runc", "1.4.5", "1.5.0"), 3, "but 1.4.5 and 1.5.0 are newer"),
    ({"/runc/v1.5.0": SUM}, 0, "1.4.4    whole\n"),
    (traefik("3.8.0"), 4, "but 3.8.0 is newer"),
    (kubernetes("1.37.2"), 4, "as 1.36.4, but 1.37.2 is newer"),
    (kubernetes("1.37.2") | traefik("3.7.21"), 3, "but 3.7.21 is newer"),
    (traefik("3.8.0") | {"/runc/v1.4.4.sum": "moved"}, 1, "has no SHA-256"),
]


class Mirror(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        content = self.server.files.get(self.path)
        self.send_response(200 if content else 404)
        self.end_headers()
        if content and self.command == "GET":
            self.wfile.write(content.encode())

    do_HEAD = do_GET


class PinTests(unittest.TestCase):
    def test_each_state_of_the_mirror_has_its_code_and_sentence(self):
        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Mirror))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        address = f"http://127.0.0.1:{server.server_port}"
        for files, code, sentence in CASES:
            with self.subTest(sentence):
                server.files = PINNED | files
                result = subprocess.run(
                    [sys.executable, PROGRAM, "--from", address, "--registry", address],
                    input=json.dumps({"pins": PINS}),
                    env={},  # without a proxy
                    capture_output=True,
                    text=True,
                )
                self.assertEqual((result.returncode, result.stderr), (code, ""))
                self.assertIn(sentence, result.stdout)
