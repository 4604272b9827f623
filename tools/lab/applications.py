"""What applications expect: their own images on every node, an ingress, metrics, and Helm."""

import base64
import gzip
import hashlib
import io
import json
import os
import random
import re
import shutil
import tarfile
import time
from pathlib import Path

import mirror
from checks import expect, refused
from cluster import FULL, PAIR, SERVERS, SINGLE, Cluster, objects
from machines import DESK, LAB, ROOT, LabError, Machine, run, wait_until, write
from registry import CERTIFICATE, LOGIN, PRIVATE_HOST, add_image, layer_bytes
from scenes import scene

PROGRAMS = LAB / "applications/bin"
ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine]
OWN_OBJECTS = (
    "muster kubectl get --all-namespaces --output name "
    "daemonsets,pods,services,serviceaccounts,configmaps,clusterroles,clusterrolebindings,rolebindings,"
    "ingresses,validatingadmissionpolicies,ingressclasses,apiservices "
    "| grep -E '/muster-|^ingressclass|metrics.k8s.io' || echo none left"
)
ADDRESS = "10.0.0.210"
INGRESS = """
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop}
spec:
  tls: [{hosts: [shop.example], secretName: shop}]
  rules:
    - host: shop.example
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: echo}
spec:
  ingressClassName: public
  rules:
    - host: echo.example
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: echo, port: {number: 80}}}}]}
"""
# Answers a request with its headers.
ECHO = r'while read -r line && [ ${#line} -gt 1 ]; do all="$all $line"; done; printf "HTTP/1.0 200 OK\r\n\r\n$all"'


def image_archive(name: str, filler: int = 0, architecture: str = ARCHITECTURE) -> bytes:
    """Returns what `docker save` writes for busybox, with a second layer of random bytes."""
    (padding := LAB / "padding").write_bytes(random.Random(filler).randbytes(filler))
    files = {"busybox.tar": layer_bytes(Path("/bin/busybox")), "padding.tar": layer_bytes(padding)}
    layers = ["sha256:" + hashlib.sha256(content).hexdigest() for content in files.values()]
    settings = {
        "os": "linux",
        "architecture": architecture,
        "config": {"Entrypoint": ["/busybox"]},
        "rootfs": {"type": "layers", "diff_ids": layers},
    }
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": list(files)}]
    files |= {"config.json": json.dumps(settings).encode(), "manifest.json": json.dumps(manifest).encode()}
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for member, content in files.items():
            header = tarfile.TarInfo(member)
            header.size = len(content)
            archive.addfile(header, io.BytesIO(content))
    return packed.getvalue()


def loader() -> Path:
    """Returns a folder with this machine's dynamic loader, which conda-forge's Traefik needs in its image."""
    path = re.findall(r"/\S+/ld-\S+", run("ldd", "/bin/true"))[0]
    target = LAB / "loader" / path.removeprefix("/")
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(path, target)
    return LAB / "loader"


def add_traefik() -> None:
    """conda-forge's Traefik stands in for the version that muster names."""
    (versions,) = re.findall(r'case \.traefik: (\[.*\])', (ROOT / "Sources/Core/Projections/Pin.swift").read_text())
    for version in json.loads(versions):
        add_image(f"traefik:v{version}", [loader(), PROGRAMS / "traefik"])


def add_metrics_server() -> None:
    add_image("registry.k8s.io/metrics-server/metrics-server:v0.8.1", [Path(os.environ["METRICS_SERVER"])])


