"""Runs parts, each in a process of its own."""

import enum
import math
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
# How Swift Testing and pytest report a test that did not run.
SKIP = re.compile(r"(?<=^➜ ).* (?:skipped|was cancell?ed).*|^SKIPPED \[\d+\] .*", re.MULTILINE)
# The seconds in which a stopped part may clean up.
GRACE = 60


class Verdict(enum.Enum):
    PASSED = "passed"
    FAILED = "FAILED"
    # The run was interrupted.
    STOPPED = "stopped"


@dataclass(frozen=True)
class Result:
    # With the times of this run.
    part: Part
    verdict: Verdict
    output: str
    # Set if this is a second try.
    first_failure: str | None = None

    @property
    def row(self) -> str:
        row = f"{self.part.wall:5} s {self.part.processor:5} s  {self.verdict.value}  {self.part.name}"
        if self.first_failure is not None:
            row += " (second try)"
        return row + (" (see Left out)" if self.skips else "")

    @property
    def skips(self) -> list[str]:
        return [f"{self.part.name}: {line}" for line in SKIP.findall(self.output)]

    @property
    def is_complete(self) -> bool:
        return self.verdict is Verdict.PASSED and not self.skips

    @property
    def failure(self) -> str:
        """The first failed checks. A crash or a script leaves no such line, so then it is the end."""
        checks = re.findall(r"^✘.*(?:\n.*){0,4}", self.output, re.MULTILINE)[:10]
        lines = "\n".join(checks).splitlines() or self.output.splitlines()[-20:]
        return "\n".join(line[:1000] for line in lines)


def has_ended(pid: int) -> bool:
    """Leaves the child to be reaped, so that its id is not given out again."""
    return os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None


def stop(session: int) -> None:
    """Ends a part with all that it has started. Swift gives each child a process group of its own."""

    def send(signal: str) -> bool:
        command = ["pkill", "--signal", signal, "--session", str(session), "--runstates", "D,R,S,T"]
        return subprocess.run(command).returncode == 0

    end = time.monotonic() + GRACE
    send("TERM")
    while send("CONT") and time.monotonic() < end:
        time.sleep(0.2)
    send("KILL")


def run(part: Part, command: list[str], limit: float, must_stop: Callable[[], bool]) -> Result:
    """Runs a part until it ends, has taken `limit` seconds, or must stop."""
    LOGS.mkdir(parents=True, exist_ok=True)
    path = LOGS / f"{part.name.replace('/', '.')}.log"
    # A shell makes background jobs ignore Ctrl-C, and the tests would inherit that.
    signals = ["env", "--default-signal=INT,QUIT"]
    start = time.monotonic()
    with open(path, "wb", buffering=0) as log, tempfile.NamedTemporaryFile("r") as times_of_machines:
        environment = os.environ | {"PROCESSOR_TIMES": times_of_machines.name, "PYTHONUNBUFFERED": "1"}
        process = subprocess.Popen(
            signals + command,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            env=environment,
            start_new_session=True,
        )
        verdict = None
        while not verdict and not has_ended(process.pid):
            if time.monotonic() > start + limit:
                verdict = Verdict.FAILED
                end = "\n".join(path.read_text(errors="replace").splitlines()[-4:])
                log.write(f"\n✘ {part.name} did not end in {limit} s. Its output, in {path}, ends:\n{end}\n".encode())
            elif must_stop():
                verdict = Verdict.STOPPED
            time.sleep(0.1)
        if verdict:
            stop(process.pid)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        processor = usage.ru_utime + usage.ru_stime + sum(map(float, times_of_machines))
    measured = replace(part, wall=math.ceil(time.monotonic() - start), processor=round(processor))
    verdict = verdict or (Verdict.FAILED if process.returncode else Verdict.PASSED)
    return Result(measured, verdict, path.read_text(errors="replace"))


def schedule(parts: Sequence[Part], work: Callable[[Part], None]) -> None:
    """Calls `work` for each part, in the lanes that the head of the table `times` describes."""

    def run_lane(lane: str, width: int) -> None:
        with ThreadPoolExecutor(width) as threads:
            list(threads.map(work, [part for part in parts if part.lane == lane]))

    with ThreadPoolExecutor() as background:
        beside = background.submit(run_lane, "beside", 1)
        run_lane("waiting", int(os.environ.get("TEST_LANES", 3)))
        beside.result()
    run_lane("alone", 1)
