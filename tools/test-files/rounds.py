"""What CI runs after the default tier, in which order, and until when."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from parts import SLICES, Part

FILE = Path(".ci/round")
# The seconds after which CI starts no part, and those after which it stops the running ones.
LAST_START = 55 * 60
END = 68 * 60
# So many owed parts of slices run before the long tier. On a slow machine, that tier leaves them no time.
AHEAD = 2


@dataclass(frozen=True)
class Round:
    """Each change that lands has the next number, and names the parts for which the last run had no time."""

    number: int
    owed: tuple[str, ...] = ()

    @property
    def slice(self) -> str:
        return SLICES[(self.number - 1) % len(SLICES)]

    def long_parts(self, table: Sequence[Part]) -> list[Part]:
        """Returns the parts that every round has."""
        parts = [part for part in table if part.tier == "long"]
        return sorted(parts, key=lambda part: (part.name not in self.owed, -part.wall))

    def sliced_parts(self, table: Sequence[Part]) -> list[Part]:
        """Returns what is owed, and then the slice. At each visit of a slice, its last part becomes its first."""
        sliced = {part.name: part for part in table if part.tier in SLICES}
        own = [name for name, part in sliced.items() if part.tier == self.slice]
        visits = (self.number - 1) // len(SLICES)
        first = -visits % max(len(own), 1)
        names = dict.fromkeys([*self.owed, *own[first:], *own[:first]])
        return [sliced[name] for name in names if name in sliced]

    def stages(self, table: Sequence[Part]) -> list[list[Part]]:
        """Returns all parts in their order. Those of one stage share the lanes."""
        sliced = self.sliced_parts(table)
        stages = [[part] for part in sliced]
        stages.insert(sum(part.name in self.owed for part in sliced[:AHEAD]), self.long_parts(table))
        return stages

    def command_for_next(self, owed: Sequence[str]) -> str:
        return " ".join(["echo", str(self.number + 1), *owed, f">{FILE}"])


def parse(text: str) -> Round:
    words = text.split()
    if not words or not words[0].isdecimal():
        raise ValueError(f"{FILE} must begin with a number. See: git log --patch {FILE}")
    return Round(int(words[0]), tuple(words[1:]))
