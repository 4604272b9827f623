"""tools/docs/check-links accepts sound links, and finds each planted fault."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

PROGRAM = Path(__file__).resolve().parents[2] / "tools/docs/check-links"
PAGE = "Sources/Manual/Page.md"
SOUND = {
    "README.md": '[a](Sources/Manual/Page.md#a-nodes-log-is-full-what-now "title") [b](tools) [c](https://a.example)\n',
    "Sources/Manual/README.md": "[Page](Page.md)\n",
    PAGE: "# A node's `log/` is full. What now?\n## Twice\n## Twice\n[again](#twice-1)\n"
    "```sh\n# comment\n[code](gone.md)\n```\n`[code](gone.md) <doc:Code>` <!-- [comment](gone.md) -->\n",
    "Sources/Raft.docc/Raft.md": "<doc:Other>\n",
    "tools/load/.build/README.md": "[foreign](gone.md)\n",
}
# The file, the text that is appended to it, and the expected complaint.
FAULTS = [
    ("README.md", "[a](gone.md)", "README.md:2: gone.md: no such file"),
    ("README.md", "[two\nlines](gone.md)", "no such file"),
    ("README.md", "[label]: gone.md", "no such file"),
    ("README.md", '<img src="gone.png">', "no such file"),
    ("README.md", "[a]()", "is empty"),
    ("README.md", "[a](..)", "leaves the repository"),
    ("README.md", f"[a]({PAGE}#gone)", "no such heading"),
    ("tools/packaging/examples/hooks/README.md", "[`a`](gone.md)", "no such file"),
    (PAGE, "[a](#comment)", "Page.md:10: #comment: no such heading"),
    (PAGE, "[a](#twice-2)", "no such heading"),
    (PAGE, "[a](#Twice)", "lower case"),
    (PAGE, "<doc:Page>", "DocC"),
    (PAGE, "[a](../../README.md)", "leaves the manual"),
    (PAGE, "[a](../Manual/Page.md)", "leaves the manual"),
    ("Sources/Manual/New.md", "# New", "does not list New.md"),
    ("Sources/Manual/Tasks/New.md", "[a](../Page.md)", "does not list New.md"),
]


def check(files):
    with tempfile.TemporaryDirectory() as root:
        for name, text in files.items():
            path = Path(root, name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")
        return subprocess.run([sys.executable, PROGRAM, root], capture_output=True, text=True)


class LinkTests(unittest.TestCase):
    def test_sound_links_pass(self):
        result = check(SOUND)
        self.assertEqual((result.returncode, result.stderr), (0, ""))

    def test_each_fault_is_reported_once(self):
        for name, text, complaint in FAULTS:
            with self.subTest(text):
                result = check(SOUND | {name: SOUND.get(name, "") + text})
                self.assertEqual(result.returncode, 1)
                self.assertIn(complaint, result.stderr)
                self.assertEqual(len(result.stderr.splitlines()), 1)

    def test_a_missing_index_fails(self):
        result = check({"README.md": ""})
        self.assertEqual(result.returncode, 1)
        self.assertIn("cannot read", result.stderr)


if __name__ == "__main__":
    unittest.main()
