"""The release workflow builds nothing for a tag that is not the version of the sources."""

import subprocess
import unittest
from pathlib import Path

BUILD = Path(__file__).resolve().parents[2] / "tools/release/build"


class TagTests(unittest.TestCase):
    def test_another_version_and_a_branch_are_refused(self):
        for tag in "99.0.0", "main":
            result = subprocess.run([BUILD, tag, "/dev/null", "--program", "/dev/null"], capture_output=True, text=True)
            self.assertEqual(result.returncode, 1)
            self.assertRegex(result.stderr, rf"\AVersion\.program is \d+\.\d+\.\d+, and not {tag}\.")
