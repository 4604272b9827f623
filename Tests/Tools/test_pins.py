"""check-pins tells a missing file from a newer release, and records the digests that a release needs."""

import hashlib
import http.server
import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

PROGRAM = Path(__file__).resolve().parents[2] / "tools/release/check-pins"
CONTENT = "a program"
SUM = hashlib.sha256(CONTENT.encode()).hexdigest()
INDEX = json.dumps({"manifests": [{"platform": {"os": "linux", "architecture": name}} for name in ("amd64", "arm64")]})
PINS = [
    {"name": "runc", "version": "1.4.4", "files": [{"address": "runc/v1.4.4", "checksum": "runc/v1.4.4.sum"}]},
    {"name": "kubernetes", "version": "1.36", "files": [{"address": "k8s/v1.36.0", "checksum": "k8s/v1.36.0.sum"}]},
    {"name": "traefik", "version": "3.7.20", "image": "docker.io/library/traefik:v3.7.20"},
]


def program(name, *versions):
    files = {"": CONTENT, ".sum": SUM}
    return {f"/{name}/v{version}{suffix}": text for version in versions for suffix, text in files.items()}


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


def recorded(digest=SUM, patch="1.36.4"):
    """Returns the table of a program that has digests."""
    pins = json.loads(json.dumps(PINS).replace("1.36.0", patch))
    for pin in pins[:2]:
        pin["files"][0]["sha256"] = digest
    pins[1]["patch"] = patch
    pins[2]["sha256"] = hashlib.sha256(INDEX.encode()).hexdigest()
    return pins


class PinTests(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Mirror))
        threading.Thread(target=self.server.serve_forever).start()
        self.addCleanup(self.server.shutdown)
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def check(self, files, *words, pins=PINS):
        self.server.files = PINNED | files
        address = f"http://127.0.0.1:{self.server.server_port}"
        return subprocess.run(
            [sys.executable, PROGRAM, "--from", address, "--registry", address, *words],
            input=json.dumps({"pins": pins}),
            env={},  # without a proxy
            capture_output=True,
            text=True,
        )

    def test_each_state_of_the_mirror_has_its_code_and_sentence(self):
        for files, code, sentence in CASES:
            with self.subTest(sentence):
                result = self.check(files)
                self.assertEqual((result.returncode, result.stderr), (code, ""))
                self.assertIn(sentence, result.stdout)

    def test_pinned_digests_and_the_pinned_patch_are_compared_with_the_published_ones(self):
        self.assertEqual(self.check({}, pins=recorded()).returncode, 0)
        self.assertEqual(self.check({}, pins=recorded("1" * 64)).returncode, 1)
        self.assertEqual(self.check(dict.fromkeys(traefik("3.7.20"), INDEX + " "), pins=recorded()).returncode, 1)
        self.assertEqual(self.check(program("k8s", "1.36.3"), pins=recorded(patch="1.36.3")).returncode, 3)

    def test_only_digests_of_files_that_were_read_are_written(self):
        digests = PROGRAM.parents[2] / "Sources/Features/Software/Views/Pin+Digests.swift"
        target = Path(shutil.copy(digests, self.folder))
        before = target.read_text()
        for files in {"/runc/v1.4.4": "another program"}, {"/k8s/v1.36.4": None}, dict.fromkeys(traefik("3.7.20")):
            self.assertIn("nothing was written", self.check(files, "--write", target).stderr)
            self.assertEqual(target.read_text(), before)
        for _ in range(2):
            self.assertEqual(self.check({}, "--write", target).returncode, 0)
            code, sums, _ = target.read_text().replace("\\\n    ", "").split('"""')
            self.assertIn('kubernetesPatch: String? = "1.36.4"', code)
            image = [recorded()[2]["sha256"], PINS[2]["image"]]
            self.assertEqual(sums.split(), [*image, SUM, "k8s/v1.36.4", SUM, "runc/v1.4.4"])

    def test_a_program_that_lacks_a_digest_is_not_published(self):
        def script(path, text):
            (self.folder / path).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / path).write_text(text)
            (self.folder / path).chmod(0o755)

        script("bin/gh", f"#!/bin/sh\ntouch {self.folder}/published\n")
        script("deb/DEBIAN/control", "Package: muster\nVersion: 1\nArchitecture: all\nMaintainer: a\nDescription: a\n")
        steps = f"""chmod 755 deb/DEBIAN; dpkg-deb --build deb muster_1_amd64.deb
            sha256sum *.deb | tee SHA256SUMS-amd64 >SHA256SUMS-arm64
            {PROGRAM.parent}/publish 1 ."""
        environment = {"PATH": f"{self.folder}/bin:{os.environ['PATH']}"}
        for pins, is_published in ([*recorded()[:2], PINS[2]], False), ([PINS[0]], False), (recorded(), True):
            script("deb/usr/bin/muster", f"#!/bin/sh\necho '{json.dumps({'pins': pins})}'\n")
            result = subprocess.run(["sh", "-ec", steps], cwd=self.folder, env=environment, capture_output=True)
            self.assertEqual((self.folder / "published").exists(), is_published, result.stderr)
            self.assertEqual(b"no pinned digest" in result.stderr, not is_published)
