"""A purge deletes the data directory, but no key of backups, no volume, and nothing that is mounted in it."""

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
OWN_MOUNTS = ["unshare", "--map-root-user", "--mount"]
needs_mounts = unittest.skipIf(subprocess.run([*OWN_MOUNTS, "true"], capture_output=True).returncode, "no namespaces")


class PurgeTests(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.data, self.kept = self.root / "var/lib/muster", self.root / "var/lib/muster-backup-keys"

    def purge(self, files, mounts=None):
        """`mounts` has the source of each mount point."""
        for name, text in files.items():
            (self.data / name).parent.mkdir(parents=True, exist_ok=True)
            (self.data / name).write_text(text)
        script = re.sub(r"/(var|etc|run)/", rf"{self.root}\g<0>", SCRIPT.read_text())
        for point, source in (mounts or {}).items():
            script = f"mkdir -p '{point}' && mount --bind '{source}' '{point}' || exit\n{script}"
        words = [*(OWN_MOUNTS if mounts else []), "sh", "-c", script, "postrm", "purge"]
        return subprocess.run(words, capture_output=True, text=True)

    def fill(self, folder):
        """Returns a new file in a folder."""
        (self.root / folder).mkdir(parents=True)
        (self.root / folder / "row").write_text("data")
        return self.root / folder / "row"

    def files(self):
        return {path for path in self.root.rglob("*") if path.is_file() and path.resolve() == path}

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

    def test_volumes_stay_that_are_linked_to_the_disk_of_the_images_or_of_the_data(self):
        rows = {self.fill("var/lib/muster-containerd/my disk/volumes/pvc-1"), self.fill("var/lib/muster/large")}
        self.fill("var/lib/muster-containerd/snapshots")
        volumes = self.root / "var/lib/muster-volumes"
        volumes.symlink_to("muster-containerd/my disk/volumes")
        (volumes / "pvc-2").symlink_to(self.data / "large")
        result = self.purge(OTHERS)
        self.assertEqual((result.returncode, self.files()), (0, rows))

    @needs_mounts
    def test_mounted_volumes_and_shares_stay_but_the_disks_of_the_log_and_the_images_are_emptied(self):
        volume, backup = self.fill("var/lib/muster/volumes/pvc-1"), self.fill("share")
        mounts = {
            self.root / "var/lib/muster-volumes": self.data / "volumes",
            self.data / "automatic-backups": backup.parent,
            self.data / "log": self.fill("ssd/log").parent,
            self.root / "var/lib/muster-containerd": self.fill("ssd/images").parent,
        }
        result = self.purge(OTHERS, mounts)
        self.assertEqual((result.returncode, self.files()), (0, {volume, backup}))
