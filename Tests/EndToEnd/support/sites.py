"""Sets of sites as charts, guides and cert-manager write them, and the law that a new cluster keeps for them."""

import json
import random
from dataclasses import dataclass, field, replace
from typing import Any

from support.routers import Router
from support.site_bench import MOST_SITES, NGINX, ROUTER, Answer, Request

# muster has a certificate for the wildcard of this domain.
CERTIFIED = "example.org"
CHALLENGE = "/.well-known/acme-challenge/LoqXcYV8q5ONbJQx"
STEMS = ["/", "/", "/a", "/api", "/admin", "/api/login", "/grafana-dashboards"]
PATHS = [*sorted(set(STEMS)), "/x", "/api/x", "/admin/x", "/administrator", CHALLENGE]
PASSWORD = {ROUTER + "middlewares": "default-password#@kubernetescrd"}
# Each protection of the standard provider, and whether Traefik drops its route. # stands for the site's number.
PROTECTIONS = [
    (PASSWORD, False),
    (PASSWORD, False),
    ({ROUTER + "middlewares": "default-without-secret@kubernetescrd"}, True),
    ({ROUTER + "middlewares": "default-missing@kubernetescrd"}, True),
    (PASSWORD | {ROUTER + "entrypoints": "https"}, True),
    (PASSWORD | {ROUTER + "priority": "high"}, True),
]
ROUTER_OPTIONS = [
    {ROUTER + "entrypoints": "web"},
    {ROUTER + "entrypoints": "websecure"},
    {ROUTER + "tls": "true"},
    {ROUTER + "priority": "5"},
    {ROUTER + "priority": "100"},
    {"muster/redirect": "false"},
]
NGINX_OPTIONS = [
    {NGINX + "auth-type": "basic", NGINX + "auth-secret": "auth", NGINX + "auth-realm": "site#"},
    {NGINX + "auth-type": "basic", NGINX + "auth-secret": "missing"},
    {NGINX + "whitelist-source-range": "192.0.2.0/24,"},
    {NGINX + "configuration-snippet": "deny all;"},
    {NGINX + "use-regex": "true"},
]
DENIED = Answer(403)
REDIRECTED = Answer(301)


@dataclass(frozen=True)
class Rule:
    host: str
    path: str
    kind: str = "Prefix"


