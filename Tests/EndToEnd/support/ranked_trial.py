"""Tries generated Ingresses on muster's Traefik with `ingress.ranks=on`, and on one that ignores muster's routes."""

import re
import subprocess
import sys
import time

from support.ranked_sites import REQUESTS, Rule, Site, generate, harm, hole
from support.site_bench import (
    API,
    INGRESSES,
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

# Seconds. It ends only a failing run.
SETTLING = 20


def start_plain_traefik(api: API, program: str, kubeconfig: str) -> subprocess.Popen[bytes]:
    """It has the arguments of muster's, but sees only the generated Ingresses, and writes no status."""
    pods = api.call("GET", "/apis/apps/v1/namespaces/kube-system/daemonsets/muster-ingress")["spec"]["template"]
    own = re.compile(r"\.address=|publish|providers\.file|--api\.")
    arguments = [word for word in pods["spec"]["containers"][0]["args"] if not own.search(word)]
    ports = {"web": PLAIN_PORTS[0], "websecure": PLAIN_PORTS[1], "ping": PLAIN_API + 1, "traefik": PLAIN_API}
    arguments += [f"--entrypoints.{name}.address=127.0.0.1:{port}" for name, port in ports.items()]
    arguments += ["--providers.kubernetesingress.labelselector=generated", "--api.insecure=true", "--log.level=FATAL"]
    return subprocess.Popen([program, *arguments], env={"KUBECONFIG": kubeconfig})


def tied_sites() -> set[tuple[int, int]]:
    """Returns the pairs of sites that have routes of one priority, which Traefik orders by chance."""
    routes = {
        (int(site[1]), router.get("priority"), router["provider"])
        for router in plain_routers()
        if (site := re.search(r"site(\d)", router["service"]))
    }
    return {(one[0], other[0]) for one in routes for other in routes if one[1:] == other[1:]}


def install(api: API, seed: int, sites: list[Site], address: str) -> None:
    """Replaces the Ingresses, and returns once muster and both Traefiks have read them."""
    api.call("DELETE", INGRESSES + "?labelSelector=generated")
    for site in sites:
        api.call("POST", INGRESSES, site.manifest(f"seed{seed}-{site.number}"))
    # Changes arrive in their order. muster adds a copy of this exact path, which loses to the prefix.
    host = f"seed{seed}.{'mark' * 15}.invalid"
    mark = Site(0, "traefik", (Rule(host, "/", "", "Prefix"), Rule(host, "/a", "", "Exact")), {}, False, False)
    api.call("POST", INGRESSES, mark.manifest(f"seed{seed}-mark"))

    def is_copied() -> bool:
        copies = api.call("GET", INGRESSES + "?labelSelector=!generated")["items"]
        return f"seed{seed}-mark" in [copy["metadata"].get("annotations", {}).get("muster/for") for copy in copies]

    wait_until("muster's routes", is_copied)
    for name in "traefik", "nginx":
        last = Site(1, name, (Rule(f"{name}.{host}", "/", "", "Prefix"),), {}, False, False)
        api.call("POST", INGRESSES, last.manifest(f"seed{seed}-{name}"))
    marks = [Request(False, f"{name}.{host}", "/") for name in ("traefik", "nginx")]
    wait_until("plain Traefik", lambda: ask("127.0.0.1", PLAIN_PORTS, marks) == [Answer(200, 1)] * 2)
    wait_until("muster's Traefik", lambda: ask(address, PORTS, marks) == [Answer(200, 1)] * 2)


def read_notices(api: API, seed: int) -> dict[int, str]:
    """Returns what muster's Events say about each site."""
    notices: dict[int, str] = {}
    for event in api.call("GET", "/api/v1/namespaces/default/events?fieldSelector=reason=NotServedAsWritten")["items"]:
        if name := re.fullmatch(rf"seed{seed}-(\d)", event["involvedObject"]["name"]):
            notices[int(name[1])] = notices.get(int(name[1]), "") + event["message"]
    return notices


def violations(sites: list[Site], notices: dict[int, str], address: str) -> list[str]:
    ties = tied_sites()
    found = []
    for request, plain, answer in zip(
        REQUESTS, ask("127.0.0.1", PLAIN_PORTS, REQUESTS), ask(address, PORTS, REQUESTS), strict=True
    ):
        if reason := hole(sites, request, answer, notices):
            found.append(f"hole at {request}: {reason}")
        if (plain.site, answer.site) not in ties and (reason := harm(sites, request, plain, answer, notices)):
            found.append(f"harm at {request}: {reason}")
    return found


def try_seed(api: API, seed: int, sites: list[Site], address: str) -> list[str]:
    """Returns the violations that last. muster's other routes may arrive after the copy, and its Events do."""
    install(api, seed, sites, address)
    end = time.monotonic() + SETTLING
    while (found := violations(sites, read_notices(api, seed), address)) and time.monotonic() < end:
        time.sleep(2)
    return found


def main() -> None:
    api, options = prepare(__doc__)
    failed = []
    plain = start_plain_traefik(api, options.traefik, options.kubeconfig)
    try:
        for seed in options.seeds:
            sites = generate(seed)
            found = try_seed(api, seed, sites, options.ingress)
            if found:
                failed.append(seed)
                print(f"seed {seed}: {len(found)} violations", *found[:4], *sites, sep="\n  ", flush=True)
            else:
                print(f"seed {seed} holds", flush=True)
    finally:
        plain.kill()
        plain.wait()
    if failed:
        sys.exit(f"the laws fail for the seeds {failed}")


if __name__ == "__main__":
    main()
