"""The lab's checks read the exit code, repeat no change, and judge no seconds in CI."""

import contextlib
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tools/lab"), str(ROOT / "Tests/EndToEnd")]

from machines import LabError, Machine  # noqa: E402
from support import checks  # noqa: E402

# It prints the same at each call, and fails only at the first.
MUSTER = "muster() { echo done; [ -e tried ] || { touch tried; return 3; }; }; muster"


class ThisMachine(Machine):
    def enter(self):
        return []


class CheckTests(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        self.machine = ThisMachine("n1")

    def test_a_reading_command_is_repeated(self):
        checks.expect("it", self.machine, f"{MUSTER} status && touch passed", "done")
        self.assertTrue(Path("passed").exists())

    def test_a_change_is_judged_by_its_first_exit_code(self):
        with self.assertRaisesRegex(LabError, "exited with 3"):
            checks.expect("it", self.machine, f"{MUSTER} backup", "done")

    def test_a_refusal_must_fail(self):
        checks.refused("it", self.machine, f"{MUSTER} fence", "done")
        self.assertRaises(LabError, checks.refused, "it", self.machine, f"{MUSTER} fence", "done")

    def test_which_commands_only_read(self):
        for command, only_reads in {
            "muster kubectl --namespace shop get pods | grep web": True,
            "muster remove-node n4 --dry-run": True,
            "journalctl --unit muster --since -1min": True,
            "/media/kubernetes/kubectl --kubeconfig file delete pod get": False,
            "muster status; muster set a=b": False,
            "muster history forget secret/a": False,
            "muster new-command": False,
        }.items():
            self.assertEqual(checks.only_reads(command), only_reads, command)

    def test_seconds_are_judged_outside_ci_only(self):
        for judges in True, False:
            with mock.patch.object(checks, "JUDGES_SECONDS", judges):
                self.assertEqual(checks.is_in_time("it", seconds=6, limit=5), not judges)
