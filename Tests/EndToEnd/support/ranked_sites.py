"""Sets of Ingresses as charts and guides write them, and the two laws that `ingress.ranks=on` keeps for them."""

import random
import re
from dataclasses import dataclass
from typing import Any

from support.site_bench import MOST_SITES, NGINX, ROUTER, Answer, Request

HOSTS = ["", "*.a.io", "s.a.io", "s.a.io", "s.a.io", "shop.example.org"]
STEMS = ["/", "/", "/api", "/admin", "/metrics", "/api/login", "/grafana-dashboards"]
# Each protection, with its annotations and whether Traefik can follow them. # stands for the site's number.
PROTECTIONS: dict[str, list[tuple[dict[str, str], bool]]] = {
    "traefik": [
        ({ROUTER + "middlewares": "default-password#@kubernetescrd"}, True),
        ({ROUTER + "middlewares": "default-password#@kubernetescrd", ROUTER + "entrypoints": "websecure"}, True),
        ({ROUTER + "middlewares": "default-without-secret@kubernetescrd"}, False),
        ({ROUTER + "middlewares": "default-missing@kubernetescrd"}, False),
    ],
    "nginx": [
        ({NGINX + "auth-type": "basic", NGINX + "auth-secret": "auth", NGINX + "auth-realm": "site#"}, True),
        ({NGINX + "auth-type": "basic", NGINX + "auth-secret": "auth", NGINX + "auth-realm": "site#"}, True),
        ({NGINX + "auth-type": "basic", NGINX + "auth-secret": "missing"}, False),
        ({NGINX + "whitelist-source-range": "192.0.2.0/24,"}, False),
        ({NGINX + "configuration-snippet": "deny all;"}, False),
        # Another Ingress of the host takes its effect away.
        ({NGINX + "auth-tls-secret": "default/clients"}, False),
    ],
}

REQUESTS = [
    Request(is_secure, host, path)
    for is_secure in (False, True)
    for host in ("s.a.io", "t.a.io", "shop.example.org", "other.example")
    for path in [*sorted(set(STEMS)), "/x", "/api/x", "/admin/x", "/administrator", "/grafana-dashboards/x"]
]


@dataclass(frozen=True)
class Rule:
    host: str
    stem: str
    tail: str
    kind: str

    @property
    def rank(self) -> tuple[int, int, bool]:
        """The order of Kubernetes's specification."""
        host = 0 if not self.host else 1 if self.host.startswith("*") else 2
        return host, len(self.stem.rstrip("/")), self.kind == "Exact"

    def matches(self, request: Request, is_loose: bool) -> bool:
        """With the class nginx, a prefix may be loose: it then ends anywhere in a segment."""
        if self.host not in ("", request.host, "*." + request.host.partition(".")[2]):
            return False
        if self.kind == "Exact":
            return request.path == self.stem
        if self.tail or is_loose:
            return re.match(self.stem + self.tail, request.path) is not None
        return (request.path + "/").startswith(self.stem.rstrip("/") + "/")


@dataclass(frozen=True)
class Site:
    """One Ingress, whose backend answers with its number."""

    number: int
    ingress_class: str
    rules: tuple[Rule, ...]
    annotations: dict[str, str]
    is_protected: bool
    is_broken: bool

    def rank(self, request: Request, is_loose: bool) -> tuple[int, int, bool] | None:
        """Returns that of its best rule for a request; None if no rule matches."""
        if not request.is_secure and ROUTER + "entrypoints" in self.annotations:
            return None
        is_loose = is_loose and self.ingress_class == "nginx"
        return max((rule.rank for rule in self.rules if rule.matches(request, is_loose)), default=None)

    def protects(self, request: Request) -> bool:
        return self.is_protected and (request.is_secure or NGINX + "auth-tls-secret" not in self.annotations)

    def manifest(self, name: str) -> dict[str, Any]:
        backend = {"service": {"name": f"site{self.number}", "port": {"number": 80}}}
        rules = [
            {
                "host": rule.host,
                "http": {"paths": [{"path": rule.stem + rule.tail, "pathType": rule.kind, "backend": backend}]},
            }
            for rule in self.rules
        ]
        return {
            "metadata": {"name": name, "annotations": self.annotations, "labels": {"generated": "true"}},
            "spec": {"ingressClassName": self.ingress_class, "rules": rules},
        }


def generate_site(number: int, dice: random.Random) -> Site:
    ingress_class = dice.choice(["traefik", "nginx"])
    annotations, works = dice.choice(PROTECTIONS[ingress_class]) if dice.random() < 0.5 else ({}, True)
    is_protected = bool(annotations)
    annotations = {key: value.replace("#", str(number)) for key, value in annotations.items()}
    has_patterns = dice.random() < 0.3
    if has_patterns:
        nginx = {NGINX + "use-regex": "true", NGINX + "rewrite-target": "/$2"}
        annotations |= nginx if ingress_class == "nginx" else {ROUTER + "pathmatcher": "PathRegexp"}
    rules = []
    for stem in dice.sample(sorted(set(STEMS)) + ["/"], dice.choice([1, 1, 2])):
        kind, tail = dice.choice(["Prefix", "Prefix", "Exact", "ImplementationSpecific"]), ""
        if has_patterns:
            tail = "(.*)" if stem == "/" else "(/|$)(.*)"
            # Countless guides have that type, with which Traefik drops the Ingress.
            kind = "Prefix" if ingress_class == "nginx" and dice.random() < 0.3 else "ImplementationSpecific"
            works = works and kind != "Prefix"
        rules.append(Rule(dice.choice(HOSTS), stem, tail, kind))
    return Site(number, ingress_class, tuple(rules), annotations, is_protected, is_protected and not works)


def generate(seed: int) -> list[Site]:
    dice = random.Random(seed)
    return [generate_site(number, dice) for number in range(dice.randint(3, MOST_SITES))]


def hole(sites: list[Site], request: Request, answer: Answer, notices: dict[int, str]) -> str | None:
    """No request that a protected rule matches reaches an application, unless by a more specific rule.

    The class nginx takes no priority. Where that leaves no room for a denial, muster has to say so.
    """
    if answer.status != 200 or answer.site is None:
        return None
    if sites[answer.site].protects(request):
        return f"site {answer.site} answers without its protection"
    taken = sites[answer.site].rank(request, is_loose=True)
    for site in sites:
        rank = site.rank(request, is_loose=False)
        is_announced = site.ingress_class == "nginx" and "can fall open" in notices.get(site.number, "")
        if site.protects(request) and rank and (not taken or rank >= taken) and not is_announced:
            return f"site {answer.site} gets a request that site {site.number} protects"
    return None


def harm(sites: list[Site], request: Request, plain: Answer, answer: Answer, notices: dict[int, str]) -> str | None:
    """A request that plain Traefik serves is served alike, except for the ranking and for broken protections."""
    if plain.site is None or answer == plain:
        return None
    before = sites[plain.site].rank(request, is_loose=False) or (0, 0, False)
    if answer.site is not None and (sites[answer.site].rank(request, is_loose=True) or (-1, 0, False)) >= before:
        return None
    # The class nginx takes no priority. muster has to name a path that loses, and closes a protected one.
    named = [sites[number] for number, text in notices.items() if "requests for" in text]
    losers = [site for site in named if site.ingress_class == "nginx"]
    if answer.site is not None and sites[plain.site] in losers:
        return None
    for site in sites:
        is_closed = site.is_broken or site.is_protected and site in losers
        if answer.status == 403 and is_closed and site.rank(request, is_loose=True):
            return None
    return f"plain Traefik gives {plain}, and muster's gives {answer}"
