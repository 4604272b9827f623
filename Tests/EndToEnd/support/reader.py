"""Does what a page of the manual says, as its reader would."""

import re
import textwrap
import time
from collections.abc import Callable

import bare
from machines import ROOT, LabError, Machine, wait_until

from support.page import INVITATION, Command, Copy, File, Step, steps

Finder = Callable[[str], Machine]
# The lab lacks the default release of Kubernetes, and muster takes no other from the projects' servers unasked.
LAB_INIT = "muster init --version 1.34"
CODE = re.compile(r"```\w+\n(.*?) *```|`([^`]+)`", re.DOTALL)


def type_command(command: Command, invitation: str = "", find: Finder = Machine) -> str:
    """Returns the output. `invitation` takes the place of the page's example."""
    login = bare.DESK_LOGIN if command.machine == "desk" else "cd"
    text = LAB_INIT if command.text == "muster init" else command.text
    script = f"{login}\nexec 2>&1\n" + INVITATION.sub(invitation, text)

    def attempt() -> list[str]:
        output = find(command.machine).shell('eval "$(cat)"', stdin=script)
        if line := command.missing_line(output):
            raise LabError(f"{output}This output lacks the page's line: {line}")
        return [output]

    print(f"{time.strftime('%T')} {command.machine}$ {text}", flush=True)
    (output,) = wait_until("the page's output", attempt, pause=2) if command.may_repeat else attempt()
    print(INVITATION.sub("...", output), end="", flush=True)
    return output


def text_below(page: str, heading: str) -> str:
    """Returns the text below the heading that begins so."""
    return (ROOT / f"Sources/Manual/{page}.md").read_text().partition(f"\n## {heading}")[2].partition("\n## ")[0]


def section(page: str, heading: str) -> list[Step]:
    """Returns the steps below the heading that begins so."""
    if not (found := steps(text_below(page, heading))):
        raise LabError(f"{page}.md has no steps below: {heading}")
    return found


def printed(page: str, heading: str, beginning: str) -> str:
    """Returns the first code below that heading that begins so, be it a block or within a sentence."""
    for block, span in CODE.findall(text_below(page, heading)):
        code = textwrap.dedent(block) or " ".join(span.split())
        if code.startswith(beginning):
            return code
    raise LabError(f"{page}.md has no code that begins with {beginning!r} below: {heading}")


def follow(page: str, heading: str, find: Finder = Machine) -> None:
    """Plays a section. Its files are saved on the test host, and copied as text."""
    bare.DESK_HOME.mkdir(exist_ok=True)
    for step in section(page, heading):
        if isinstance(step, File):
            (bare.DESK_HOME / step.name).write_text(step.text)
        elif isinstance(step, Copy):
            find(step.machine).shell(f"cat >/root/{step.name}", stdin=(bare.DESK_HOME / step.name).read_text())
        elif isinstance(step, Command):
            type_command(step, find=find)
        elif step.is_on:
            find(step.machine).boot()
        else:
            find(step.machine).sync()
            find(step.machine).power_off()
    print(f"holds: {page}.md: {heading}")
