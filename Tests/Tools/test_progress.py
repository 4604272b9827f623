"""A build shows its progress in one line, keeps its output in a file, and prints its errors."""

import os
import pty
import subprocess
import tempfile
import unittest
from pathlib import Path

PROGRESS = Path(__file__).resolve().parents[2] / "tools/lib/progress"
NOISE = 'for n in $(seq 500); do echo "[$n/500] Compiling"; echo "remark: Incremental compilation"; done'
ERROR = "A.swift:1:2: error: cannot find x\n1 | let y = x"


class ProgressTests(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, script, stderr=subprocess.PIPE, interval="3600"):
        caller = 'set -euo pipefail; source "$1"; with_progress it "building it" sh -c "$2"'
        process = subprocess.Popen(
            ["bash", "-c", caller, "demo", PROGRESS, script],
            cwd=self.folder,
            env=os.environ | {"PROGRESS_SECONDS": interval},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=stderr,
            text=True,
        )
        return self.enterContext(process)

    def test_a_success_takes_two_lines_and_the_log_has_all(self):
        process = self.start(NOISE)
        output, shown = process.communicate()
        self.assertEqual((process.returncode, output), (0, ""))
        self.assertRegex(shown, r"\Atools/demo: building it: .*\ntools/demo: building it: done after \d+:\d\d\n\Z")
        self.assertEqual(len((self.folder / ".build/logs/it.log").read_text().splitlines()), 1000)

    def test_a_failure_prints_the_errors_and_keeps_the_exit_code(self):
        process = self.start(f"{NOISE}; echo '{ERROR}' >&2; {NOISE}; exit 7")
        lines = process.communicate()[1].splitlines()
        self.assertEqual(process.returncode, 7)
        self.assertEqual(lines[1:-1], ERROR.splitlines())
        self.assertRegex(lines[-1], r"failed after .* \.build/logs/it\.log$")

    def test_a_failure_without_an_error_prints_the_end(self):
        self.assertIn("\nKilled\n", self.start(f"{NOISE}; echo Killed; exit 137").communicate()[1])

    def test_a_silent_step_is_shown_again_and_again(self):
        process = self.start("echo '[3/9] Compiling'; cat", interval="1")
        shown = set()
        while len(shown) < 2:
            line = process.stderr.readline()
            self.assertTrue(line)
            if "step 3 of 9, " in line:
                shown.add(line)
        process.communicate()
        self.assertEqual(process.returncode, 0)

    def test_a_terminal_is_left_with_one_line(self):
        screen, terminal = pty.openpty()
        self.addCleanup(os.close, screen)
        self.addCleanup(os.close, terminal)
        self.start(NOISE, stderr=terminal).communicate()
        shown = b""
        while not shown.endswith(b"\n"):
            shown += os.read(screen, 4096)
        self.assertEqual(shown.count(b"\n"), 1)
        self.assertRegex(shown, rb"(?s)\r\x1b\[Ktools/demo: building it: .*\r\x1b\[Ktools/demo: building it: done")
