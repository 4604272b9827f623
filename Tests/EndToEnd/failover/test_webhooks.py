"""A webhook that fails closed loses its only pod. muster must do no worse than plain Kubernetes, and name it."""

import json
import time
from collections.abc import Iterator

import pytest
from cluster import SERVERS, SINGLE, Cluster, objects
from machines import Machine, wait_until
from support import webhook
from support.checks import expect, refused, require, require_in_time
from support.nodes import require_contact
from support.traffic import web_pod

pytestmark = pytest.mark.shape(SERVERS)


@pytest.fixture
def host(cluster: Cluster) -> Iterator[Machine]:
    """The machine with the webhook's pod."""
    server = cluster.machines[0]
    webhook.deploy(server)
    name = webhook.ready_pod(server)["spec"]["nodeName"]
    for machine in cluster.machines:
        machine.sync()
    yield next(machine for machine in cluster.machines if machine.name == name)
    webhook.remove(next(machine for machine in cluster.machines if machine.pid))


def cut_all_power(cluster: Cluster) -> None:
    for machine in cluster.machines:
        machine.sync()
    for machine in cluster.machines:
        machine.power_off()
    for machine in cluster.machines:
        machine.boot()


def has_replaced_web_pod(asked: Machine, dead: Machine) -> bool:
    pods = objects(asked, f"pods --selector app=web --field-selector spec.nodeName={dead.name}")
    return all("deletionTimestamp" in pod["metadata"] for pod in pods)


def test_webhook_with_exemptions(cluster: Cluster, host: Machine) -> None:
    """A webhook that exempts kube-system and its own namespace comes back without anybody's help."""
    asked = cluster.witness(host)
    exemptions = webhook.all_but("kubernetes.io/metadata.name", "kube-system", "policy")
    webhook.intercept(asked, "*", namespaceSelector=exemptions)
    webhook.wait_for_writes(asked)
    host.power_off()
    start = time.monotonic()
    webhook.advice(asked)
    webhook.wait_for_writes(asked)
    require_in_time("from the power cut until Kubernetes admits writes", time.monotonic() - start, limit=120)
    wait_until("the failover of other pods", lambda: has_replaced_web_pod(asked, host), pause=1)
    require_in_time("until the other pods are replaced", time.monotonic() - start, limit=150)
    host.boot()
    cluster.wait_until_whole(asked)

    cut_all_power(cluster)
    start = time.monotonic()
    webhook.wait_for_writes(asked)
    require_in_time("from the boot of all machines until it admits writes", time.monotonic() - start, limit=180)
    cluster.wait_until_whole(asked)


def test_webhook_for_its_own_pods(cluster: Cluster, host: Machine) -> None:
    """A webhook that would refuse the successor of its own pod keeps that pod, and comes back with its machine."""
    asked = cluster.witness(host)
    before = webhook.ready_pod(asked)["metadata"]["uid"]
    webhook.intercept(asked, "pods", objectSelector=webhook.all_but("app", "web"))
    host.power_off()
    webhook.advice(asked)
    wait_until("the failover of a pod that is exempt", lambda: has_replaced_web_pod(asked, host), pause=1)
    host.boot()
    require("the webhook's pod runs again", webhook.ready_pod(asked)["metadata"]["uid"] == before)
    cluster.wait_until_whole(asked)


