"""A purge deletes the data directory, but no key of backups."""

import re
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "tools/packaging/postrm"
KEYS = {
    "backup.key": "a passphrase of the owner\n",
    "backup-keys/n2.1.key": "that of a former server",
    "kubernetes/files/1": "1" * 64 + "\n",
    "archive/log-before-reset/files/2": "2" * 64 + "\n",
}
OTHERS = {"kubernetes/ca.key": "a private key\n", "kubernetes/files/3": "A" * 43 + "=\n"}


class PurgeTests(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.data, self.kept = self.root / "var/lib/muster", self.root / "var/lib/muster-backup-keys"

    def purge(self, files):
        for name, text in files.items():
            (self.data / name).parent.mkdir(parents=True, exist_ok=True)
            (self.data / name).write_text(text)
        script = re.sub(r"/(var|etc|run)/", rf"{self.root}\g<0>", SCRIPT.read_text())
        return subprocess.run(["sh", "-c", script, "postrm", "purge"], capture_output=True, text=True)

    def test_each_key_is_kept_once_in_a_private_file_that_the_purge_names(self):
        result = self.purge(KEYS | OTHERS | {"archive/restored/backup.key": KEYS["backup.key"]})
        self.assertEqual((result.returncode, self.data.exists()), (0, False))
        self.assertCountEqual([path.read_text() for path in self.kept.iterdir()], KEYS.values())
        for path in self.kept.iterdir():
            self.assertEqual((path.stat().st_mode & 0o777, result.stderr.count(str(path))), (0o600, 1))

    def test_nothing_stays_of_a_node_without_keys(self):
        result = self.purge(OTHERS)
        self.assertEqual((result.returncode, result.stderr, list(self.data.parent.iterdir())), (0, "", []))

    def test_nothing_is_deleted_if_a_key_cannot_be_kept(self):
        self.kept.parent.mkdir(parents=True)
        self.kept.write_text("no directory")
        self.assertNotEqual(self.purge(KEYS).returncode, 0)
        self.assertTrue(all((self.data / name).exists() for name in KEYS))
