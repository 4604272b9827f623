"""Sets of sites as charts, guides and cert-manager write them."""

import json
import random
from dataclasses import dataclass, field, replace
from typing import Any

from support.site_bench import MOST_SITES, NGINX, ROUTER, SERVICE_PORTS, Request

CHALLENGE = "/.well-known/acme-challenge/LoqXcYV8q5ONbJQx"
STEMS = ["/", "/", "/", "/a", "/api", "/api/", "/admin", "/api/login", "/grafana-dashboards"]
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
]
NGINX_PASSWORD = {NGINX + "auth-type": "basic", NGINX + "auth-secret": "auth", NGINX + "auth-realm": "site#"}
# Each protection of the provider for nginx, and whether Traefik fails to follow it.
NGINX_PROTECTIONS = [
    (NGINX_PASSWORD, False),
    (NGINX_PASSWORD, False),
    (NGINX_PASSWORD, False),
    ({NGINX + "auth-type": "basic", NGINX + "auth-secret": "missing"}, True),
    ({NGINX + "whitelist-source-range": "192.0.2.0/24,"}, True),
    ({NGINX + "configuration-snippet": "deny all;"}, True),
]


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
    port: int = SERVICE_PORTS[0]
    is_protected: bool = False
    # Whether Traefik drops its routes, or their protection.
    is_faulty: bool = False

    @property
    def is_ingress(self) -> bool:
        return self.kind not in ("IngressRoute", "HTTPRoute")

    @property
    def is_canary(self) -> bool:
        return NGINX + "canary" in self.annotations

    @property
    def works(self) -> bool:
        return self.has_service and not self.is_faulty

    @property
    def is_broken(self) -> bool:
        return self.is_protected and not self.works

    @property
    def redirects(self) -> bool:
        return "muster/redirect" in self.annotations

    def takes(self, request: Request) -> bool:
        """Returns whether its owner means it for the request's scheme."""
        named = self.annotations.get(ROUTER + "entrypoints")
        entry_points = (named,) if named in ("web", "websecure") else self.entry_points
        if request.is_secure:
            return "websecure" in entry_points
        return "web" in entry_points and ROUTER + "tls" not in self.annotations

    def manifest(self) -> dict[str, Any]:
        service = f"site{self.number}" if self.has_service else "gone"
        metadata = {"name": self.name, "annotations": self.annotations, "labels": {"generated": "true"}}
        if self.kind == "IngressRoute":
            head = {"apiVersion": "traefik.io/v1alpha1", "kind": self.kind}
            return head | {"metadata": metadata, "spec": self.ingress_route(service)}
        if self.kind == "HTTPRoute":
            head = {"apiVersion": "gateway.networking.k8s.io/v1", "kind": self.kind}
            return head | {"metadata": metadata, "spec": self.http_route(service)}
        if self.rules[0].path == CHALLENGE:
            metadata["labels"] = {"generated": "true", "acme.cert-manager.io/http01-solver": "true"}
        if self.kind == "nginx":
            # The plain Traefik goes by this annotation, which muster's copies lack.
            metadata["annotations"] = self.annotations | {"kubernetes.io/ingress.class": "nginx"}
        backend = {"service": {"name": service, "port": {"number": self.port}}}
        rules = [
            {"host": rule.host, "http": {"paths": [{"path": rule.path, "pathType": rule.kind, "backend": backend}]}}
            for rule in self.rules
        ]
        return {"kind": "Ingress", "metadata": metadata, "spec": {"ingressClassName": self.kind, "rules": rules}}

    def ingress_route(self, service: str) -> dict[str, Any]:
        middlewares = [{"name": self.middleware}] if self.middleware else []
        target = {"kind": "Rule", "middlewares": middlewares, "services": [{"name": service, "port": self.port}]}
        # The syntax of Traefik 2 has no wildcards.
        if self.number % 2 and not any("*" in rule.host for rule in self.rules):
            target["syntax"] = "v2"
        routes = [target | {"match": self.rule_text(rule)} for rule in self.rules]
        return {"entryPoints": self.entry_points, "routes": routes}

    def http_route(self, service: str) -> dict[str, Any]:
        """It has all the fields that the published definitions would fill in."""
        gateway = {"group": "gateway.networking.k8s.io", "kind": "Gateway", "name": "gate"}
        backend = {"group": "", "kind": "Service", "name": service, "port": self.port, "weight": 1}
        paths = [{"type": "Exact" if rule.kind == "Exact" else "PathPrefix", "value": rule.path} for rule in self.rules]
        return {
            "parentRefs": [gateway | {"sectionName": name} for name in self.entry_points],
            "hostnames": [self.rules[0].host] if self.rules[0].host else [],
            "rules": [{"matches": [{"path": path} for path in paths], "backendRefs": [backend]}],
        }

    def rule_text(self, rule: Rule) -> str:
        matcher = "Path" if rule.kind == "Exact" else self.annotations.get(ROUTER + "pathmatcher", "PathPrefix")
        return (f"Host({json.dumps(rule.host)}) && " if rule.host else "") + f"{matcher}({json.dumps(rule.path)})"