@dataclass(frozen=True)
class Site:
    """One object, whose backend answers with its number. `kind` is IngressRoute, HTTPRoute or an Ingress's class."""

    name: str
    number: int
    kind: str
    rules: tuple[Rule, ...]
    annotations: dict[str, str] = field(default_factory=dict)
    # For an IngressRoute or an HTTPRoute.
    entry_points: tuple[str, ...] = ("web", "websecure")
    middleware: str | None = None
    has_service: bool = True
    # Whether it is a protected Ingress of the standard provider that Traefik drops.
    needs_denial: bool = False

    def manifest(self) -> dict[str, Any]:
        service = f"site{self.number}" if self.has_service else "gone"
        metadata = {"name": self.name, "annotations": self.annotations, "labels": {"generated": "true"}}
        if self.kind == "IngressRoute":
            head = {"apiVersion": "traefik.io/v1alpha1", "kind": self.kind}
            return head | {"metadata": metadata, "spec": self.ingress_route(service)}
        if self.kind == "HTTPRoute":
            head = {"apiVersion": "gateway.networking.k8s.io/v1", "kind": self.kind}
            return head | {"metadata": metadata, "spec": self.http_route(service)}
        backend = {"service": {"name": service, "port": {"number": 80}}}
        rules = [
            {"host": rule.host, "http": {"paths": [{"path": rule.path, "pathType": rule.kind, "backend": backend}]}}
            for rule in self.rules
        ]
        return {"kind": "Ingress", "metadata": metadata, "spec": {"ingressClassName": self.kind, "rules": rules}}

    def ingress_route(self, service: str) -> dict[str, Any]:
        middlewares = [{"name": self.middleware}] if self.middleware else []
        target = {"kind": "Rule", "middlewares": middlewares, "services": [{"name": service, "port": 80}]}
        routes = [target | {"match": self.rule_text(rule)} for rule in self.rules]
        return {"entryPoints": self.entry_points, "routes": routes}

    def http_route(self, service: str) -> dict[str, Any]:
        """It has all the fields that the published definitions would fill in."""
        gateway = {"group": "gateway.networking.k8s.io", "kind": "Gateway", "name": "gate"}
        backend = {"group": "", "kind": "Service", "name": service, "port": 80, "weight": 1}
        paths = [{"type": "Exact" if rule.kind == "Exact" else "PathPrefix", "value": rule.path} for rule in self.rules]
        return {
            "parentRefs": [gateway | {"sectionName": name} for name in self.entry_points],
            "hostnames": [self.rules[0].host] if self.rules[0].host else [],
            "rules": [{"matches": [{"path": path} for path in paths], "backendRefs": [backend]}],
        }

    def rule_text(self, rule: Rule) -> str:
        matcher = "Path" if rule.kind == "Exact" else self.annotations.get(ROUTER + "pathmatcher", "PathPrefix")
        return (f"Host({json.dumps(rule.host)}) && " if rule.host else "") + f"{matcher}({json.dumps(rule.path)})"

    def lost_routers(self) -> list[Router]:
        """Returns the routes that Traefik would have for a dropped Ingress, if its owner had made no mistake."""
        named = self.annotations.get(ROUTER + "entrypoints")
        entry_points = {named} if named in ("web", "websecure") else {"web", "websecure"}
        if ROUTER + "tls" in self.annotations:
            entry_points.discard("web")
        chosen = self.annotations.get(ROUTER + "priority", "")
        return [
            Router(text, int(chosen) if chosen.isdigit() else len(text), frozenset(entry_points))
            for text in map(self.rule_text, self.rules)
        ]


def hosts_of(seed: int) -> list[str]:
    """No other seed has them, so many seeds can be tried at once."""
    return [f"shop{seed}.{CERTIFIED}", f"s.a{seed}.io", f"t.a{seed}.io", f"www.b{seed}.io"]


def generate_rules(seed: int, dice: random.Random) -> tuple[Rule, ...]:
    shop, short, _, _ = hosts_of(seed)
    # A rule without a host also concerns the seeds that are tried beside its own.
    hosts = [shop, shop, shop, short, short, f"*.a{seed}.io"] + ["", "", ""] * (seed % 10 == 1)
    kinds = ["Prefix", "Prefix", "Exact", "ImplementationSpecific"]
    stems = sorted(set(dice.sample(STEMS, dice.choice([1, 1, 2]))))
    return tuple(Rule(dice.choice(hosts), stem, dice.choice(kinds)) for stem in stems)


def vary_standard(site: Site, dice: random.Random) -> Site:
    protection, is_dropped = dice.choice(PROTECTIONS) if dice.random() < 0.6 else ({}, False)
    annotations = (dice.choice(ROUTER_OPTIONS) if dice.random() < 0.4 else {}) | protection
    rules = site.rules
    if dice.random() < 0.2:
        annotations[ROUTER + "pathmatcher"] = "PathRegexp"
        rules = tuple(Rule(rule.host, rule.path + r"(/\w*)?$", "ImplementationSpecific") for rule in rules)
    has_service = dice.random() < 0.9
    needs_denial = bool(protection) and (is_dropped or not has_service)
    return replace(site, rules=rules, annotations=annotations, has_service=has_service, needs_denial=needs_denial)


