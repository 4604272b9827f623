"""Finds the commands that a program has, and the routes that the sources declare."""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from machines import ROOT, LabError, run

ROUTE = re.compile(r'static let (\w+) = (?:Get|Route)<[^(]+\(\s*\.([A-Z]+),\s*"([^"]+)",\s*\.(\w+)')


@dataclass(frozen=True)
class Route:
    method: str
    path: str
    access: str


def commands_of(program: Path) -> set[str]:
    """Returns names like `token list`, also those that the help hides."""

    def leaves(command: dict[str, Any]) -> Iterator[str]:
        for child in command.get("subcommands", []):
            name = child["commandName"]
            yield from [f"{name} {leaf}" for leaf in leaves(child)] or [name]

    return set(leaves(json.loads(run(program, "--experimental-dump-help"))["command"]))


def routes_in(source: str) -> dict[str, Route]:
    """Returns the routes of one file by their names in Swift."""
    routes: dict[str, Route] = {}
    for body in re.findall(r"^(?:\w+ )?(?:enum|extension) API \{\n(.*?)^\}", source, re.M | re.S):
        found = {name: Route(*parts) for name, *parts in ROUTE.findall(body)}
        if unread := set(re.findall(r"static (?:let|var|func) (\w+)", body)) - found.keys():
            raise LabError(f"{Path(__file__).name} cannot read these routes: {', '.join(sorted(unread))}")
        routes |= found
    return routes


def declared_routes() -> dict[str, Route]:
    routes: dict[str, Route] = {}
    for file in (ROOT / "Sources").rglob("*.swift"):
        routes |= routes_in(file.read_text(encoding="utf-8"))
    return routes
