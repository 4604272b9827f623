"""Finds the commands that muster tells an operator to type."""

import re
from collections.abc import Collection
from dataclasses import dataclass

# The commands that change neither a node nor the cluster. Every other one must be in a step of the walk.
READING = {
    *["status", "nodes", "health", "doctor", "version", "help", "get", "config", "agent-options", "what-if"],
    *["events", "show", "diff", "blame", "why", "bisect", "timeline", "ui", "provider", "replay", "verify"],
    *["export", "bundle", "examine-log", "apiserver-proxy", "token list", "user list", "policy show", "images list"],
    *["kubernetes status", "kubernetes certificates", "kubernetes flags", "volume list", "digest-folder"],
    *["datastore status", "datastore credentials", "datastore export", "history list", "incidents"],
    *["agent-options", "completion"],
}
GROUPS = {"config", "datastore", "history", "images", "kubernetes", "maintenance", "policy", "token", "user", "volume"}

# A command follows a colon or "run", and ends at punctuation or at a word of the sentence around it.
COMMAND = re.compile(
    r"(?:: |\brun )(?P<command>(?:muster|systemctl|cp|rm) .*?)"
    r"(?=$|[,(]|\.(?: |$)| (?:and|closes|goes|here|on|says|shows|there|with)\b)"
)
PLACE = re.compile(r"\b(?:on|if) (n\d+)(?::|,| comes back)")
# A worker's advice begins with the node on which to type it.
FIRST_PLACE = re.compile(r"next: on (n\d+): ")
GONE = re.compile(r"\bif (n\d+|it) is gone for good")
# Such advice has a placeholder, only looks, or is a suggestion for a cluster that is well.
NOT_TO_TYPE = re.compile(r"\b[A-Z]{3,}\b|muster (join|add-node|kubectl get)\b")
# A sentence about muster. Anything else is typed, so that advice with a command that does not exist fails.
PROSE = re.compile(r"muster (cannot|does|found|has|is|keeps|runs)\b")


@dataclass(frozen=True)
class Advice:
    machine: str
    command: str


def command_name(line: str) -> str:
    """Returns the name of muster's command in a command line, like `token revoke`; empty if it has none."""
    if not (match := re.search(r"\bmuster ([a-z-]+)(?: ([a-z][a-z-]*))?", line)):
        return ""
    return f"{match[1]} {match[2]}" if match[1] in GROUPS and match[2] else match[1]


def advice_in(text: str, machine: str, gone: Collection[str] = ()) -> list[Advice]:
    """Returns what a text that was printed on `machine` advises, if the machines in `gone` are gone for good."""
    found = []
    for line in text.splitlines():
        if "make it highly available" in line:
            continue
        is_about_the_gone = any(name in gone for name in re.findall(r"\bn\d+\b", line))
        here = first[1] if (first := FIRST_PLACE.match(line)) else machine
        for clause in line.split(";"):
            if GONE.search(clause) and not is_about_the_gone or "comes back" in clause and is_about_the_gone:
                continue
            for match in COMMAND.finditer(clause):
                command = match["command"].strip()
                if not (command_name(command) in READING or NOT_TO_TYPE.search(command) or PROSE.match(command)):
                    places = PLACE.findall(clause[: match.start("command")])
                    found.append(Advice(places[-1] if places else here, command))
    return found
