"""Each Swift package under tools/ is built by a part, and has the modules that its linked sources import."""

import os
import re
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tools/testing")]

import parts  # noqa: E402
from changes import touches  # noqa: E402

IMPORT = re.compile(r"^(?:[@\w]+ )*import (\w+)$", re.MULTILINE)


def swift_files(top):
    """Follows links, and skips the folders of builds."""
    for folder, folders, names in os.walk(top, followlinks=True):
        folders[:] = [name for name in folders if not name.startswith(".")]
        yield from (Path(folder, name) for name in names if name.endswith(".swift"))


PACKAGES = [file.parent for file in swift_files(ROOT / "tools") if file.name == "Package.swift"]


class PackageTests(unittest.TestCase):
    def test_a_part_builds_each_package_when_it_changes(self):
        self.assertTrue(PACKAGES)
        listed = {part.name for part in parts.parse(parts.TABLE.read_text())}
        for package in (str(folder.relative_to(ROOT)) for folder in PACKAGES):
            self.assertIn(package, listed)
            self.assertTrue(touches(f"{package}/Package.swift", package), package)

    def test_each_imported_module_of_muster_is_linked(self):
        of_muster = set(re.findall(r'"([\w-]+)",\s*(?:path: )?"Sources/', (ROOT / "Package.swift").read_text()))
        self.assertIn("Raft", of_muster)
        for package in PACKAGES:
            missing = of_muster - {folder.name for folder in package.glob("Sources/*")}
            for file in swift_files(package):
                lacking = missing.intersection(IMPORT.findall(file.read_text()))
                self.assertFalse(lacking, f"{file} imports that. Link it into {package}/Sources")
