"""The parts of a test run, as the table `times` lists them."""

import collections
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

TABLE = Path(__file__).with_name("times")
TIERS = ["default", "long"]
# The seconds after which a part of each lane has failed.
LANES = {"waiting": 1200, "beside": 3600, "alone": 3600}
END_TO_END = "Tests/EndToEnd/"
TARGET = "ProgramTests"
# These suites have no row, because the part that is named runs them.
RUN_BY_SCRIPTS = [
    "Program/PackageTests",  # package
    "ProgramInTrouble/UpgradeTests",  # upgrades/VERSION
]


@dataclass(frozen=True)
class Part:
    """A script of `run-part`, a suite or test of ProgramTests, or an end-to-end test, with what was recorded of it."""

    name: str
    tier: str = "default"
    lane: str = "waiting"
    # Zero if no time was recorded.
    wall: int = 0
    processor: int = 0
    tests: int = 0

    @property
    def is_suite(self) -> bool:
        return self.name.startswith("Program")

    @property
    def is_scene(self) -> bool:
        return self.name.startswith(END_TO_END)

    @property
    def time_limit(self) -> int:
        return LANES[self.lane]


def parse(table: str) -> list[Part]:
    row = re.compile(rf"({'|'.join(TIERS)}) +({'|'.join(LANES)}) +(?:(\d+) +(\d+)|- +-) +(\d+) +(\S+)")
    parts = []
    for line in table.splitlines():
        if match := row.fullmatch(line):
            tier, lane, wall, processor, tests, name = match.groups()
            parts.append(Part(name, tier, lane, int(wall or 0), int(processor or 0), int(tests)))
        elif line and not line.startswith("#"):
            raise ValueError(f"this line of {TABLE} is not TIER LANE WALL CPU TESTS PART: {line}")
    return parts


def updated(table: str, measured: Iterable[Part]) -> str:
    """Returns the table with new or replaced rows."""
    parts = {part.name: part for part in [*parse(table), *measured]}
    lines = [line for line in table.splitlines() if line.startswith("#")]
    for part in sorted(parts.values(), key=lambda part: (TIERS.index(part.tier), part.name)):
        wall, processor = (part.wall, part.processor) if part.wall else ("-", "-")
        lines.append(f"{part.tier:8} {part.lane:9} {wall:>5} {processor:>5} {part.tests:5}  {part.name}")
    return "\n".join(lines) + "\n"


def identifier(name: str) -> str:
    """Returns what the identifiers of a part's Swift tests begin with."""
    return f"{TARGET}.{name}"


def pattern(name: str) -> str:
    return f"^{re.escape(identifier(name))}[./(]"


def selection(name: str, parts: Sequence[Part]) -> list[str]:
    """Returns the test runner's arguments for a part. Narrower parts keep their tests to themselves."""
    arguments = ["--filter", pattern(name)]
    for other in [*RUN_BY_SCRIPTS, *(part.name for part in parts)]:
        if re.match(pattern(name), identifier(other)):
            arguments += ["--skip", pattern(other)]
    return arguments


def count_tests(tests: Iterable[str], parts: Sequence[Part]) -> collections.Counter[str]:
    """Counts each test for the narrowest part that has it, or else for its suite as a new part."""
    names = sorted([*RUN_BY_SCRIPTS, *(part.name for part in parts)], key=len, reverse=True)
    patterns = {name: re.compile(pattern(name)) for name in names}
    counts: collections.Counter[str] = collections.Counter()
    for test in tests:
        target, _, path = test.partition(".")
        new_part = "/".join(path.split("/")[:2]) if target == TARGET else "unit"
        counts[next((name for name in names if patterns[name].match(test)), new_part)] += 1
    return counts


def complaints(parts: Sequence[Part], counts: collections.Counter[str]) -> list[str]:
    """Says where the table does not fit the tests that exist."""
    found = []
    if new := sorted(set(counts) - {part.name for part in parts} - set(RUN_BY_SCRIPTS)):
        found.append(f"these tests have no recorded time. Run: tools/test-lanes --record {' '.join(new)}")
    for part in parts:
        if part.is_suite and not counts[part.name]:
            found.append(f"{part.name} has no tests. Correct or remove its row in {TABLE}")
    return found
