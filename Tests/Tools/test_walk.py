"""The walk knows every command, reads muster's advice, and its laws notice what they forbid."""

import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tools/lab"), str(ROOT / "Tests/EndToEnd")]

from support.walk import laws  # noqa: E402
from support.walk.advice import GROUPS, READING, Advice, advice_in  # noqa: E402
from support.walk.all_steps import STEPS  # noqa: E402
from support.walk.laws import Answer, Harm, Line, Message, Report  # noqa: E402


class CommandTests(unittest.TestCase):
    def test_every_command_is_in_a_step_or_only_reads(self):
        # ManualTests fail until this page has each command of the program.
        lines = (ROOT / "Sources/Manual/Reference/Commands.md").read_text().splitlines()
        commands = {line.removeprefix("### muster ") for line in lines if line.startswith("### muster ")}
        walked = {command for step in STEPS.values() for command in step.commands}
        advice = "add it to a step in Tests/EndToEnd/support/walk, or to READING in advice.py there"
        self.assertEqual(commands - GROUPS - READING - walked, set(), advice)
        self.assertEqual(walked - commands, set())
        self.assertEqual(walked & READING, set())


class AdviceTests(unittest.TestCase):
    def test_a_command_ends_where_its_sentence_goes_on(self):
        for text, command in {
            "next: muster maintenance exit n2, once its work is done": "muster maintenance exit n2",
            "next: muster remove-node n2 closes the record of a node that left": "muster remove-node n2",
            "Start it: systemctl enable --now muster": "systemctl enable --now muster",
        }.items():
            self.assertEqual(advice_in(text, "n1"), [Advice("n1", command)])

    def test_a_command_is_typed_where_the_text_says(self):
        self.assertEqual(advice_in("fix: on n3: muster start", "n1"), [Advice("n3", "muster start")])

    def test_a_worker_names_the_node_for_all_that_names_none(self):
        text = "next: on n3: if n2 comes back: muster rejoin there; if it is gone for good: muster remove-node n2"
        self.assertEqual(advice_in(text, "n1"), [Advice("n2", "muster rejoin")])
        self.assertEqual(advice_in(text, "n1", gone=["n2"]), [Advice("n3", "muster remove-node n2")])

    def test_a_condition_decides(self):
        text = "next: if n2 comes back: muster rejoin there; if it is gone for good: muster remove-node n2"
        self.assertEqual(advice_in(text, "n1"), [Advice("n2", "muster rejoin")])
        self.assertEqual(advice_in(text, "n1", gone=["n2"]), [Advice("n1", "muster remove-node n2")])

    def test_some_advice_is_not_typed(self):
        for text in [
            "next: muster doctor on n2 says what its Kubernetes lacks",
            "n1 is not Ready: muster found the machine down",
            "fix: muster set load-balancer-pool=FIRST-LAST",
            "next: muster role n2 control-plane: three servers make it highly available",
        ]:
            self.assertEqual(advice_in(text, "n1"), [])


class OwnerTests(unittest.TestCase):
    ALARM = Message(10, "open", "muster: a server less: n2 is out of contact")
    ALL_CLEAR = Message(20, "ended", "muster: all trouble is over (it was: n2 did not respond)")

    def test_an_alarm_names_the_machine_and_is_not_taken_back(self):
        self.assertIsNone(laws.missing_alarm([self.ALL_CLEAR, self.ALARM], "n2"))
        self.assertIsNone(laws.missing_alarm([self.ALARM]))
        self.assertTrue(laws.missing_alarm([self.ALARM], "n3"))
        self.assertTrue(laws.missing_alarm([self.ALARM, self.ALL_CLEAR]))
        self.assertTrue(laws.missing_alarm([]))

    def test_pings_stop_with_the_writes(self):
        self.assertIsNone(laws.late_ping([100], Harm(0)))
        self.assertIsNone(laws.late_ping([130], Harm(0, "n2")))
        self.assertTrue(laws.late_ping([130], Harm(0)))

    def test_the_all_clear_comes_last(self):
        self.assertTrue(laws.is_cleared([self.ALARM, self.ALL_CLEAR], since=0))
        self.assertFalse(laws.is_cleared([self.ALARM, self.ALL_CLEAR], since=30))
        self.assertFalse(laws.is_cleared([self.ALL_CLEAR, self.ALARM], since=0))
        self.assertFalse(laws.is_cleared([], since=0))

    def test_the_past_knows_the_machine(self):
        status = {"quorumHeld": True, "troubles": [{"node": "n2"}]}
        self.assertFalse(laws.calls_well(status, Harm(0, "n2")))
        self.assertTrue(laws.calls_well(status, Harm(0, "n3")))
        self.assertTrue(laws.calls_well({"quorumHeld": True, "troubles": []}, Harm(0)))
        self.assertFalse(laws.calls_well({"quorumHeld": False, "troubles": []}, Harm(0)))


class LawTests(unittest.TestCase):
    def test_lost_lines(self):
        self.assertIsNone(laws.lost_lines(["1"], ["1", "2"]))
        self.assertTrue(laws.lost_lines(["1", "2"], ["2"]))

    def test_two_writers(self):
        self.assertIsNone(laws.two_writers("aabbc"))
        self.assertTrue(laws.two_writers("aabab"))

    def test_an_interruption_needs_a_word_beforehand(self):
        answers = [Answer(time, "refused") for time in range(10, 20)]
        self.assertIsNone(laws.silent_interruption("web", answers[:3], [], "web"))
        self.assertIsNone(laws.silent_interruption("web", answers, [Line(9, "web stops")], "web"))
        self.assertTrue(laws.silent_interruption("web", answers, [Line(19, "web stops")], "web"))
        self.assertTrue(laws.silent_interruption("web", answers, [Line(9, "done")], "web"))

    def test_the_note_about_probes_excuses_only_a_short_gap(self):
        answers = [Answer(time, "refused") for time in range(10, 80)]
        note = [Line(9, f"note: its pods may be {laws.GAP_WARNING}")]
        self.assertIsNone(laws.silent_interruption("web", answers[: laws.GAP_LIMIT], note, "web"))
        self.assertTrue(laws.silent_interruption("web", answers, note, "web"))

    def test_two_replicas_may_fail_only_in_an_excused_period(self):
        answers = [Answer(9), Answer(10, "refused"), Answer(70, "refused"), Answer(71)]
        self.assertIsNone(laws.unexcused_failures("web", answers, [(10, 70)]))
        self.assertTrue(laws.unexcused_failures("web", answers, [(10, 69)]))
        self.assertTrue(laws.unexcused_failures("web", answers[:2], []))

    def test_single_good_answers_end_no_outage(self):
        flapping = [Answer(time, "refused" if time % 2 else "") for time in range(40)]
        self.assertEqual(laws.broken_since(flapping), 1)
        self.assertIsNone(laws.broken_since(flapping + [Answer(time) for time in range(40, 50)]))

    def test_health_must_fail_in_time_and_name_the_cause(self):
        def reports(seconds, failures):
            return [Report(time, failures) for time in range(seconds)]

        self.assertIsNone(laws.unnoticed_outage(0, reports(29, ""), "n2"))
        self.assertIsNone(laws.unnoticed_outage(0, reports(60, "n2 is down"), "n2"))
        self.assertTrue(laws.unnoticed_outage(0, reports(32, ""), "n2"))
        self.assertTrue(laws.unnoticed_outage(0, reports(32, "a clock is wrong"), "n2"))
