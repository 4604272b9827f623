"""Which parts a file can touch, and which parts have passed on today's files."""

import hashlib
import os
import re
import subprocess
from pathlib import Path

from parts import END_TO_END

NO_PART = r"(?!)"
UNIT = r"unit|searches"
PROGRAM_SUITES = r"Program\w*/.*|package|upgrades/.*"
ALL_END_TO_END = f"{END_TO_END}.*"
NO_END_TO_END = f"(?!{END_TO_END}).*"
PLAYED_PAGES = (
    r".*::test_(first_application|one_machine|total_loss|board_nfs|certificates|routine_tasks|ingress_providers"
    r"|unattended|playbook|move_to_etcd|recipes)"
)

# The beginning of a path, and the parts that such a file can touch. The first rule that fits decides.
# A file that no rule fits touches every part.
RULES = [
    (r"(?!Fixtures/).*\.md$", f"Program/ManualTests|unit|package|{PLAYED_PAGES}"),
    (r"\.ci/|\.github/|Tests/Tools/", NO_PART),
    (r"tools/benchmarks/bench-load/", r"tools/benchmarks/bench-load"),
    (r"tools/fuzz", r"tools/fuzz-targets"),
    (r"tools/docs/hooks", r".*::test_install"),
    (r"tools/(bench|docs/|lint|site|release/record-release|test$|test-lanes)", NO_PART),
    (r"tools/testing/(endurance|ruff|times|unlinted|tidy|\w+\.py)", NO_PART),
    (r"tools/command-reference", r"Program/ManualTests"),
    (r"tools/release/check-pins", r".*::test_pins"),
    (r"tools/release/", r".*/test_(release_trial|install|install_script|playbook)\.py::.*"),
    (f"tools/lab/|{END_TO_END}", ALL_END_TO_END),
    (r"tools/package|tools/packaging/(?!examples/)", f"{ALL_END_TO_END}|package|tools/packaging/stand-in"),
    (r"tools/testing/build-release", r".*::test_(package|site)_upgrade|upgrades/.*"),
    (r"tools/(lib/)?demo", r"demo.*"),
    (r"Tests/Integration/ExternalProgramTests/", r"external-programs"),
    (r"Tests/Integration/", PROGRAM_SUITES),
    (r"Tests/Datastore/EtcdComparison/", r"etcd"),
    (r"Tests/(Support/EtcdTestClient|Support/TestProcess|Core/CrashTests/Shim)/", f"{UNIT}|{PROGRAM_SUITES}"),
    (r"Tests/Core/(Membership|Raft)Tests/|Tests/Simulation/", f"{UNIT}|simulation"),
    (r"Tests/Commands/FuzzTests/", f"{UNIT}|tools/fuzz-targets"),
    (r"Tests/", UNIT),
    (r"Fixtures/releases/", f"unit|{PROGRAM_SUITES}|.*::test_(package|site)_upgrade"),
    (r"Fixtures/|Sources/Simulation/", NO_END_TO_END),
    (r"Sources/(?!Core/|Base/Basics/|Datastore/Store/|Rules/|Features/\w+/(State|Views|Rules)/)", r"(?!simulation).*"),
]
# These variables choose other programs or more cases, so a pass holds only for their values.
VARIABLES = re.compile(
    r"MUSTER(?!_DEB)|KUBE|ETCD|TRAEFIK|PROMTOOL|RESTIC|RAFT_|ALL_SEEDS|CRASH_|TORMENT_|DATASTORE_|TEST_BUILD"
    r"|(CI|BACKUPS|MOMENTS|NEW_PODS)$"
)


def touches(path: str, part: str) -> bool:
    if re.fullmatch(rf"{END_TO_END}\w+/test_\w+\.py", path):
        return part.startswith(f"{path}::") or path.startswith(part)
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

    If the end-to-end tests run a given package, its digest takes the place of their files.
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
        return self.package if part.startswith(END_TO_END) else None

    def _inputs(self, part: str) -> dict[str, str]:
        if self._package(part):
            return {}
        return {path: digest for path, digest in self.digests.items() if touches(path, part)}

    def _mark(self, part: str, command: list[str]) -> Path:
        variables = sorted(item for item in os.environ.items() if VARIABLES.match(item[0]))
        tested = part, command, variables, self._package(part), self._inputs(part)
        return self.folder / hashlib.sha256(repr(tested).encode()).hexdigest()