@scene(FULL)
def images(cluster: Cluster) -> None:
    """An imported image is on every node, also on one that joins later, and goes when it is removed."""
    server, worker = cluster.machines[0], cluster.worker
    listing = "muster ctr images list --quiet"
    whole = image_archive("shop:1", filler=100_000_000)
    bad = {"cut off": whole[: len(whole) // 2], "is for s390x": image_archive("shop:1", architecture="s390x")}
    for words, content in bad.items():
        server.path("/root/bad.tar").write_bytes(content)
        refused(f"import refuses an archive: {words}", server, "muster images import /root/bad.tar", words)

    cluster.type(worker, "muster leave --yes")
    server.path("/root/shop.tar.gz").write_bytes(gzip.compress(whole, compresslevel=1))
    began = time.monotonic()
    cluster.type(server, "muster images import </root/shop.tar.gz")
    print(f"an image of 100 MB is on three nodes after {time.monotonic() - began:.0f} s")
    if not all("shop:1" in machine.shell(listing) for machine in cluster.servers):
        raise LabError("the import has ended before all nodes had the image")
    expect("it is listed", cluster.machines[1], "muster images list", "docker.io/library/shop:1")
    cluster.join(worker)
    spec = json.dumps({"spec": {"nodeName": worker.name, "terminationGracePeriodSeconds": 0}})
    wait_until("its Node", lambda: server.shell(f"muster kubectl get node {worker.name}"), pause=1)
    server.shell(f"muster kubectl run shop --image shop:1 --image-pull-policy Never --overrides '{spec}' -- sleep 999")
    server.shell("muster kubectl wait --for condition=Ready --timeout 3m pod/shop; muster kubectl delete pod shop")
    print("holds: a node that joins later runs it")

    cluster.type(server, "muster images remove shop:1")
    if any("shop:1" in machine.shell(listing) for machine in cluster.machines):
        raise LabError("a node has kept a removed image")
    print("holds: a removed image is gone from all nodes")
    cluster.wait_until_whole(server)


@scene(PAIR)
def private_registry(cluster: Cluster) -> None:
    """A worker pulls from a registry with its own CA and a password, which reaches no log."""
    server, worker = cluster.machines[0], cluster.worker
    add_image("private/tool:1", [Path("/bin/busybox")])
    write(server.path("/root/ca.crt"), CERTIFICATE.read_text())
    write(server.path("/root/login"), LOGIN + "\n")
    spec = json.dumps({"spec": {"nodeName": worker.name, "terminationGracePeriodSeconds": 0}})
    start = f"muster kubectl run tool --image {PRIVATE_HOST}/private/tool:1 --overrides '{spec}' -- sleep 999"
    server.shell(f"muster set registry-ca.{PRIVATE_HOST}=/root/ca.crt; {start}")
    expect("the CA alone is not enough", server, "muster kubectl describe pod tool", "no basic auth credentials")
    cluster.type(server, f"muster kubectl delete pod tool; muster set registry-login.{PRIVATE_HOST}=/root/login")
    server.shell(f"{start}; muster kubectl wait --for condition=Ready --timeout 3m pod/tool")
    print("holds: the image is pulled")
    secrets = [LOGIN.partition(":")[2], base64.b64encode(LOGIN.encode()).decode()]
    logs = server.shell("muster events; muster get") + worker.shell("journalctl")
    if any(secret in logs for secret in secrets):
        raise LabError("the password is in a log")
    print("holds: no log has the password")
    server.shell("muster kubectl delete pod tool")
    server.shell(f"muster unset registry-ca.{PRIVATE_HOST} registry-login.{PRIVATE_HOST}")
    cluster.wait_until_whole(server)


@scene(SERVERS)
def ingress(cluster: Cluster) -> None:
    """The ingress serves with TLS, passes the client's address on, and outlasts the machine with its address."""
    server, desk = cluster.machines[0], Machine("desk")
    add_traefik()
    server.shell("muster kubectl create service loadbalancer other --tcp 80")
    expect("another Service has the port", server, "muster kubectl get service other", server.address)
    refused("ports in use are refused", server, "muster enable ingress", "nothing was changed", "default/other")
    server.shell(f"muster kubectl delete service other; muster set load-balancer-pool={ADDRESS}")
    began = time.monotonic()
    said = cluster.type(server, "muster enable ingress")
    if f"answers at {ADDRESS}" not in said:
        raise LabError(f"enable names no address: {said}")
    print(f"the ingress answers {time.monotonic() - began:.0f} s after enable")

    key = LAB / "shared/shop"
    desk.shell(
        f"openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=shop.example "
        f"-addext subjectAltName=DNS:shop.example -keyout {key}.key -out {key}.crt"
    )
    server.shell("muster kubectl create secret tls shop --cert /shared/shop.crt --key /shared/shop.key")
    listen = f"nc -ll -p 80 -e /busybox sh -c '{ECHO}'"
    server.shell(f"muster kubectl run echo --image busybox:lab --port 80 --expose -- {listen}")
    server.shell("muster kubectl apply -f -", stdin=INGRESS)
    curl = "curl --silent --show-error --max-time 2"
    secure = f"{curl} --cacert {key}.crt --resolve shop.example:443:{ADDRESS} https://shop.example"
    expect("the default class serves with a Secret's certificate", desk, secure, "web\n")
    echo = f"{curl} --header 'Host: echo.example' {ADDRESS}"
    expect("the class public serves, with the client's address", desk, echo, f"X-Real-Ip: {DESK}")
    server.shell("muster kubectl delete --grace-period 1 pod/echo service/echo")

    every_pod = "muster kubectl --namespace kube-system rollout status daemonset muster-ingress --timeout 2m"
    server.shell(every_pod)
    holder = next(each for each in cluster.machines if ADDRESS in each.shell("ip address"))
    holder.power_off()
    began = time.monotonic()
    expect(f"it serves without {holder.name}", desk, f"for n in $(seq 20); do {secure} || break; done | wc -l", "20")
    print(f"  after {time.monotonic() - began:.0f} s")
    holder.boot()
    cluster.wait_until_whole(server, more_pods=3, more_endpoints=3)

    refused("the ingress is kept only to members", server, "muster set ingress.nodes=n9", "no node")
    pods = "muster kubectl --namespace kube-system get pods -o custom-columns=:spec.nodeName --no-headers"
    for command, nodes in ("set ingress.nodes=n2", "n2"), ("unset ingress.nodes", "n1 n2 n3"):
        cluster.type(server, f"muster {command}")
        expect(f"it runs on {nodes}", server, f"echo on $({pods} | sort).", f"on {nodes}.")
        expect("and serves", desk, secure, "web\n")

    server.shell("muster kubectl delete ingress/shop ingress/echo secret/shop")
    cluster.type(server, "muster disable ingress && muster unset load-balancer-pool")
    expect("disable leaves nothing", server, OWN_OBJECTS, "none left")
    cluster.wait_until_whole(server)


@scene(FULL)
def metrics(cluster: Cluster) -> None:
    """kubectl top and an autoscaler work, and a namespace ends while a server is off. Needs METRICS_SERVER."""
    server, victim = cluster.machines[0], cluster.machines[2]
    add_metrics_server()
    cluster.type(server, f"muster set registry.registry.k8s.io=http://{DESK}:5000")
    began = time.monotonic()
    cluster.type(server, "muster enable metrics-server")
    expect("top has every node", server, "muster kubectl top nodes --no-headers | grep -vc unknown", "4")
    print(f"  {time.monotonic() - began:.0f} s after enable")
    server.shell(
        """
        muster kubectl create deployment busy --image busybox:lab -- /busybox sh -c 'while :; do :; done'
        muster kubectl set resources deployment busy --requests cpu=10m --limits cpu=50m
        muster kubectl autoscale deployment busy --max 2
        muster kubectl wait --for jsonpath={.spec.replicas}=2 --timeout 4m deployment/busy
        muster kubectl delete --grace-period 1 hpa/busy deployment/busy"""
    )
    print("holds: an autoscaler scales a busy Deployment")
    server.shell("muster kubectl create namespace passing")
    victim.power_off()
    began = time.monotonic()
    wait_until("the deletion", lambda: server.shell("muster kubectl delete namespace passing --timeout 3m"), pause=1)
    print(f"holds: a namespace is deleted while a server is off, after {time.monotonic() - began:.0f} s")
    victim.boot()
    cluster.type(server, "muster health --wait --timeout 4m && muster disable metrics-server")
    expect("disable leaves nothing", server, OWN_OBJECTS, "none left")
    cluster.wait_until_whole(server)


@scene(SINGLE)
def helm(cluster: Cluster) -> None:
    """Helm is fetched when it is first called, and installs a chart."""
    server = cluster.machines[0]
    mirror.publish("helm", {f"linux-{ARCHITECTURE}/helm": PROGRAMS / "helm"})
    write(server.path("/root/chart/Chart.yaml"), "{apiVersion: v2, name: note, version: 1.0.0}")
    write(server.path("/root/chart/templates/note.yaml"), "{apiVersion: v1, kind: ConfigMap, metadata: {name: note}}")
    cluster.type(server, "muster helm install note /root/chart")
    if not objects(server, "configmaps --field-selector metadata.name=note"):
        raise LabError("Helm has installed nothing")
    cluster.type(server, "muster helm uninstall note")
    print("holds: Helm installs a chart")
