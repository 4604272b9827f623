"""Runs parts, each in a process of its own.

In one process, tests that compute occupy the threads of tests that wait, and use up their time limits.
"""

import os
import re
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

from parts import Part

LOGS = Path(".build/lanes")
ALLOWED_SKIPS = Path(__file__).with_name("allowed-skips")


@dataclass(frozen=True)
class Result:
    # With the times of this run.
    part: Part
    has_passed: bool
    output: str

    @property
    def skips(self) -> list[str]:
        return [f"{self.part.name}: {line}" for line in re.findall(r"^➜ (.* skipped.*)", self.output, re.MULTILINE)]

    @property
    def unexpected_skips(self) -> list[str]:
        allowed = [line for line in ALLOWED_SKIPS.read_text().splitlines() if line and not line.startswith("#")]
        return [skip for skip in self.skips if not any(re.search(pattern, skip) for pattern in allowed)]

    @property
    def is_complete(self) -> bool:
        return self.has_passed and not self.unexpected_skips

    @property
    def failure(self) -> str:
        """The first failed checks. A crash or a script leaves no such line, so then it is the end."""
        checks = re.findall(r"^✘.*(?:\n.*){0,4}", self.output, re.MULTILINE)[:10]
        lines = "\n".join(checks).splitlines() or self.output.splitlines()[-20:]
        return "\n".join(line[:1000] for line in lines)


def run(part: Part, command: list[str]) -> Result:
    LOGS.mkdir(parents=True, exist_ok=True)
    path = LOGS / f"{part.name.replace('/', '.')}.log"
    # `nice` would not do: as root, the threads of Dispatch set their priority back to normal.
    priority = ["chrt", "--idle", "0"] if part.lane == "computing" else []
    # A shell makes background jobs ignore Ctrl-C, and the tests would inherit that.
    signals = ["env", "--default-signal=INT,QUIT"]
    start = time.monotonic()
    with open(path, "wb") as log, tempfile.NamedTemporaryFile("r") as times_of_machines:
        environment = os.environ | {"PROCESSOR_TIMES": times_of_machines.name, "PYTHONUNBUFFERED": "1"}
        process = subprocess.Popen(
            signals + priority + command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment
        )
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        processor = usage.ru_utime + usage.ru_stime + sum(map(float, times_of_machines))
    measured = replace(part, wall=round(time.monotonic() - start), processor=round(processor))
    return Result(measured, process.returncode == 0, path.read_text(errors="replace"))


def schedule(parts: Sequence[Part], work: Callable[[Part], None]) -> None:
    """Calls `work` for each part, in the order that the head of the table `times` describes."""
    longest_first = sorted(parts, key=lambda part: part.wall, reverse=True)

    def run_lane(lane: str, width: int) -> None:
        with ThreadPoolExecutor(width) as threads:
            list(threads.map(work, [part for part in longest_first if part.lane == lane]))

    with ThreadPoolExecutor() as background:
        computing = background.submit(run_lane, "computing", 2)
        run_lane("serial", 1)
        run_lane("waiting", int(os.environ.get("TEST_LANES", 5)))
        computing.result()
    run_lane("alone", 1)
