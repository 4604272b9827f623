"""The steps of a page of the manual: commands with the output that it shows, and what a hand does."""

import re
from dataclasses import dataclass, field

INVITATION = re.compile(r"[\d.]+:\d+/[0-9a-f]{32}/[0-9a-f]{32}")
# The test host plays the reader's own computer.
PROMPTS = {"laptop": "desk"}
STEP = re.compile(
    r"^```console\n(?P<session>.*?)^```"
    r"|^<!-- power (?P<state>on|off): (?P<switched>\w+) -->"
    r"|^<!-- file: (?P<saved>\S+) -->\s+```\w+\n(?P<text>.*?)^```"
    r"|^<!-- copy: (?P<copied>\S+) (?P<target>\w+) -->",
    re.DOTALL | re.MULTILINE,
)


@dataclass
class Command:
    machine: str
    text: str
    shown: list[str] = field(default_factory=list)

    @property
    def may_repeat(self) -> bool:
        return "# repeat until" in self.text

    def missing_line(self, output: str) -> str | None:
        """Returns the first shown line that the output lacks, or has out of order. `...` matches any text."""
        remaining = map(normalised, output.splitlines())
        for line in self.shown:
            if line == "...":
                continue
            pattern = ".*".join(map(re.escape, normalised(line).split("...")))
            if not any(re.fullmatch(pattern, printed) for printed in remaining):
                return line
        return None


@dataclass
class Power:
    machine: str
    is_on: bool


@dataclass
class File:
    """A file that the reader saves on the test host."""

    name: str
    text: str


@dataclass
class Copy:
    """A file that the reader copies from the test host to root's home folder on a machine."""

    name: str
    machine: str


Step = Command | Power | File | Copy


def normalised(line: str) -> str:
    return " ".join(INVITATION.sub("INVITATION", line).split())


def steps(page: str) -> list[Step]:
    found: list[Step] = []
    for match in STEP.finditer(page):
        if match["session"]:
            found += commands(match["session"])
        elif match["state"]:
            found.append(Power(match["switched"], is_on=match["state"] == "on"))
        elif match["saved"]:
            found.append(File(match["saved"], match["text"]))
        else:
            found.append(Copy(match["copied"], match["target"]))
    return found


def commands(block: str) -> list[Command]:
    found: list[Command] = []
    for line in block.replace("\\\n", "").splitlines():
        if prompt := re.fullmatch(r"(\w+)\$ (.+)", line):
            found.append(Command(machine=PROMPTS.get(prompt[1], prompt[1]), text=prompt[2]))
        else:
            found[-1].shown.append(line)
    return found
