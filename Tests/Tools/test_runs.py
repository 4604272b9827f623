"""A run gives every part a verdict, and hides neither a failure nor what it left out."""

import contextlib
import io
import math
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tools/testing"), str(ROOT / "tools/lab")]

import lanes  # noqa: E402
import parts  # noqa: E402
from lanes import Verdict  # noqa: E402
from machines import start_time  # noqa: E402
from parts import Part  # noqa: E402
from runs import Run  # noqa: E402

TABLE = parts.parse(parts.TABLE.read_text())
END_TO_END_TEST = "Tests/EndToEnd/data/test_undo.py::test_undo"
FAILS_ONCE = "[ -e tried ] || { touch tried; echo unlucky; exit 1; }"


class RunTests(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))

    def play(self, name, script, **state):
        run = Run(lambda _: ["sh", "-c", script], **state)
        run.work(Part(name))
        return run

    def test_an_end_to_end_test_gets_a_second_try_and_its_first_is_reported(self):
        run = self.play(END_TO_END_TEST, FAILS_ONCE)
        run.require_success()
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            run.report(seconds=1)
        self.assertIn(f"{END_TO_END_TEST} failed at its first try:\nunlucky", printed.getvalue())

    def test_an_end_to_end_test_gets_no_third_try_and_a_suite_no_second(self):
        self.assertRaises(ValueError, self.play(END_TO_END_TEST, "echo >>tries; false").require_success)
        self.assertEqual(Path("tries").read_text(), "\n\n")
        self.assertRaises(ValueError, self.play("unit", FAILS_ONCE).require_success)

    def test_a_failure_stands_if_its_second_try_is_stopped(self):
        with mock.patch.object(Run, "_must_stop", lambda _: Path("again").exists()):
            run = self.play(END_TO_END_TEST, f"{FAILS_ONCE}; touch again; exec sleep 999")
        self.assertRaises(ValueError, run.require_success)

    def test_every_part_of_the_table_is_started_once(self):
        started = []
        lanes.schedule(TABLE, started.append)
        self.assertCountEqual(started, TABLE)

    def test_an_interrupted_run_fails(self):
        self.assertRaises(ValueError, self.play("etcd", "true", is_interrupted=True).require_success)

    def test_a_skip_fails_only_in_ci(self):
        run = self.play("etcd", "echo '➜ Comparison skipped: no etcd'")
        with mock.patch.dict("os.environ", CI=""):
            run.require_success()
        with mock.patch.dict("os.environ", CI="true"):
            self.assertRaises(ValueError, run.require_success)

    def test_a_part_fails_at_its_time_limit(self):
        result = lanes.run(Part("etcd"), ["sleep", "999"], limit=0, must_stop=lambda: False)
        self.assertIs(result.verdict, Verdict.FAILED)
        self.assertIn("did not end in 0 s", result.failure)

    def test_a_part_that_ran_out_of_time_shows_where_it_was(self):
        script = "seq 9; echo the slow test started; touch printed; exec sleep 999"
        with mock.patch("time.monotonic", lambda: 2 if Path("printed").exists() else 0), mock.patch("lanes.GRACE", 0):
            result = lanes.run(Part("etcd"), ["sh", "-c", script], limit=1, must_stop=lambda: False)
        self.assertIn("the slow test started", result.failure)

    def test_a_stopped_part_leaves_no_child_of_another_process_group(self):
        script = "set -m; sleep 999 & echo $! >new; mv new child; wait"
        lanes.run(Part("etcd"), ["bash", "-c", script], math.inf, must_stop=Path("child").exists)
        self.assertIsNone(start_time(int(Path("child").read_text())))
