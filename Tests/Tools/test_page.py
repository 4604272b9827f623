"""The lab reads a page's steps, and notices output that differs from the page."""

import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "Tests/EndToEnd"))

from support.page import Command, Copy, File, Power, steps  # noqa: E402


class PageTests(unittest.TestCase):
    def test_steps_keep_their_order(self):
        page = "```console\nn1$ echo \\\na\na\ndesk$ true\n```\nText.\n<!-- power off: n1 -->\n```sh\nfalse\n```\n"
        self.assertEqual(steps(page), [Command("n1", "echo a", ["a"]), Command("desk", "true"), Power("n1", False)])

    def test_files(self):
        page = "<!-- file: a -->\n\n```text\nb\n```\n<!-- copy: a n1 -->\n```console\nn1$ cat a\n```\n"
        self.assertEqual(steps(page), [File("a", "b\n"), Copy("a", "n1"), Command("n1", "cat a")])

    def test_output_has_the_shown_lines_in_order(self):
        command = Command("n1", "", ["n1  Ready ...", "...", "n2  Ready ..."])
        self.assertIsNone(command.missing_line("NAME\nn1 Ready 1s\nn2 Ready 2s\n"))
        self.assertEqual(command.missing_line("n1 NotReady 1s\nn2 Ready 2s\n"), "n1  Ready ...")
        self.assertEqual(command.missing_line("n2 Ready 2s\nn1 Ready 1s\n"), "n2  Ready ...")
