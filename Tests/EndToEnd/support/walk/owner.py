"""The cluster's owner, who knows which machines the walk keeps away, tries to write, and watches a phone."""

import json
import threading
import time
from collections import Counter
from collections.abc import Callable, Collection
from concurrent.futures import ThreadPoolExecutor

from machines import JUDGES_SECONDS, PATIENCE, Machine, wait_until

from support.receiver import Receiver
from support.walk import laws
from support.walk.console import ask
from support.walk.laws import Harm, Violation

# The seconds for which the owner suffers before the law applies.
LIMIT = laws.SUFFERING_LIMIT if JUDGES_SECONDS else PATIENCE
WRITE = "muster kubectl annotate --overwrite namespace kube-public owner={} --request-timeout 5s"
WRITE_PAUSE = 5
# A trouble that has flapped must stay away for 14 minutes.
ALL_CLEAR_LIMIT = 900


class Owner:
    """Writes while a machine is away, from its creation until `stop`."""

    def __init__(self, servers: Callable[[], list[Machine]]) -> None:
        self.phone = Receiver()
        # How often each part of the law was tested.
        self.tests: Counter[str] = Counter()
        self._servers = servers
        # The machines that are away, and since when.
        self._away: dict[Machine, float] = {}
        # The first of the writes that have failed in a row.
        self._failing_since: float | None = None
        # What has lasted long enough in this step, and whether its alarm was due meanwhile.
        self._suffered: dict[Harm, bool] = {}
        self._stopped = threading.Event()
        self._thread = ThreadPoolExecutor(1)
        self._loop = self._thread.submit(self._write_regularly)

    def lose(self, machine: Machine) -> None:
        self._away = {**self._away, machine: time.monotonic()}

    def look(self, away: Collection[Machine], members: list[Machine], voters: list[Machine]) -> None:
        """Checks the present. A machine that is not in `away` is back."""
        self._away = {machine: since for machine, since in self._away.items() if machine in away}
        harms = [Harm(since, machine.name) for machine, since in self._away.items()]
        if harms and (failing_since := self._failing_since) is not None:
            harms.append(Harm(failing_since))
        lasting = [harm for harm in harms if time.monotonic() >= harm.since + LIMIT]
        if not lasting:
            return
        healthy = [each.name for each in members if each not in away and ask(each, "muster health").code == 0]
        has_sender = any(each not in away for each in voters)
        has_writes = all(harm.machine for harm in harms)
        for harm in lasting:
            self._suffered[harm] = has_sender
            complaints = [
                f"health passes on {healthy[0]}" if healthy else None,
                laws.missing_alarm(self.phone.messages, harm.machine if has_writes else "") if has_sender else None,
                laws.late_ping(self.phone.pings, harm, LIMIT),
            ]
            if any(complaints):
                raise Violation(f"after {LIMIT} s without {harm}, {'; '.join(filter(None, complaints))}")

    def judge(self, server: Machine) -> None:
        """Checks what must follow a long fault, once the cluster is healthy."""
        suffered, self._suffered = self._suffered, {}
        if not suffered:
            return
        mended, messages = time.monotonic(), self.phone.messages
        since = max(harm.since for harm in suffered)
        wait_until("an all-clear", lambda: laws.is_cleared(messages, since), seconds=ALL_CLEAR_LIMIT, pause=2)
        wait_until("a ping", lambda: self.phone.pings and self.phone.pings[-1] > mended, pause=2)
        for harm, had_sender in suffered.items():
            for seconds in (LIMIT * 3 // 4, LIMIT):
                moment = int(time.time() - time.monotonic() + harm.since + seconds)
                # The moment that it took is on standard error.
                status = server.shell(f"muster status --at @{moment} --format json 2>/dev/null")
                if laws.calls_well(json.loads(status), harm):
                    raise Violation(f"status --at calls the time well, after {seconds} s without {harm}:\n{status}")
            self.tests["a machine was away" if harm.machine else "no write succeeded"] += 1
            self.tests["an alarm was due" if had_sender else "a message was due afterwards"] += 1
        self.tests["an all-clear was due"] += 1

    def stop(self) -> None:
        self._stopped.set()
        self.phone.stop()
        self._loop.result()
        self._thread.shutdown()

    def _write_regularly(self) -> None:
        while not self._stopped.wait(WRITE_PAUSE):
            start, away = time.monotonic(), self._away
            write = WRITE.format(int(start))
            if not away or any(ask(each, write).code == 0 for each in self._servers() if each not in away):
                self._failing_since = None
            elif self._failing_since is None:
                self._failing_since = start
