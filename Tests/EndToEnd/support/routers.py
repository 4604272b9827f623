"""Traefik's routes, and the requests that their rules match."""

import ast
import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from typing import Any

from support.site_bench import Request

# The only header that a request may have is the one for canaries.
MATCHERS: dict[str, Callable[[Request, list[str]], object]] = {
    "Host": lambda request, words: words[0] in (request.host, "*." + request.host.partition(".")[2]),
    "HostRegexp": lambda request, words: re.search(words[0], request.host),
    "Path": lambda request, words: request.path == words[0],
    "PathPrefix": lambda request, words: request.path.startswith(words[0]),
    "PathRegexp": lambda request, words: re.search(words[0], request.path),
    "Header": lambda request, words: request.wants_canary and words == ["X-Canary", "always"],
}


@cache
def parse(rule: str) -> ast.expr:
    """With Python's words for its operators, a rule is an expression of Python."""
    return ast.parse(rule.replace("&&", "and").replace("||", "or").replace("!", "not "), mode="eval").body


def holds(node: ast.expr, request: Request) -> bool:
    if isinstance(node, ast.BoolOp):
        return (all if isinstance(node.op, ast.And) else any)(holds(value, request) for value in node.values)
    if isinstance(node, ast.UnaryOp):
        return not holds(node.operand, request)
    assert isinstance(node, ast.Call) and isinstance(node.func, ast.Name), ast.dump(node)
    return bool(MATCHERS[node.func.id](request, [ast.literal_eval(word) for word in node.args]))


@dataclass(frozen=True)
class Router:
    rule: str
    priority: int
    # `web` counts only if the route takes plain HTTP there.
    entry_points: frozenset[str]
    is_enabled: bool
    # The number of the site that it comes from.
    site: int | None

    def takes(self, request: Request) -> bool:
        entry_point = "websecure" if request.is_secure else "web"
        return entry_point in self.entry_points and holds(parse(self.rule), request)

    def may_match(self, host: str) -> bool:
        domain = host.partition(".")[2]
        names = [f'"{host}"', f'"*.{domain}"', domain.replace(".", r"\\.")]
        return "Host" not in self.rule or any(name in self.rule for name in names)


def read_routers(listed: list[dict[str, Any]]) -> list[Router]:
    """Takes those of Traefik's API that visitors can reach."""
    routers = []
    for router in listed:
        usable = {"websecure"} if "tls" in router else {"web"}
        if entry_points := frozenset(router["entryPoints"]) & usable:
            priority, is_enabled = router.get("priority", 0), router["status"] != "disabled"
            name = re.search(r"seed\d+-(\d+)", router["name"])
            site = int(name[1]) if name else None
            routers.append(Router(router["rule"], priority, entry_points, is_enabled, site))
    return routers
