"""CI covers every part in ten rounds, ends in time, and hides neither a failure nor what it left out."""

import contextlib
import io
import math
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tools/test-files"), str(ROOT / "tools/lab")]

import lanes  # noqa: E402
import parts  # noqa: E402
import rounds  # noqa: E402
from lanes import Verdict  # noqa: E402
from machines import start_time  # noqa: E402
from parts import Part  # noqa: E402
from rounds import Round  # noqa: E402
from runs import Run  # noqa: E402

TABLE = parts.parse(parts.TABLE.read_text())
FAILS_ONCE = "[ -e tried ] || { touch tried; echo unlucky; exit 1; }"


class RoundTests(unittest.TestCase):
    def test_any_ten_rounds_have_every_part(self):
        for first in 1, 7, 95:
            ten = [Round(number) for number in range(first, first + 10)]
            found = {part for each in ten for stage in each.stages(TABLE) for part in stage}
            self.assertEqual(found, {part for part in TABLE if part.tier not in ("default", "named")})

    def test_every_part_is_first_some_day(self):
        firsts = {Round(number).sliced_parts(TABLE)[0] for number in range(1, 200)}
        self.assertEqual(firsts, {part for part in TABLE if part.tier in parts.SLICES})

    def test_what_is_owed_comes_first_and_once(self):
        table = [Part("a", "slice-1"), Part("b", "slice-2"), Part("c", "slice-2")]
        table += [Part("slow", "long", wall=9), Part("quick", "long", wall=1)]
        for text, order in {
            "2\n": [["slow", "quick"], ["b"], ["c"]],
            "2 quick c renamed a\n": [["c"], ["a"], ["quick", "slow"], ["b"]],
            "3 b c a\n": [["b"], ["c"], ["slow", "quick"], ["a"]],
        }.items():
            self.assertEqual([[part.name for part in stage] for stage in rounds.parse(text).stages(table)], order)

    def test_the_file_needs_a_number(self):
        for text in "", "lab/undo 2":
            self.assertRaises(ValueError, rounds.parse, text)


class RunTests(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))

    def play(self, name, script, **times):
        run = Run(lambda _: ["sh", "-c", script], **times)
        run.work(Part(name))
        return run

    def test_a_scene_gets_a_second_try_and_its_first_is_reported(self):
        run = self.play("lab/undo", FAILS_ONCE)
        run.require_success()
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            run.report(seconds=1)
        self.assertIn("lab/undo failed at its first try:\nunlucky", printed.getvalue())

    def test_a_scene_gets_no_third_try_and_a_suite_no_second(self):
        self.assertRaises(ValueError, self.play("lab/undo", "echo >>tries; false").require_success)
        self.assertEqual(Path("tries").read_text(), "\n\n")
        self.assertRaises(ValueError, self.play("RaftTests", FAILS_ONCE).require_success)

    def test_a_failure_stands_if_its_second_try_is_stopped(self):
        with mock.patch.object(Run, "_must_stop", lambda _: Path("again").exists()):
            run = self.play("lab/undo", f"{FAILS_ONCE}; touch again; exec sleep 999")
        self.assertRaises(ValueError, run.require_success)

    def test_a_late_part_is_owed(self):
        self.assertEqual(self.play("etcd", "touch ran", last_start=0).owed([Part("etcd")]), ["etcd"])
        self.assertFalse(Path("ran").exists())
        self.assertEqual(self.play("etcd", "exec sleep 999", end=0).owed([Part("etcd")]), ["etcd"])
        self.assertEqual(self.play("etcd", "true").owed([Part("etcd")]), [])

    def test_a_part_fails_at_its_time_limit(self):
        result = lanes.run(Part("etcd"), ["sleep", "999"], limit=0, must_stop=lambda: False)
        self.assertIs(result.verdict, Verdict.FAILED)
        self.assertIn("did not end in 0 s", result.failure)

    def test_a_stopped_part_leaves_no_child_of_another_process_group(self):
        script = "set -m; sleep 999 & echo $! >new; mv new child; wait"
        lanes.run(Part("etcd"), ["bash", "-c", script], math.inf, must_stop=Path("child").exists)
        self.assertIsNone(start_time(int(Path("child").read_text())))
