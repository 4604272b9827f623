"""The application's customer, who asks for its page and has it record lines."""

import ctypes
import http.client
import itertools
import os
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from machines import JUDGES_SECONDS, LabError, Machine

from support.walk.laws import GOOD_RUN, Answer, broken_since

ADDRESS = "10.0.0.200"
INGRESS = "10.0.0.201"
GREETING = "the secret greeting"
CLONE_NEWNET = 0x40000000
# The seconds after which a request has failed, and those between two requests.
PATIENCE = 2 if JUDGES_SECONDS else 10
PAUSE = 0.2


def enter_desk() -> None:
    """Moves the calling thread into the test host's network."""
    with open(f"/proc/{Machine('desk').pid}/ns/net") as network:
        if ctypes.CDLL(None, use_errno=True).setns(network.fileno(), CLONE_NEWNET):
            raise LabError(f"the test host's network cannot be entered: {os.strerror(ctypes.get_errno())}")


def get(port: int, path: str, host: str = ADDRESS) -> str:
    connection = http.client.HTTPConnection(host, port, timeout=PATIENCE)
    try:
        connection.request("GET", path)
        return connection.getresponse().read().decode(errors="replace")
    except (OSError, http.client.HTTPException) as error:
        raise LabError(str(error) or type(error).__name__) from None
    finally:
        connection.close()


def signatures(machines: list[Machine]) -> list[list[str]]:
    """Returns, for each volume on a machine that runs, who has written to it."""
    folders = [machine.path("/var/lib/muster-volumes") for machine in machines if machine.pid]
    return [path.read_text().split() for folder in folders for path in folder.glob("pvc-*/turns")]


class Customer:
    """Asks from the test host, from its creation until `stop`."""

    def __init__(self) -> None:
        self.answers: dict[str, list[Answer]] = {"web": [], "writer": []}
        self.acknowledged: list[str] = []
        self._numbers = itertools.count(time.time_ns() // 1_000_000)
        self._stopped = threading.Event()
        self._threads = ThreadPoolExecutor(3, initializer=enter_desk)
        self._loops = [
            self._threads.submit(self._repeat, "web", self._read_page),
            self._threads.submit(self._repeat, "writer", self._add_line),
        ]

    def broken_since(self) -> float | None:
        return min(filter(None, map(broken_since, self.answers.values())), default=None)

    def complaint(self, since: float) -> str | None:
        """Says which part has not given enough good answers in a row since that moment."""
        for part, answers in self.answers.items():
            last = [answer for answer in answers[-GOOD_RUN:] if answer.time > since]
            errors = [answer.error for answer in last if answer.error]
            if errors or len(last) < GOOD_RUN:
                return f"{part} does not work: {errors[-1] if errors else 'too few answers'}"
        return None

    def stored_lines(self) -> list[str]:
        return self._threads.submit(get, 8080, "/lines").result().split()

    def complaint_about_ingress(self) -> str | None:
        try:
            page = self._threads.submit(get, 80, "/", INGRESS).result()
        except LabError as error:
            page = str(error)
        return None if page == GREETING else f"the ingress does not serve the page: {page}"

    def stop(self) -> None:
        self._stopped.set()
        for loop in self._loops:
            loop.result()
        self._threads.shutdown()

    def _read_page(self) -> None:
        if get(80, "/") != GREETING:
            raise LabError("another page")

    def _add_line(self) -> None:
        line = str(next(self._numbers))
        if get(8080, f"/cgi-bin/add?{line}") != "recorded":
            raise LabError("the line was not recorded")
        self.acknowledged.append(line)

    def _repeat(self, part: str, request: Callable[[], None]) -> None:
        while not self._stopped.wait(PAUSE):
            start = time.monotonic()
            try:
                request()
                self.answers[part].append(Answer(start))
            except LabError as error:
                self.answers[part].append(Answer(start, str(error)))
