"""The laws for the answers of the ingress. They read Kubernetes's specification, and know none of muster's routes.

1. A request that the specification gives to a protected path reaches no application without that protection.
2. A request that plain Traefik gives to an IngressRoute or an HTTPRoute stays there, unless law 1 or 5 takes it.
3. Any other request that plain Traefik serves is served by the same site, by the one that the specification names,
   or by an IngressRoute that stands before that one.
4. Plain HTTP is redirected exactly for the paths of an Ingress that asks for it.
5. A protected path has no route on another Ingress's alias. It, or a protected IngressRoute, may have none for plain
   HTTP. No open route that is less specific gets those requests, so they may be denied, or redirected to HTTPS.
6. An open Ingress gets no request from a protected IngressRoute that is at least as specific.

The specification orders only the rules of Ingresses. So plain Traefik decides between an Ingress and another kind,
unless that is open, and no more specific than a protected path. An HTTPRoute cannot be raised, so law 2 comes first
where one has to keep other requests below that path. Two more things are outside the specification: an alias counts as
a host, and a chosen priority decides between two protections.
"""

import re
from dataclasses import dataclass, replace

from support.routers import Router
from support.site_bench import NGINX, ROUTER, Answer, Request
from support.sites import Rule, Site

DENIED = Answer(403)
NOT_FOUND = Answer(404)
REDIRECTED = Answer(301)


@dataclass(frozen=True)
class Claim:
    """One rule of a site that matches a request, as the specification says or as Traefik may read it."""

    site: Site
    rule: Rule
    is_specified: bool
    # The specification gives no order for a pattern, or for a priority.
    is_ordered: bool
    # Whether only Traefik's reading of a prefix matches, as `/api` does `/apiary`.
    is_overreach: bool

    @property
    def rank(self) -> tuple[int, int, bool]:
        return rank(self.rule)


def stem(rule: Rule) -> str:
    return rule.path.partition("(")[0].rstrip("/")


def rank(rule: Rule) -> tuple[int, int, bool]:
    """A host comes before a wildcard, then the longest path, and then the exact one."""
    return 0 if not rule.host else 1 if rule.host.startswith("*") else 2, len(stem(rule)), rule.kind == "Exact"


def is_within(rule: Rule, other: Rule) -> bool:
    """Returns whether a rule is at least as specific as another one, and may share requests with it."""
    return rank(rule)[:2] >= rank(other)[:2] and may_overlap(rule, other)


def may_overlap(one: Rule, other: Rule) -> bool:
    wide, narrow = sorted((one, other), key=rank)
    short, long = sorted((stem(one), stem(other)), key=len)
    return wide.host in ("", narrow.host, "*." + narrow.host.partition(".")[2]) and long.startswith(short)


def best(claims: list[Claim]) -> list[Claim]:
    top = max((claim.rank for claim in claims), default=None)
    return [claim for claim in claims if claim.rank == top]


