"""Every test runs in one part, the default tier guards the promises, and a pass holds only for its sources."""

import contextlib
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TOOLS = Path(__file__).resolve().parents[2] / "tools"
sys.path += [str(TOOLS / "testing")]

import parts  # noqa: E402
from changes import Passes, changed_files, touches  # noqa: E402
from lanes import Result, Verdict  # noqa: E402
from parts import Part  # noqa: E402

TABLE = parts.parse(parts.TABLE.read_text())
UNDO = "Tests/EndToEnd/data/test_undo.py::test_undo_edits"
PAST = "Tests/EndToEnd/data/test_object_history.py::test_kubectl_at"


def runs(part, table, test):
    chosen, *skipped = parts.selection(part.name, table)[1::2]
    return re.search(chosen, test) and not any(re.search(pattern, test) for pattern in skipped)


class TableTests(unittest.TestCase):
    def test_a_test_runs_in_the_narrowest_part_alone(self):
        homes = {
            "ProgramTests.Program/JoinTestsMore/all(seed:)": "Program/JoinTestsMore",
            "ProgramTests.Program/JoinTests/worker()": "Program/JoinTests/worker",
            "ProgramTests.Program/JoinTests/workers()": "Program/JoinTests",
        }
        table = [Part(name) for name in set(homes.values())]
        for test, home in homes.items():
            self.assertEqual([part.name for part in table if runs(part, table, test)], [home])
            self.assertEqual(parts.count_tests([test], table), {home: 1})

    def test_a_new_suite_and_an_empty_part_are_named(self):
        table = [Part("Program/GoneTests")]
        new, gone = parts.complaints(table, parts.count_tests(["ProgramTests.Program/NewTests/a()"], table))
        self.assertIn("--record Program/NewTests", new)
        self.assertIn("GoneTests has no tests", gone)

    def test_a_part_without_a_recorded_time_shows_none(self):
        text = parts.updated("", [Part("etcd")])
        self.assertEqual(text.split(), ["default", "waiting", "-", "-", "0", "etcd"])
        self.assertEqual(parts.parse(text), [Part("etcd")])

    def test_the_default_tier_ends_with_two_end_to_end_tests(self):
        last = [part.name for part in TABLE if (part.tier, part.lane) == ("default", "alone") and part.is_scene]
        self.assertEqual([name.partition("::")[2] for name in last], ["test_first_application", "test_ingress_laws"])

    def test_the_guards_of_the_promises_are_in_the_default_tier(self):
        page = (TOOLS.parent / "Sources/Development/Development.md").read_text()
        rows = page.split("| Promise | Part |")[1].split("\n\n")[0].splitlines()[2:]
        default = {part.name.rpartition("::")[2] for part in TABLE if part.tier == "default"}
        self.assertTrue(rows)
        for row in rows:
            guards = set(re.findall(r"`(.*?)`", row.split("|")[2]))
            self.assertTrue(guards and guards <= default, row)

    def test_the_last_release_is_upgraded_from(self):
        releases = [file.parent.name for file in TOOLS.parent.glob("Fixtures/releases/*/commit.txt")]
        last = max(releases, key=lambda version: [int(number) for number in version.split(".")])
        self.assertEqual([part.name for part in TABLE if part.name.startswith("upgrades/")], [f"upgrades/{last}"])

    def test_a_mistyped_tier_is_refused(self):
        self.assertRaises(ValueError, parts.parse, "slow waiting 1 1 1 RaftTests")

    def test_a_part_that_left_something_out_is_not_complete(self):
        self.assertTrue(Result(Part("etcd"), Verdict.PASSED, "all agree\n").is_complete)
        self.assertFalse(Result(Part("etcd"), Verdict.PASSED, 'start\n➜ Comparison skipped: "no etcd"\n').is_complete)
        self.assertFalse(Result(Part(UNDO), Verdict.PASSED, "s\nSKIPPED [1] conftest.py:9: needs root\n").is_complete)
        self.assertFalse(Result(Part("unit"), Verdict.PASSED, '➜ Test "x" was cancelled after 1 s\n').is_complete)


class ChangeTests(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        self.save("Package.swift", "first")
        self.save(".gitignore", "passed")
        for words in "init", "add .", "-c user.name=test -c user.email= commit --no-gpg-sign -m first":
            subprocess.run(["git", *words.split()], check=True, capture_output=True)

    def save(self, path, text, time=1):
        Path(path).write_text(text)
        os.utime(path, (time, time))

    def passes(self):
        return Passes(Path("passed"), build_start=2)

    def test_raft_and_unknown_files_touch_every_part(self):
        for path in "Sources/Core/Raft/Quorum.swift", "tools/new":
            self.assertEqual([part for part in TABLE if not touches(path, part.name)], [])

    def test_the_agent_touches_the_lab_but_not_the_simulation(self):
        self.assertTrue(touches("Sources/Agent/Daemon.swift", UNDO))
        self.assertFalse(touches("Sources/Agent/Daemon.swift", "simulation"))

    def test_a_file_of_end_to_end_tests_touches_only_its_own(self):
        self.assertEqual([touches(UNDO.partition("::")[0], part) for part in (UNDO, PAST)], [True, False])
        self.assertTrue(touches(UNDO.partition("::")[0], "Tests/EndToEnd/data"))

    def test_new_and_deleted_files_are_changes(self):
        self.assertEqual(changed_files(""), [])
        os.rename("Package.swift", "new")
        self.assertEqual(changed_files(""), ["Package.swift", "new"])

    def test_a_pass_lasts_until_a_file_of_the_part_or_its_command_changes(self):
        self.passes().add("simulation", [])
        self.save("README.md", "words")
        self.assertTrue(self.passes().has("simulation", []))
        self.assertFalse(self.passes().has("simulation", ["--skip"]))
        self.save("Package.swift", "second")
        self.assertFalse(self.passes().has("simulation", []))

    def test_an_edit_after_the_start_of_the_build_leaves_no_pass(self):
        self.save("Package.swift", "second", time=3)
        self.passes().add("simulation", [])
        self.assertFalse(self.passes().has("simulation", []))

    def test_an_end_to_end_test_has_passed_for_a_package_whatever_the_sources_are(self):
        def passes():
            return Passes(Path("passed"), build_start=2, package=Path("muster.deb"))

        self.save("muster.deb", "frozen")
        for part in UNDO, "simulation":
            passes().add(part, [])
        self.save("Package.swift", "second")
        remembered = [part for part in (UNDO, PAST, "simulation") if passes().has(part, [])]
        self.assertEqual(remembered, [UNDO])
        self.save("muster.deb", "rebuilt")
        self.assertFalse(passes().has(UNDO, []))
