"""The parts of a test run, as the table `times` lists them, and the budget of the default tier."""

import collections
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

TABLE = Path(__file__).with_name("times")
# The processor seconds that the parts of the default tier may use together.
BUDGET = 780
# A part of the tier `named` runs only if it is asked for by its name.
TIERS = ["default", "long", "named"]
LANES = ["computing", "waiting", "serial", "alone"]
# These Swift tests have no row: tools/lint or the part that is named runs them.
RUN_BY_SCRIPTS = [
    "TidyTests",
    "Program/PackageTests",  # package
    "ProgramInTrouble/UpgradeTests",  # upgrades
    "DatastoreTests",  # simulation
    "SimulationTests",  # simulation
    "MembershipTests.RolePolicyOracleTests",  # simulation
]


@dataclass(frozen=True)
class Part:
    """A script of `run-part`, or a target, suite or single test of Swift, with what was recorded of it."""

    name: str
    tier: str = "default"
    lane: str = "waiting"
    wall: int = 0
    processor: int = 0
    tests: int = 0

    @property
    def is_script(self) -> bool:
        return self.name[0].islower()


def parse(table: str) -> list[Part]:
    row = re.compile(rf"({'|'.join(TIERS)}) +({'|'.join(LANES)}) +(\d+) +(\d+) +(\d+) +(\S+)")
    parts = []
    for line in table.splitlines():
        if match := row.fullmatch(line):
            tier, lane, wall, processor, tests, name = match.groups()
            parts.append(Part(name, tier, lane, int(wall), int(processor), int(tests)))
        elif line and not line.startswith("#"):
            raise ValueError(f"this line of {TABLE} is not TIER LANE WALL CPU TESTS PART: {line}")
    return parts


def updated(table: str, measured: Iterable[Part]) -> str:
    """Returns the table with new or replaced rows."""
    parts = {part.name: part for part in [*parse(table), *measured]}
    lines = [line for line in table.splitlines() if line.startswith("#")]
    for part in sorted(parts.values(), key=lambda part: (part.tier, part.name)):
        lines.append(f"{part.tier:8} {part.lane:9} {part.wall:5} {part.processor:5} {part.tests:5}  {part.name}")
    return "\n".join(lines) + "\n"


def identifier(name: str) -> str:
    """Returns what the identifiers of a part's Swift tests begin with."""
    return f"ProgramTests.{name}" if re.match(r"Program\w*/", name) else name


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
    """Counts each test for the narrowest part that has it, or else for a new part: its suite or target."""
    names = sorted([*RUN_BY_SCRIPTS, *(part.name for part in parts)], key=len, reverse=True)
    patterns = {name: re.compile(pattern(name)) for name in names}
    counts: collections.Counter[str] = collections.Counter()
    for test in tests:
        suite = re.match(r"ProgramTests\.(\w+/\w+)", test)
        new_part = suite[1] if suite else test.partition(".")[0]
        counts[next((name for name in names if patterns[name].match(test)), new_part)] += 1
    return counts


def grown(part: Part, tests: int) -> Part:
    """Estimates a part that has gained tests since it was recorded: each new one costs the average."""
    if 0 < part.tests < tests:
        return replace(part, processor=part.processor * tests // part.tests)
    return part


def complaints(parts: Sequence[Part], counts: collections.Counter[str]) -> list[str]:
    """Says where the table does not fit the tests that exist, or the budget."""
    found = []
    if new := sorted(set(counts) - {part.name for part in parts} - set(RUN_BY_SCRIPTS)):
        found.append(f"these tests have no recorded time. Run: tools/test-lanes --record {' '.join(new)}")
    for part in parts:
        if not part.is_script and not counts[part.name]:
            found.append(f"{part.name} has no tests. Correct or remove its row in {TABLE}")
    seconds = sum(grown(part, counts[part.name]).processor for part in parts if part.tier == "default")
    if seconds > BUDGET:
        found.append(
            f"the default tier takes {seconds} s of processor time, and its budget is {BUDGET} s. "
            f"Give a part the tier `long` in {TABLE}"
        )
    return found
