"""The operator's terminal: it runs commands, and keeps what they print."""

import signal
import subprocess
import threading
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass

from machines import ENVIRONMENT, LabError, Machine

from support.walk.advice import command_name
from support.walk.laws import Line

# The exit code of a command that `timeout` has killed.
KILLED = 137


@dataclass(frozen=True)
class Result:
    code: int
    text: str


def start(words: list[str]) -> subprocess.Popen[str]:
    pipe = subprocess.PIPE
    return subprocess.Popen(words, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, text=True, env=ENVIRONMENT)


def wake(process: subprocess.Popen[str]) -> None:
    """A shutdown stops all processes for a moment. nsenter stops with its child, and then holds the machine up."""
    process.send_signal(signal.SIGCONT)


def ask(machine: Machine, command: str) -> Result:
    """Runs a command that changes nothing, and keeps no record of it."""
    try:
        words = [*machine.enter(), "timeout", "--signal=KILL", "20", "sh", "-c", command]
    except LabError as error:
        return Result(KILLED, str(error))
    process = start(words)
    while True:
        try:
            text, _ = process.communicate(timeout=2)
            return Result(process.returncode, text)
        except subprocess.TimeoutExpired:
            wake(process)


class Console:
    def __init__(self, show: Callable[[str], None]) -> None:
        self.show = show
        # What commands have printed in this step.
        self.said: list[Line] = []
        # How often each of muster's commands was typed.
        self.typed: Counter[str] = Counter()

    def run(self, machine: Machine, command: str, stdin: str, limit: float, meanwhile: Callable[[], object]) -> Result:
        """Kills the command after `limit` seconds. Calls `meanwhile` every two seconds."""
        self.show(f"{machine.name}$ {command}")
        self.typed[command_name(command)] += 1
        words = [*machine.enter(), "timeout", "--signal=KILL", str(limit), "sh", "-c", command]
        first = len(self.said)
        process = start(words)

        def read() -> None:
            assert process.stdin and process.stdout
            with process.stdin:
                process.stdin.write(stdin)
            for line in process.stdout:
                self.said.append(Line(time.monotonic(), line.rstrip()))
                self.show(f"  {line.rstrip()}")

        reader = threading.Thread(target=read, daemon=True)
        reader.start()
        while reader.is_alive():
            reader.join(2)
            if reader.is_alive():
                wake(process)
                meanwhile()
        code = process.wait()
        return Result(code if code >= 0 else KILLED, "\n".join(line.text for line in self.said[first:]))