def hosts_of(seed: int) -> list[str]:
    """No other seed has them, so many seeds can be tried at once."""
    return [f"shop{seed}.example.org", f"s.a{seed}.io", f"t.a{seed}.io", f"www.b{seed}.io"]


def generate_rules(seed: int, kind: str, dice: random.Random) -> tuple[Rule, ...]:
    shop, short, _, _ = hosts_of(seed)
    # A rule without a host also concerns the seeds that are tried beside its own. With the class nginx, muster cannot
    # raise it, and fails `health` instead.
    hosts = [shop, shop, shop, short, short, f"*.a{seed}.io"] + ["", "", ""] * (seed % 10 == 1 and kind != "nginx")
    kinds = ["Prefix", "Prefix", "Exact", "ImplementationSpecific"]
    stems = sorted(set(dice.sample(STEMS, dice.choice([1, 1, 2]))))
    rules = tuple(Rule(dice.choice(hosts), stem, dice.choice(kinds)) for stem in stems)
    # All rules of an HTTPRoute have the same hosts.
    return tuple(replace(rule, host=rules[0].host) for rule in rules) if kind == "HTTPRoute" else rules


def as_pattern(path: str) -> str:
    return "/(.*)" if path == "/" else path.rstrip("/") + r"(/\w*)?$"


def vary_standard(site: Site, dice: random.Random) -> Site:
    protection, is_dropped = dice.choice(PROTECTIONS) if dice.random() < 0.5 else ({}, False)
    annotations = (dice.choice(ROUTER_OPTIONS) if dice.random() < 0.4 else {}) | protection
    rules = site.rules
    if dice.random() < 0.2:
        annotations["muster/redirect"] = "true"
    if dice.random() < 0.15:
        annotations[ROUTER + "pathmatcher"] = "PathRegexp"
        rules = tuple(Rule(rule.host, as_pattern(rule.path), "ImplementationSpecific") for rule in rules)
    site = replace(site, rules=rules, annotations=annotations, has_service=dice.random() < 0.9)
    return replace(site, is_protected=bool(protection), is_faulty=is_dropped)


def vary_nginx(seed: int, site: Site, dice: random.Random) -> Site:
    protection, is_faulty = dice.choice(NGINX_PROTECTIONS) if dice.random() < 0.5 else ({}, False)
    alias = {NGINX + "server-alias": hosts_of(seed)[3]} if dice.random() < 0.2 else {}
    patterns = {NGINX + "use-regex": "true"} if not is_faulty and dice.random() < 0.1 else {}
    return replace(site, annotations=protection | alias | patterns, is_protected=bool(protection), is_faulty=is_faulty)


def generate_site(seed: int, number: int, earlier: list[Site], dice: random.Random) -> Site:
    kinds = [*["traefik"] * 3, "public", *["nginx"] * 3, *["IngressRoute"] * 2, "HTTPRoute", "solver"]
    kind = dice.choice(kinds)
    site = Site(f"seed{seed}-{number}", number, kind, generate_rules(seed, kind, dice))
    if earlier and earlier[-1].kind == "nginx" and not earlier[-1].is_canary and dice.random() < 0.4:
        canary = {NGINX + "canary": "true", NGINX + "canary-by-header": "X-Canary"}
        return replace(site, kind="nginx", rules=earlier[-1].rules, annotations=canary)
    if site.kind == "solver":
        everybody = {NGINX + "whitelist-source-range": "0.0.0.0/0,::/0"}
        rule = Rule(dice.choice(hosts_of(seed)), CHALLENGE, dice.choice(["Exact", "ImplementationSpecific"]))
        return replace(site, kind=dice.choice(["traefik", "public", "nginx"]), rules=(rule,), annotations=everybody)
    if site.kind == "nginx":
        return vary_nginx(seed, site, dice)
    if site.kind in ("IngressRoute", "HTTPRoute"):
        entry_points = dice.choice([("web",), ("websecure",), ("web", "websecure")])
        middleware = dice.choice([None, None, f"password{number}", "missing"]) if site.kind == "IngressRoute" else None
        return replace(site, entry_points=entry_points, middleware=middleware, is_protected=bool(middleware))
    return vary_standard(site, dice)


def generate(seed: int) -> list[Site]:
    dice = random.Random(seed)
    sites: list[Site] = []
    first = MOST_SITES if seed % 10 == 1 else 0
    for number in range(first, first + dice.randint(3, MOST_SITES)):
        site = generate_site(seed, number, sites, dice)
        annotations = {key: value.replace("#", str(number)) for key, value in site.annotations.items()}
        sites.append(replace(site, annotations=annotations, port=SERVICE_PORTS[seed % len(SERVICE_PORTS)]))
    return sites


def requests_for(seed: int, sites: list[Site]) -> list[Request]:
    """Returns those of a stranger."""
    has_canary = any(site.is_canary for site in sites)
    return [
        Request(is_secure, host, path, wants_canary)
        for is_secure in (False, True)
        for host in hosts_of(seed)
        for path in PATHS
        for wants_canary in ([False, True] if has_canary else [False])
    ]
