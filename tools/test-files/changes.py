"""Which parts a file can touch, and which parts have passed on today's files."""

import hashlib
import os
import re
import subprocess
from pathlib import Path

PLAYED_PAGES = r"Program/ManualTests|lab/(board-nfs|certificates|chores|providers|unattended)"
NO_PART = r"(?!)"
PROGRAM_SUITES = r"Program\w*/.*|package|upgrades/.*"
UNIT_TESTS = r"\w+Tests(\..*)?"
OF_CORE_ALONE = r"simulation|seeds|(Membership|Monitoring|Projections|Raft|Replication|Schema)Tests"

# The beginning of a path, and the parts that such a file can touch. The first rule that fits decides.
# A file that no rule fits touches every part.
RULES = [
    (r"Sources/Manual/(HTTPS|Ingress|Migrating|Operating|SharedStorage|Unattended)\.md", PLAYED_PAGES),
    (r"(?!Fixtures/).*\.md$", r"(Program/Manual|Projections|Schema)Tests.*|package|lab/(first-application|total-loss)"),
    (r"\.ci/round", r"lab/walk/.*"),
    (r"\.ci/|Tests/Tools/|Tests/Programs/TidyTests/", NO_PART),
    (r"tools/(bench|endurance|fuzz|lint|check-links|ruff|record-release|test$|test-lanes)", NO_PART),
    (r"tools/test-files/(times|unlinted|allowed-skips|tidy|\w+\.py)", NO_PART),
    (r"tools/lab/(first-application|bare\.py|promises\.py|ubuntu-ip)", r"lab/first-application"),
    (r"tools/lab/(boards\.py|uml)", r"lab/board-.*"),
    (r"tools/check-pins", r"lab/pins"),
    (r"tools/lab/(own-kernel|vm)", r"lab/own-kernel"),
    (r"tools/lab/(bench-\w+|policy_load\.py|stand_ins\.py)", NO_PART),
    (r"tools/lab/package-upgrade", r"lab/package-upgrade"),
    (r"tools/lab/walk", r"lab/walk/.*"),
    (r"tools/lab/faults\.py", r"lab/.*:n\d"),
    (r"tools/lab/", r"lab/.*"),
    (r"tools/package", r"lab/.*|package"),
    (r"tools/build-release", r"lab/package-upgrade|upgrades/.*"),
    (r"tools/demo", r"demo.*"),
    (r"tools/optimised-tests/|Tests/Simulation/", r"simulation"),
    (r"Tests/Programs/", PROGRAM_SUITES),
    (r"Tests/Network/EtcdComparison/", r"etcd"),
    (r"Tests/Network/EtcdTestClient/|Tests/Storage/CrashTests/Shim/", f"{UNIT_TESTS}|{PROGRAM_SUITES}"),
    (r"Tests/Core/MembershipTests/", r"MembershipTests.*|simulation"),
    (r"Tests/", UNIT_TESTS),
    (r"Fixtures/releases/", f"{PROGRAM_SUITES}|lab/package-upgrade"),
    (r"Fixtures/", r"(?!lab/).*"),
    (r"Sources/Simulation/|Sources/Programs/muster-sim/", r"(?!lab/).*"),
    (r"Sources/(?!Core/)", f"(?!{OF_CORE_ALONE}).*"),
]
# These variables choose other programs or more cases, so a pass holds only for their values.
VARIABLES = re.compile(
    r"MUSTER(?!_DEB)|KUBE|ETCD|TRAEFIK|PROMTOOL|RESTIC|RAFT_|ALL_SEEDS|CRASH_|TORMENT_|DATASTORE_|TEST_BUILD"
    r"|(CI|BACKUPS|MOMENTS|NEW_PODS)$"
)


def touches(path: str, part: str) -> bool:
    parts = next((parts for beginning, parts in RULES if re.match(beginning, path)), ".*")
    return re.fullmatch(parts, part) is not None


def git(*arguments: str) -> list[str]:
    result = subprocess.run(["git", "-c", "core.quotePath=false", *arguments], capture_output=True, text=True)
    if result.returncode:
        raise ValueError(f"git {' '.join(arguments)} failed: {result.stderr.strip()}")
    return result.stdout.splitlines()


def changed_files(base: str) -> list[str]:
    """Returns the files that differ from a commit: by default from the upstream branch, or else from HEAD."""
    base = base or "".join(git("branch", "--format=%(if)%(HEAD)%(then)%(upstream)%(end)")) or "HEAD"
    changed = git("diff", "--name-only", "--no-renames", "--merge-base", base, "--")
    return changed + git("ls-files", "--others", "--exclude-standard")


class Passes:
    """Remembers a pass by a digest of the part's command and of every file that can touch it.

    If the scenes run a given package, its digest takes the place of their files.
    """

    def __init__(self, folder: Path, build_start: float, package: Path | None = None) -> None:
        self.package = hashlib.sha256(package.read_bytes()).hexdigest() if package else None
        self.folder = folder
        self.build_start = build_start
        paths = sorted(filter(os.path.isfile, git("ls-files", "--cached", "--others", "--exclude-standard")))
        self.digests = {path: hashlib.sha256(Path(path).read_bytes()).hexdigest() for path in paths}

    def has(self, part: str, command: list[str]) -> bool:
        return self._mark(part, command).exists()

    def add(self, part: str, command: list[str]) -> None:
        """Remembers nothing if a file was edited since the build began: it is unknown which text was tested."""
        if all(os.path.exists(path) and os.path.getmtime(path) <= self.build_start for path in self._inputs(part)):
            self.folder.mkdir(parents=True, exist_ok=True)
            self._mark(part, command).write_text(part + "\n")

    def _package(self, part: str) -> str | None:
        return self.package if part.startswith("lab/") else None

    def _inputs(self, part: str) -> dict[str, str]:
        if self._package(part):
            return {}
        return {path: digest for path, digest in self.digests.items() if touches(path, part)}

    def _mark(self, part: str, command: list[str]) -> Path:
        variables = sorted(item for item in os.environ.items() if VARIABLES.match(item[0]))
        tested = part, command, variables, self._package(part), self._inputs(part)
        return self.folder / hashlib.sha256(repr(tested).encode()).hexdigest()