def generate_site(seed: int, number: int, earlier: list[Site], dice: random.Random) -> Site:
    kinds = ["traefik", "traefik", "traefik", "public", "nginx", "nginx", "IngressRoute", "HTTPRoute", "solver"]
    site = Site(f"seed{seed}-{number}", number, dice.choice(kinds), generate_rules(seed, dice))
    if earlier and earlier[-1].kind == "nginx" and dice.random() < 0.4:
        canary = {NGINX + "canary": "true", NGINX + "canary-by-header": "X-Canary"}
        return replace(site, kind="nginx", rules=earlier[-1].rules, annotations=canary)
    if site.kind == "solver":
        everybody = {NGINX + "whitelist-source-range": "0.0.0.0/0,::/0"}
        rule = Rule(dice.choice(hosts_of(seed)), CHALLENGE, dice.choice(["Exact", "ImplementationSpecific"]))
        return replace(site, kind=dice.choice(["traefik", "public", "nginx"]), rules=(rule,), annotations=everybody)
    if site.kind == "nginx":
        alias = {NGINX + "server-alias": hosts_of(seed)[3]} if dice.random() < 0.3 else {}
        return replace(site, annotations=alias | (dice.choice(NGINX_OPTIONS) if dice.random() < 0.5 else {}))
    if site.kind in ("IngressRoute", "HTTPRoute"):
        entry_points = dice.choice([("web",), ("websecure",), ("web", "websecure")])
        middleware = dice.choice([None, f"password{number}", "missing"]) if site.kind == "IngressRoute" else None
        return replace(site, entry_points=entry_points, middleware=middleware)
    return vary_standard(site, dice)


def generate(seed: int) -> list[Site]:
    dice = random.Random(seed)
    sites: list[Site] = []
    for number in range(dice.randint(3, MOST_SITES)):
        site = generate_site(seed, number, sites, dice)
        annotations = {key: value.replace("#", str(number)) for key, value in site.annotations.items()}
        sites.append(replace(site, annotations=annotations))
    return sites


def requests_for(seed: int, sites: list[Site]) -> list[Request]:
    has_canary = any(NGINX + "canary" in site.annotations for site in sites)
    return [
        Request(is_secure, host, path, wants_canary)
        for is_secure in (False, True)
        for host in hosts_of(seed)
        for path in PATHS
        for wants_canary in ([False, True] if has_canary else [False])
    ]


class Law:
    """A request gets plain Traefik's answer, apart from the redirect, and a 403 in place of a dropped protection."""

    def __init__(self, host: str, sites: list[Site], routers: list[Router]) -> None:
        """Takes all sites that exist, and the routes that plain Traefik has made of them."""
        self.routers = [router for router in routers if router.may_match(host)]
        lost = [router for site in sites if site.needs_denial for router in site.lost_routers()]
        self.lost = [router for router in lost if router.may_match(host)]
        self.secure = [router for router in self.routers if "websecure" in router.entry_points]
        is_refused = any(
            "muster/redirect" in site.annotations and rule.host == host for site in sites for rule in site.rules
        )
        has_https = any(host in router.rule for router in self.secure)
        self.may_redirect = host.endswith(CERTIFIED) and has_https and not is_refused
        secure_rules = {router.rule for router in self.secure}
        self.must_redirect = self.may_redirect and all(router.rule in secure_rules for router in self.routers)

    def violation(self, request: Request, plain: Answer, answer: Answer) -> str | None:
        matching = [router for router in self.routers if router.is_enabled and router.takes(request)]
        if not request.is_secure and self.may_redirect and answer == REDIRECTED:
            has_target = any(router.takes(replace(request, is_secure=True)) for router in self.secure)
            return "the redirect leads to no route" if matching and not has_target else None
        if not request.is_secure and self.must_redirect:
            return f"it gets {answer} in place of the redirect"
        best = max((router.priority for router in matching), default=-(2**31))
        denial = max((router.priority - 1 for router in self.lost if router.takes(request)), default=None)
        if denial is not None and (denial > best or denial == best and answer == DENIED):
            return None if answer == DENIED else f"its protected route is dropped, and it gets {answer}"
        # Traefik orders the routes of one priority by chance.
        if answer == plain or sum(router.priority == best for router in matching) > 1:
            return None
        return f"plain Traefik gives {plain}, and muster's gives {answer}"
