"""Tries generated sites on the Traefik of a cluster, and on one with the arguments of Traefik's own chart."""

import subprocess
import sys
import time
from collections import Counter
from dataclasses import replace

from support.routers import read_routers
from support.site_bench import (
    API,
    INGRESSES,
    MOST_SITES,
    PATIENCE,
    PLAIN_API,
    PLAIN_PORTS,
    PORTS,
    Answer,
    Request,
    ask,
    plain_routers,
    prepare,
    wait_until,
)
from support.site_laws import DENIED, REDIRECTED, Laws
from support.sites import Rule, Site, generate, hosts_of, requests_for

GATEWAY_API = "/apis/gateway.networking.k8s.io/v1/namespaces/default"
COLLECTIONS = {
    "Ingress": INGRESSES,
    "IngressRoute": "/apis/traefik.io/v1alpha1/namespaces/default/ingressroutes",
    "HTTPRoute": GATEWAY_API + "/httproutes",
}
SEEDS_AT_ONCE = 10
PLAIN_FLAGS = f"""
entrypoints.web.address=127.0.0.1:{PLAIN_PORTS[0]} entrypoints.web.asdefault=true
entrypoints.websecure.address=127.0.0.1:{PLAIN_PORTS[1]} entrypoints.websecure.asdefault=true
entrypoints.websecure.http.tls=true entrypoints.traefik.address=127.0.0.1:{PLAIN_API} api.insecure=true
providers.kubernetesingress.allowemptyservices=true providers.kubernetescrd.allowemptyservices=true
providers.kubernetesingress.labelselector=generated providers.kubernetescrd.labelselector=!muster/purpose
providers.kubernetesingressnginx.controllerclass=none
providers.kubernetesingressnginx.httpentrypoint=web providers.kubernetesingressnginx.httpsentrypoint=websecure
providers.kubernetesgateway.statusaddress.service.namespace=kube-system
providers.kubernetesgateway.statusaddress.service.name=muster-ingress
providers.providersthrottleduration=500ms global.checknewversion=false log.level=FATAL
""".split()


def create_gateway(api: API) -> None:
    """Its listeners are named like the entry points. The cluster has its Secret."""
    tls = {"mode": "Terminate", "certificateRefs": [{"group": "", "kind": "Secret", "name": "gate"}]}
    listeners = [
        {"name": "web", "protocol": "HTTP", "port": PLAIN_PORTS[0]},
        {"name": "websecure", "protocol": "HTTPS", "port": PLAIN_PORTS[1], "tls": tls},
    ]
    head = {"apiVersion": "gateway.networking.k8s.io/v1", "kind": "Gateway", "metadata": {"name": "gate"}}
    spec = {"gatewayClassName": "traefik", "listeners": listeners}
    api.call("POST", GATEWAY_API + "/gateways", head | {"spec": spec})


def create(api: API, sites: list[Site]) -> None:
    for manifest in map(Site.manifest, sites):
        api.call("POST", COLLECTIONS[manifest["kind"]], manifest)


def install(api: API, name: str, sites: list[Site], address: str) -> None:
    """Replaces the sites, and returns once muster and both Traefiks have read them."""
    for path in COLLECTIONS.values():
        api.call("DELETE", path + "?labelSelector=generated")
    create(api, sites)
    # muster and each provider read the changes in their order, so each has all sites once it has its mark.
    kinds = ("nginx", "IngressRoute", "HTTPRoute", "traefik")
    # A long host keeps the rules without one from a mark.
    hosts = {kind: f"{name}-{kind.lower()}.{'mark' * 12}.{'mark' * 12}.example" for kind in kinds}
    asking = {"traefik": {"muster/redirect": "true"}}
    create(
        api,
        [
            Site(f"{name}-{kind.lower()}", 1, kind, (Rule(host, "/"),), asking.get(kind, {}))
            for kind, host in hosts.items()
        ],
    )
    marks = [Request(False, host, "/") for host in hosts.values()]
    expected = [Answer(200, 1)] * 3 + [REDIRECTED]
    wait_until("muster's Traefik", lambda: ask(address, PORTS, marks) == expected)
    wait_until("plain Traefik", lambda: all(host in str(plain_routers()) for host in hosts.values()))


def compare(requests: list[Request], address: str) -> list[tuple[Request, Answer, Answer]]:
    """Returns each request with the answers of plain Traefik and of muster's."""
    return list(zip(requests, ask("127.0.0.1", PLAIN_PORTS, requests), ask(address, PORTS, requests), strict=True))


def violations(seed: int, sites: dict[int, list[Site]], address: str, seen: Counter[str]) -> list[str]:
    """Counts in `seen` how the answers differ."""
    routers = read_routers(plain_routers())
    laws = {host: Laws(host, [site for each in sites.values() for site in each], routers) for host in hosts_of(seed)}
    requests = requests_for(seed, sites[seed])
    found = []
    answers = compare(requests, address)
    # The password changes nothing where nobody asks for it.
    asked = [request for request, plain, answer in answers if 401 in (plain.status, answer.status)]
    for request, plain, answer in answers + compare([replace(each, has_password=True) for each in asked], address):
        if reason := laws[request.host].violation(request, plain, answer):
            found.append(f"{request}: {reason}")
        differences: dict[Answer, str] = {DENIED: "denied", REDIRECTED: "redirected"}
        seen[f"same {plain.status}" if answer == plain else differences.get(answer, "different")] += 1
    return found


def try_seeds(api: API, seeds: list[int], address: str, seen: Counter[str]) -> list[int]:
    """Returns the seeds whose violations last. muster closes some paths only on Traefik's word."""
    sites = {seed: generate(seed) for seed in seeds}
    install(api, f"mark{seeds[0]}", [site for each in sites.values() for site in each], address)
    end = time.monotonic() + PATIENCE
    failed = []
    for seed in seeds:
        while (found := violations(seed, sites, address, counts := Counter[str]())) and time.monotonic() < end:
            time.sleep(5)
        seen += counts
        if found:
            failed.append(seed)
            for_any_host = [site for each in sites.values() for site in each if site.number >= MOST_SITES]
            shown = sites[seed] + [site for site in for_any_host if site not in sites[seed]]
            print(f"seed {seed}: {len(found)} violations", *found[:6], *shown, sep="\n  ", flush=True)
    return failed


def main() -> None:
    api, options = prepare(__doc__)
    create_gateway(api)
    failed = []
    seen: Counter[str] = Counter()
    arguments = [f"--{flag}" for flag in PLAIN_FLAGS]
    with subprocess.Popen([options.traefik, *arguments], env={"KUBECONFIG": options.kubeconfig}) as plain:
        try:
            for first in range(0, len(options.seeds), SEEDS_AT_ONCE):
                failed += try_seeds(api, options.seeds[first : first + SEEDS_AT_ONCE], options.ingress, seen)
        finally:
            plain.kill()
    print(f"{len(options.seeds)} seeds, {seen.total()} requests: {dict(sorted(seen.items()))}")
    if failed:
        sys.exit(f"the law fails for the seeds {failed}")


if __name__ == "__main__":
    main()