class Laws:
    """For the requests of one host."""

    def __init__(self, host: str, sites: list[Site], routers: list[Router]) -> None:
        """Takes all sites that exist, and the routes that plain Traefik has made of them."""
        names = ("", host, "*." + host.partition(".")[2])
        self.routers = [router for router in routers if router.is_enabled and router.may_match(host)]
        self.rules = [
            (site, rule)
            for site in sites
            for rule in site.rules
            if rule.host in names or rule.host and site.annotations.get(NGINX + "server-alias") == host
        ]
        self.names = names
        self.all_rules = [(site, rule) for site in sites for rule in site.rules]
        aliased = {rule.host for _, rule in self.rules if rule.host not in names}
        self.behind_alias = [
            (site, rule) for site in sites if site.is_ingress for rule in site.rules if rule.host in aliased
        ]
        # A canary also answers for the aliases of the Ingress that has its rules.
        own = [site for site, _ in self.rules]
        canaries = [site for site in sites if site.is_canary and any(site.rules == each.rules for each in own)]
        self.sites = {site.number: site for site in own + canaries}
        # As in ingress-nginx, one such Ingress turns all prefixes of its host into patterns.
        self.pattern_hosts = {
            rule.host for site in sites if NGINX + "use-regex" in site.annotations for rule in site.rules
        }

    def claim(self, site: Site, rule: Rule, path: str) -> Claim | None:
        is_pattern = ROUTER + "pathmatcher" in site.annotations
        is_pattern |= site.kind == "nginx" and rule.host in self.pattern_hosts and rule.kind != "Exact"
        if rule.kind == "Exact":
            is_specified = matches = path == rule.path
        elif is_pattern:
            is_specified = matches = re.match(rule.path, path) is not None
        else:
            is_specified = (path + "/").startswith(rule.path.rstrip("/") + "/")
            matches = is_specified or site.kind not in ("nginx", "HTTPRoute") and path.startswith(rule.path)
        is_ordered = not is_pattern and not site.annotations.get(ROUTER + "priority", "").isdigit()
        is_named = rule.host in self.names
        return Claim(site, rule, is_specified and is_named, is_ordered, not is_specified) if matches else None

    def violation(self, request: Request, plain: Answer, answer: Answer) -> str | None:
        matching = [claim for site, rule in self.rules if (claim := self.claim(site, rule, request.path))]
        claims = [claim for claim in matching if claim.site.takes(request)]
        ingresses = [claim for claim in claims if claim.site.is_ingress and not claim.site.is_canary]
        # An open Ingress without a route claims nothing, but a protected one does.
        owners = best([each for each in ingresses if each.is_specified and (each.site.works or each.site.is_protected)])
        winners = self.winners(request)
        served = self.sites.get(answer.site) if answer.site is not None else None
        # Traefik orders the routes of one priority by chance, so plain Traefik could have given this answer as well.
        if served and served in winners:
            plain = answer
        before = self.sites.get(plain.site) if plain.site is not None else None
        routeless = self.routeless(request, matching, owners, before)
        if routeless and (answer == DENIED or answer == REDIRECTED and not request.is_secure):
            return None
        if served and (guard := self.bypassed(request, served, claims, routeless)):
            return f"site {guard.site.number} protects the path, and the less specific site {served.number} answers"
        if answer == REDIRECTED:
            return self.unasked_redirect(request, matching, owners, winners)
        if served and served.is_protected and answer.status == 200 and not request.has_password:
            return f"a stranger gets {answer}, which is protected"
        is_own = any(claim.site == served and claim.is_specified for claim in claims)
        if served and served.redirects and is_own and not request.is_secure:
            return f"site {served.number} asks for a redirect, and answers"
        if before and before.kind == "HTTPRoute":
            guards = [
                guard
                for guard in owners + routeless
                if guard.site.is_protected and all(own.rank <= guard.rank for own in claims if own.site == before)
            ]
            if served == before and all(self.is_held(request, guard) for guard in guards):
                return None
            # Law 2 holds for the IngressRoute that stands between the two.
            if guards and served and served.kind == "IngressRoute" and not self.must_yield(served, claims, owners):
                if served in self.winners(request, [served, *(guard.site for guard in guards)]):
                    return None
        if before and not before.is_ingress and not self.must_yield(before, claims, owners):
            # A dropped route may have stood above it.
            is_lost = any(each.site.is_broken and (answer == DENIED or each.site == served) for each in ingresses)
            is_tied = any(site.is_ingress for site in winners) and self.answers_for(answer, owners)
            is_kept = answer == plain or is_lost or is_tied
            return None if is_kept else f"plain Traefik gives {plain} by another kind, and muster's {answer}"
        # No application is reached, and plain Traefik serves nothing.
        if answer == plain == NOT_FOUND:
            return None
        if any(owner.site.is_protected for owner in owners):
            # "Incoming requests are first evaluated for a host match", so a rule for any host has no claim to what
            # plain Traefik gives to a rule for this host.
            named = [claim for claim in ingresses if claim.rule.host]
            if answer == plain and not owners[0].rule.host and self.answers_for(answer, named):
                return None
            return self.hole(request, answer, ingresses, owners)
        if not before:
            return None
        if served and served.kind == "IngressRoute":
            # The specification gives a prefix nothing beyond its segments, and it knows no header for canaries.
            is_overreach = any(claim.is_overreach for claim in ingresses if self.answers_for(plain, [claim]))
            # It does not order the open path that it names and an IngressRoute. Plain Traefik does.
            is_above = bool(owners) and served in self.winners(request, [served, *(each.site for each in owners)])
            is_next = (is_overreach or is_above) and not self.answers_for(plain, owners)
            is_guard = served.is_protected and any(
                own.rank >= claim.rank
                for own in claims
                for claim in ingresses
                if own.site == served and not claim.site.is_protected
            )
            if is_next or is_guard or served in self.winners(replace(request, wants_canary=False)):
                return None
        return self.harm(plain, answer, ingresses, owners)

    def is_held(self, request: Request, guard: Claim) -> bool:
        """Returns whether a protected path may be unable to rise without taking other requests from an HTTPRoute."""
        routes = [rule for site, rule in self.all_rules if site.kind == "HTTPRoute"]
        # A route for the same path on port 80 keeps its requests.
        is_plain = not guard.site.takes(request)
        if any(is_within(rule, guard.rule) and (is_plain or rank(rule) > guard.rank) for rule in routes):
            return True
        return any(
            is_within(rule, guard.rule) and any(may_overlap(rule, route) for route in routes)
            for site, rule in self.all_rules
            if (site, rule) != (guard.site, guard.rule) and (site.is_ingress or site.is_protected)
        )

    def routeless(
        self, request: Request, matching: list[Claim], owners: list[Claim], before: Site | None
    ) -> list[Claim]:
        """Returns the protected paths of the fifth law."""
        secure = replace(request, is_secure=True)
        others = [claim for claim in matching if claim.site == before and not claim.site.is_ingress]
        only_secure = [
            claim
            for claim in matching
            if (claim.is_specified if claim.site.is_ingress else request.path.startswith(claim.rule.path))
            if claim.site.takes(secure) and not claim.site.takes(request)
            if not others or any(other.rank < claim.rank for other in others)
            if all(owner.rank < claim.rank or not (owner.is_ordered and claim.is_ordered) for owner in owners)
        ]
        aliased = [self.claim(site, rule, request.path) for site, rule in self.behind_alias]
        return [
            claim
            for claim in only_secure + [each for each in aliased if each and not each.is_overreach]
            if claim.site.is_protected
        ]

    def bypassed(self, request: Request, served: Site, claims: list[Claim], routeless: list[Claim]) -> Claim | None:
        """Returns a claim of the fifth or sixth law that an open route has taken the request from."""
        own = [claim for claim in claims if claim.site == served]
        if not own or served.is_protected or served.is_canary:
            return None
        if not served.is_ingress:
            for guard in routeless:
                is_held = served.kind == "HTTPRoute" and self.is_held(request, guard)
                is_behind = all(claim.rank[:2] < guard.rank[:2] for claim in own)
                if guard.rule.host in self.names and is_behind and not is_held:
                    return guard
            return None
        for guard in routeless:
            # An alias belongs to one host.
            is_beside = guard.rule.host in self.names or all(claim.rule.host == guard.rule.host for claim in own)
            if is_beside and all(claim.rank < guard.rank for claim in own):
                return guard
        for guard in claims:
            works = guard.site.middleware not in (None, "missing") and request.path.startswith(guard.rule.path)
            if works and all(claim.is_ordered and claim.is_specified and claim.rank <= guard.rank for claim in own):
                return guard
        return None

    def winners(self, request: Request, among: list[Site] | None = None) -> list[Site]:
        """Returns the sites whose routes have the highest priority in plain Traefik."""
        routers = [router for router in self.routers if router.takes(request)]
        if among:
            routers = [router for router in routers if router.site in [site.number for site in among]]
        top = max((router.priority for router in routers), default=0)
        return [self.sites[each.site] for each in routers if each.priority == top and each.site in self.sites]

    @staticmethod
    def must_yield(other: Site, claims: list[Claim], owners: list[Claim]) -> bool:
        """An open IngressRoute or HTTPRoute counts like an Ingress, unless it is more specific."""
        own = [claim for claim in claims if claim.site == other]
        return (
            not other.is_protected
            and any(owner.site.is_protected for owner in owners)
            and all(claim.rank <= owners[0].rank for claim in own)
        )

    def answers_for(self, answer: Answer, claims: list[Claim]) -> bool:
        """A canary answers for the Ingress that has its rules."""
        site = self.sites.get(answer.site) if answer.site is not None else None
        return site is not None and any(
            claim.site == site or site.is_canary and claim.rule in site.rules for claim in claims
        )

    def hole(self, request: Request, answer: Answer, ingresses: list[Claim], owners: list[Claim]) -> str | None:
        has_priority = [claim for claim in ingresses if claim.site.annotations.get(ROUTER + "priority", "").isdigit()]
        # The specification names no winner among equal paths. The protected one has to win, unless a priority decides.
        protected = [owner for owner in owners if owner.site.is_protected]
        allowed = owners if any(owner in has_priority for owner in owners) else protected
        others = [claim for claim in ingresses if claim.site.is_protected]
        if any(claim in has_priority for claim in others):
            allowed = allowed + others
        if answer.site is not None and not self.answers_for(answer, allowed):
            return f"site {protected[0].site.number} protects the path, and the answer is {answer}"
        if request.has_password and answer.status == 200 or not request.has_password and answer.status == 401:
            return None
        if answer.status == 200:
            is_chosen = self.answers_for(answer, [claim for claim in allowed if not claim.site.is_protected])
            return None if is_chosen else f"a stranger gets {answer}"
        return None if any(claim.site.is_broken for claim in allowed) else f"a path that works gives {answer}"

    def harm(self, plain: Answer, answer: Answer, ingresses: list[Claim], owners: list[Claim]) -> str | None:
        # The order within one host is specified. A rule for other hosts may keep what plain Traefik gives it.
        def is_decided(claim: Claim) -> bool:
            return (
                claim.is_specified
                and claim.is_ordered
                and claim not in owners
                and all(owner.is_ordered and owner.rule.host == claim.rule.host for owner in owners)
            )

        winners = [claim for claim in ingresses if self.answers_for(plain, [claim])]
        is_misrouted = bool(owners and winners) and all(map(is_decided, winners))
        if answer.status == 200 and self.answers_for(answer, owners) or answer == plain and not is_misrouted:
            return None
        if answer == DENIED and any(claim.site.is_broken and not is_decided(claim) for claim in ingresses):
            return None
        return f"plain Traefik gives {plain}, and muster's gives {answer}"

    def unasked_redirect(
        self, request: Request, matching: list[Claim], owners: list[Claim], winners: list[Site]
    ) -> str | None:
        """An Ingress that has no route for plain HTTP redirects what no better rule of its host takes."""
        for claim in matching:
            if claim.site.redirects and not request.is_secure:
                is_shadowed = winners and any(
                    owner.rule.host == claim.rule.host and owner.rank >= claim.rank and owner.is_ordered
                    for owner in owners
                )
                is_only_secure = not claim.site.takes(request) and claim.site.takes(replace(request, is_secure=True))
                if claim in owners or claim.site in winners or claim.site.is_broken:
                    return None
                if is_only_secure and not (is_shadowed and claim.is_ordered and claim.is_specified):
                    return None
        return "it is redirected, and its path has not asked for that"