def test_webhook_for_everything(cluster: Cluster, host: Machine) -> None:
    """A webhook without exemptions stops Kubernetes. muster goes on, and its advice ends the deadlock."""
    asked = cluster.witness(host)
    webhook.intercept(asked, "*/*")
    webhook.wait_for_writes(asked)
    host.power_off()
    advice = webhook.advice(asked)
    refused("Kubernetes admits no write", asked, webhook.WRITE)
    expect("muster records the outage", asked, "muster status", f"{host.name} is down")
    require_contact(cluster, "the other pods reach one another", [each for each in cluster.machines if each.pid])
    lookup = f"nsenter --net --root --target {web_pod(asked)} /busybox nslookup web.default.svc.cluster.local"
    expect("DNS answers", asked, lookup, "10.96.0.80")
    worker = join_worker(cluster, asked)
    alerts = json.loads(asked.attempt("muster status -o json")[1])["alerts"]
    failed = [each["text"] for each in alerts if "probe" in each and worker.name not in each["text"]]
    # The webhook keeps the dead API server in that Service.
    require(f"only true probes fail: {failed}", all("the Service kubernetes" in text for text in failed))

    follow(cluster, asked, advice)
    wait_until("the failover of other pods", lambda: has_replaced_web_pod(asked, host), pause=1)
    expect("the worker gets its Node", asked, f"muster kubectl get node {worker.name}", " Ready")
    host.boot()
    cluster.type(worker, "muster leave --yes")
    worker.scrap()
    cluster.type(asked, f"muster remove-node {worker.name}")
    cluster.wait_until_whole(asked)


def test_webhook_after_blackout(cluster: Cluster, host: Machine) -> None:
    """After all machines were off, a webhook without exemptions keeps its own pod from starting."""
    webhook.intercept(host, "*/*")
    webhook.wait_for_writes(host)
    cut_all_power(cluster)
    wait_until("an API server", lambda: objects(host, "nodes"), pause=2)
    for machine in cluster.machines:
        expect(f"the kubelet of {machine.name} starts", machine, "pgrep --list-name kubelet", "kubelet")
    advice = webhook.advice(host)
    refused("Kubernetes admits no write", host, webhook.WRITE)
    expect("health names the webhook", host, "muster health", webhook.NAME, code=1)
    follow(cluster, host, advice)
    cluster.wait_until_whole(host)


@pytest.mark.shape(SINGLE)
def test_webhook_with_failing_calls(cluster: Cluster, host: Machine) -> None:
    """A webhook with a wrong certificate, and one at a dead URL, are named although no pod is missing."""
    service = {"service": {"namespace": "policy", "name": "gate"}}
    for kind, client in ("Validating", service), ("Mutating", {"url": "https://127.0.0.1:9/"}):
        webhook.intercept(host, "configmaps", kind, clientConfig=client)
        wait_until("a refusal", lambda: "failed calling webhook" in host.attempt(webhook.WRITE)[1])
        advice = webhook.advice(host, meanwhile=webhook.WRITE)
        expect("health names the webhook", host, "muster health", "calls from an API server fail", code=1)
        cluster.type(host, advice)
        webhook.wait_for_writes(host)
        wait_until("the end of the alert", lambda: webhook.NAME not in host.attempt("muster status")[1], pause=2)


def join_worker(cluster: Cluster, asked: Machine) -> Machine:
    worker = Machine("n4")
    worker.make(has_own_disk=True)
    worker.boot()
    worker.install()
    invitation = asked.shell("muster add-node --format short").splitlines()[0].split()[-1]
    said = worker.shell("muster join - --worker --timeout 45s 2>&1", stdin=invitation)
    require(f"a worker joins\n{said}", "Successfully joined" in said)
    return worker


def follow(cluster: Cluster, server: Machine, advice: str) -> None:
    """Types the advice, and lets the webhook fail closed again once it is back."""
    cluster.type(server, advice)
    start = time.monotonic()
    wait_until("the end of the alert", lambda: webhook.NAME not in server.attempt("muster status")[1], pause=2)
    call = "curl --silent --insecure --max-time 2 https://$(muster kubectl -n policy get service gate -o "
    wait_until("the webhook", lambda: server.shell(call + "jsonpath='{.spec.clusterIP}')"), seconds=300, pause=2)
    require_in_time("from the advice until the webhook answers", time.monotonic() - start, limit=120)
    webhook.intercept(server, "*/*")
    webhook.wait_for_writes(server)
