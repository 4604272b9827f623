"""The steps of a page of the manual: commands with the output that it shows, and what a hand does."""

import re
from dataclasses import dataclass, field

INVITATION = re.compile(r"[\d.]+:\d+/[0-9a-f]{32}/[0-9a-f]{32}")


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


def normalised(line: str) -> str:
    return " ".join(INVITATION.sub("INVITATION", line).split())


def steps(page: str) -> list[Command | Power]:
    found: list[Command | Power] = []
    for match in re.finditer(r"^```console\n(.*?)^```|^<!-- power (on|off): (\w+) -->", page, re.DOTALL | re.MULTILINE):
        block, state, machine = match.groups()
        if block is None:
            found.append(Power(machine, is_on=state == "on"))
        else:
            found += commands(block)
    return found


def commands(block: str) -> list[Command]:
    found: list[Command] = []
    for line in block.replace("\\\n", "").splitlines():
        if prompt := re.fullmatch(r"(\w+)\$ (.+)", line):
            found.append(Command(machine=prompt[1], text=prompt[2]))
        else:
            found[-1].shown.append(line)
    return found
