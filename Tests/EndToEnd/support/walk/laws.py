"""What must hold after each step. Each law returns a sentence if it is broken. Times are monotonic seconds."""

import itertools
import re
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

# The seconds in which `health` must notice that the application does not work.
NOTICE_LIMIT = 30
# The requests that may fail in an orderly step, as when an address moves.
TOLERATED_FAILURES = 3
# A part works once this many requests in a row have succeeded.
GOOD_RUN = 10
# A line that announces a gap while pods wait for their next probe, and the seconds that it allows.
GAP_WARNING = "unready until their next probe"
GAP_LIMIT = 60
# The seconds for which requests to two replicas may fail: after a power cut, and after a write to a firewall.
POWER_CUT_LIMIT = 15
RELOAD_LIMIT = 60
# The seconds of a fault after which the owner must know of it.
SUFFERING_LIMIT = 120


class Violation(Exception):
    """A law is broken. It is no LabError, so no wait takes it for a failed attempt."""


@dataclass(frozen=True)
class Answer:
    """The outcome of a customer's request."""

    time: float
    # Empty if it succeeded.
    error: str = ""


@dataclass(frozen=True)
class Line:
    """A line that a command printed."""

    time: float
    text: str


@dataclass(frozen=True)
class Report:
    """What `muster health` said."""

    time: float
    # The conditions that fail; empty if it passed.
    failures: str


@dataclass(frozen=True)
class Message:
    """What the owner's phone shows."""

    time: float
    state: str
    title: str
    text: str = ""

    @property
    def is_all_clear(self) -> bool:
        return "all trouble is over" in self.title


@dataclass(frozen=True)
class Harm:
    """What the owner suffers from."""

    since: float
    # The machine that is away; empty if no write succeeds.
    machine: str = ""

    def __str__(self) -> str:
        return self.machine or "a write"


def broken_since(answers: Sequence[Answer]) -> float | None:
    """Returns the first failure after the last run of good answers; None if there is none."""
    since, run = None, 0
    for answer in reversed(answers):
        if answer.error:
            since, run = answer.time, 0
        elif (run := run + 1) == GOOD_RUN:
            break
    return since


def lost_lines(acknowledged: Iterable[str], stored: Iterable[str]) -> str | None:
    lost = sorted(set(acknowledged) - set(stored))
    return f"{len(lost)} acknowledged lines are lost, among them {lost[0]}" if lost else None


def two_writers(signatures: Iterable[str]) -> str | None:
    """Writers that take turns leave one run of signatures each."""
    runs = Counter(writer for writer, _ in itertools.groupby(signatures))
    return "the volume had two writers at once" if any(count > 1 for count in runs.values()) else None


def silent_interruption(
    part: str, answers: Sequence[Answer], said: Sequence[Line], warning: str, gap: int = GAP_LIMIT
) -> str | None:
    """`warning` is the pattern of a line that announces an interruption of the part."""
    failed = [answer for answer in answers if answer.error]
    if len(failed) <= TOLERATED_FAILURES:
        return None
    began = failed[TOLERATED_FAILURES].time
    seconds = failed[-1].time - failed[0].time
    if seconds <= gap:
        warning += f"|{GAP_WARNING}"
    if any(line.time <= began and re.search(warning, line.text) for line in said):
        return None
    what = f"{len(failed)} requests to {part} failed in {seconds:.0f} s ({failed[-1].error})"
    return f"{what}, and no command said so first"


def unexcused_failures(part: str, answers: Sequence[Answer], excuses: Sequence[tuple[float, float]]) -> str | None:
    """`excuses` are the periods in which requests may fail."""
    failed = [each for each in answers if each.error and not any(start <= each.time <= end for start, end in excuses)]
    if not failed:
        return None
    seconds = failed[-1].time - failed[0].time
    return f"{len(failed)} requests to {part} failed in {seconds:.0f} s ({failed[-1].error}), despite its two replicas"


def unnoticed_outage(
    since: float | None, reports: Sequence[Report], cause: str, limit: int = NOTICE_LIMIT
) -> str | None:
    """`since` is when the application stopped working, and `cause` a pattern that `health` must print."""
    if since is None:
        return None
    during = [report for report in reports if report.time >= since]
    if not during or during[-1].time - during[0].time < limit:
        return None
    if not any(report.failures for report in during if report.time >= during[-1].time - limit):
        return f"health passed for {limit} s in which the application did not work"
    if not any(re.search(cause, report.failures) for report in during):
        return f"the application did not work for {limit} s, and health did not name {cause}"
    return None


def missing_alarm(messages: Sequence[Message], machine: str = "") -> str | None:
    """An alarm since the last all-clear must name the machine, if one is given."""
    recent = itertools.takewhile(lambda message: not message.is_all_clear, reversed(messages))
    alarms = [message for message in recent if message.state != "ended"]
    if any(machine in alarm.title + alarm.text for alarm in alarms):
        return None
    return f"no alarm tells of that; the last messages are {[message.title for message in messages[-3:]]}"


def late_ping(pings: Sequence[float], harm: Harm, limit: int = SUFFERING_LIMIT) -> str | None:
    """Pings go on without a machine, but not without writes."""
    return "the pings go on" if not harm.machine and any(ping > harm.since + limit for ping in pings) else None


def is_cleared(messages: Sequence[Message], since: float) -> bool:
    """Whether the last message is an all-clear that came after that moment."""
    return bool(messages) and messages[-1].is_all_clear and messages[-1].time > since


def calls_well(status: dict[str, Any], harm: Harm) -> bool:
    """`status` is the JSON of `muster status --at`, in which an unknown moment has no quorum."""
    return status["quorumHeld"] and not any(harm.machine in trouble["node"] for trouble in status["troubles"])
