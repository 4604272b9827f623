"""A bad night: each fault is an alarm, an all-clear, and one row of `muster incidents`."""

import contextlib
import json
import re
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from datetime import datetime
from typing import Any

import pytest
from bucket import offer_restic
from cluster import FULL, Cluster
from machines import Machine, wait_until
from support import ntfy
from support.checks import refused, require, require_in_time
from support.rollouts import reboot_all, state

# The seconds from the moment at which `status` shows a fault to its message.
MESSAGE_LIMIT = 60
# The seconds by which a row's times may differ from what happened.
TIME_LIMIT = 10
TARGET = "/mnt/target"


def say(words: str, at: float | None = None) -> None:
    """Prints what happens, with its time."""
    print(f"{time.strftime('%TZ', time.gmtime(at))} {words}")


def note(words: str) -> float:
    """Prints what happens now, and returns the time."""
    say(words)
    return time.time()


@dataclass
class Fault:
    """What happened, and what the owner has learned of it."""

    what: str
    # A pattern for the cause in the row.
    cause: str
    caused: float
    shown: float
    mended: float
    whole: float
    rows: list[dict[str, Any]]
    messages: list[dict[str, Any]]

    def judge(self) -> None:
        print(self.what)
        causes = [row["cause"] for row in self.rows]
        require(f"it is one row, with {self.cause!r}", len(causes) == 1 and bool(re.search(self.cause, causes[0])))
        row, (alarm, *later, end) = self.rows[0], self.messages
        require("at most two more alarms tell what follows from it", len(later) <= 2)
        require("only the last message is an all-clear", not any("is over" in each["title"] for each in later))
        require_in_time("from status to the message", alarm["time"] - self.shown, MESSAGE_LIMIT)
        require("the first says what to type", "To fix it: " in alarm["message"])
        require("the last names the row", f"muster incidents {row['id']}" in end["message"])
        began, ended = (datetime.fromisoformat(row[key]).timestamp() for key in ("began", "ended"))
        require_in_time("between the fault and the row's beginning", abs(began - self.caused), TIME_LIMIT)
        require("the row ends with the repair", self.mended - TIME_LIMIT <= ended <= self.whole + TIME_LIMIT)


class Night:
    """Plays faults one after another, and notes what the owner learns."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        # No fault touches this machine.
        self.witness = cluster.servers[1]
        self.faults: list[Fault] = []

    def rows(self, options: str = "") -> list[dict[str, Any]]:
        rows: list[dict[str, Any]] = json.loads(self.witness.shell(f"muster incidents -o json {options}"))["incidents"]
        return rows

    def play(self, what: str, fault: AbstractContextManager[None], shows: str, cause: str) -> None:
        """`shows` is a pattern for the output of `status` during the fault."""
        earlier_messages, earlier_rows = len(ntfy.messages()), len(self.rows())
        with fault:
            caused = note(what)
            wait_until("the fault in status", lambda: re.search(shows, self.status()), pause=1)
            shown = note("status shows it")
            wait_until("a message", lambda: ntfy.messages()[earlier_messages:], pause=2)
            mended = note("the message has come, and the repair begins")
        self.cluster.wait_until_whole(self.witness)
        whole = note("the cluster is whole")
        wait_until("the message of the end", lambda: "is over" in ntfy.messages()[-1]["title"], pause=2)
        rows, messages = self.rows()[earlier_rows:], ntfy.messages()[earlier_messages:]
        self.faults.append(Fault(what, cause, caused, shown, mended, whole, rows, messages))

    def status(self) -> str:
        return self.witness.attempt("muster status")[1]

    def report(self) -> None:
        """Prints what the owner finds in the morning, and leaves the log in the lab's shared folder."""
        for message in ntfy.messages():
            say(f"{message['title']}\n{message['message']}\n", at=message["time"])
        print(self.witness.attempt("muster incidents --all; muster export /shared/night.muster")[1])


@contextlib.contextmanager
def power_cut(*machines: Machine) -> Iterator[None]:
    for machine in machines:
        machine.power_off()
    yield
    for machine in machines:
        machine.boot()


@contextlib.contextmanager
def full_target(leader: Machine) -> Iterator[None]:
    leader.attempt(f"cat /dev/zero >{TARGET}/filler")
    refused("the backup fails", leader, "muster backup")
    yield
    leader.shell(f"rm {TARGET}/filler; muster backup")


@pytest.mark.shape(FULL)
def test_night(cluster: Cluster, install: Callable[..., str]) -> None:
    """A full backup target, a worker's power cut, a hanging disk, a lost quorum, and a planned reboot."""
    install("install", "--ntfy")
    n1, n2, n3 = cluster.servers
    night = Night(cluster)
    with ntfy.running():
        leader = Machine(state(cluster)[0])
        offer_restic()
        leader.shell(f"mkdir -p {TARGET}; mount -t tmpfs -o size=200m target {TARGET}")
        cluster.type(leader, f"muster set backup.to={TARGET}")
        cluster.type(n1, f"muster set notify.to={ntfy.TOPIC}")
        require("ntfy shows the test", [each["title"] for each in ntfy.messages()] == ["muster: a test message"])

        try:
            night.play("a backup fails, since its target is full", full_target(leader), "backup of", "no space")
            # Only this machine has the target, and it would not outlast the power cut.
            leader.shell(f"muster unset backup.to; umount --lazy {TARGET}")
            night.play("the worker n4 loses its power", power_cut(cluster.worker), "n4 .*(not ready|down)", "n4 did")
            # The row has the words of n3's datastore, if its report has lasted long enough for the log.
            night.play("the disk of n3 hangs", n3.hanging_disk(), "high-availability: no", "disk of n3|n3 has a disk")
            night.play("n1 and n3 lose their power", power_cut(n1, n3), "no contact to a leader", "n1")

            say("muster reboot --all")
            messages, rows = ntfy.messages(), night.rows()
            reboot_all(cluster, lambda machine: say(f"{machine.name} is off"))
            cluster.wait_until_whole(n2)
            say("the cluster is whole")
            wait_until("the end of all rows", lambda: all(row["ended"] for row in night.rows("--all")), pause=2)
        finally:
            night.report()

        for fault in night.faults:
            fault.judge()
        require("the lost quorum names both servers", rows[-1]["nodes"] == ["n1", "n3"])
        require("its impact is the worst one", rows[-1]["impact"].startswith("no writes"))
        require("the reboot gives no row", night.rows() == rows)
        require("and no message", ntfy.messages() == messages)
