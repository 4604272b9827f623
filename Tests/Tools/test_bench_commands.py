"""The benchmark of commands knows every command and route, and flags only what grows faster than its job."""

import re
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tools/lab"), str(ROOT / "tools/benchmarks")]

from command_costs import Cost, Job, excesses, summary  # noqa: E402
from command_list import gaps  # noqa: E402
from declarations import Route, declared_routes, routes_in  # noqa: E402
from machines import LabError  # noqa: E402


def commands_without_a_build():
    # ManualTests fail until this page has each command that the help shows.
    page = (ROOT / "Sources/Manual/Reference/Commands.md").read_text()
    names = set(re.findall(r"^### muster (.+)", page, re.M))
    groups = {name.rpartition(" ")[0] for name in names}
    sources = "".join(file.read_text() for file in (ROOT / "Sources").rglob("*.swift"))
    hidden = re.findall(r'commandName: "([^"]+)"(?:(?!commandName)[^{])*shouldDisplay: false', sources)
    return (names - groups) | {"help", *hidden}


class ListTests(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.commands = commands_without_a_build()
        cls.routes = set(declared_routes())

    def test_every_command_and_route_is_measured_or_has_a_reason(self):
        self.assertEqual(gaps(self.commands, self.routes), [], "edit tools/benchmarks/command_list.py")

    def test_a_new_command_or_route_is_a_gap(self):
        self.assertEqual(len(gaps(self.commands | {"token show", "stat"}, self.routes | {"news"})), 3)

    def test_a_removed_command_or_route_is_a_gap(self):
        self.assertEqual(len(gaps(self.commands - {"ui", "helm"}, self.routes - {"live", "fence"})), 4)

    def test_a_route_is_read_across_lines(self):
        source = 'extension API {\n  static let a = Route<[UInt8], B?>(\n    .POST, "/a", .peer, on: .cluster)\n}\n'
        self.assertEqual(routes_in(source), {"a": Route("POST", "/a", "peer")})

    def test_a_route_in_another_form_is_not_overlooked(self):
        with self.assertRaises(LabError):
            routes_in('extension API {\n  static let a: Get<B> = .init(.GET, "/a", .peer)\n}\n')


def cost(command=0.1, agents=0.0, wall=1.0, mebibytes=5.0, answer=100):
    return Cost(wall, command, agents, mebibytes, 0, answer)


class GrowthTests(unittest.TestCase):
    def test_the_same_answer_may_not_cost_more(self):
        self.assertEqual(excesses(Job.ANSWER, cost(), cost(command=1)), ["time"])
        self.assertEqual(excesses(Job.ANSWER, cost(), cost(agents=1)), ["time"])
        self.assertEqual(excesses(Job.ANSWER, cost(), cost(mebibytes=50)), ["memory"])

    def test_a_cost_may_grow_with_its_job_and_no_faster(self):
        self.assertEqual(excesses(Job.ANSWER, cost(), cost(command=1, answer=1000)), [])
        self.assertEqual(excesses(Job.DATA, cost(), cost(command=1)), [])
        self.assertEqual(excesses(Job.DATA, cost(), cost(command=10)), ["time"])

    def test_a_busy_machine_flags_nothing(self):
        self.assertEqual(excesses(Job.ANSWER, cost(), cost(command=0.19, wall=100)), [])
        self.assertEqual(excesses(Job.ANSWER, cost(command=0.001), cost(command=0.01)), [])
        self.assertEqual(excesses(Job.ANSWER, cost(), summary([cost(agents=1), cost()])), [])
