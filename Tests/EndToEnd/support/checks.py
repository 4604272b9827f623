"""How a test says what must hold."""

import re

from machines import JUDGES_SECONDS, LabError, Machine, wait_until

# The seconds for which requests may fail after a machine's death, as the README promises.
FAILOVER_LIMIT = 5
# A call of muster or kubectl, up to the end of its words.
CALL = re.compile(r"(?:(?:^|[;&|(\n]|\b(?:do|then|if|until))\s*muster|/kubectl) ([^;&|\n]*)")
READING = re.compile(
    r"(config|doctor|events|get|health|history(?! forget)|(ctr )?images list|nodes|status|volume list|what-if|why)\b"
    r"|(kubectl )?(--?[\w-]+ \S+ )*(describe|get|logs|top)\b"
    r"|.* --dry-run\b"
)


def only_reads(command: str) -> bool:
    """Whether each call of muster and kubectl in a command is known to change nothing."""
    return all(READING.match(words) for words in CALL.findall(command))


def expect(what: str, machine: Machine, command: str, *parts: str, code: int = 0) -> None:
    """A command exits with that code, and prints all the parts. One that only reads is repeated until it does."""

    def holds() -> bool:
        found, output = machine.attempt(command)
        if found != code or not all(part in output for part in parts):
            raise LabError(f"{machine.name}$ {command}\n{output}It exited with {found}. Wanted: {code}, and {parts}")
        return True

    if only_reads(command):
        wait_until(what, holds, seconds=90, pause=1)
    else:
        holds()
    print(f"holds: {what}")


def refused(what: str, machine: Machine, command: str, *parts: str) -> None:
    """A command fails at its first run, and prints all the parts."""
    code, output = machine.attempt(command)
    if code == 0 or not all(part in output for part in parts):
        raise LabError(f"{machine.name}$ {command}\n{output}It exited with {code}, and had to fail with: {parts}")
    print(f"holds: {what}\n    {(output.partition('error: ')[2] or output).splitlines()[0]}")


def require(what: str, holds: bool) -> None:
    if not holds:
        raise LabError(f"this does not hold: {what}")
    print(f"holds: {what}")


def is_in_time(what: str, seconds: float, limit: float) -> bool:
    """Prints a time. In CI, every time is good enough."""
    print(f"  {what}: {seconds:.1f} s; the limit is {limit} s{'' if JUDGES_SECONDS else ', and is not enforced'}")
    return seconds <= limit or not JUDGES_SECONDS


def require_in_time(what: str, seconds: float, limit: float) -> None:
    if not is_in_time(what, seconds, limit):
        raise LabError(f"{what}: that took {seconds:.1f} s, and the limit is {limit} s")
