"""Imported images and those of a private registry reach every node."""

import base64
import gzip
import json
import time
from pathlib import Path

import pytest
from applications import image_archive
from cluster import FULL, PAIR, Cluster
from machines import wait_until, write
from registry import CERTIFICATE, LOGIN, PRIVATE_HOST, add_image
from support.checks import expect, refused


@pytest.mark.shape(FULL)
def test_images(cluster: Cluster) -> None:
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
    assert all("shop:1" in machine.shell(listing) for machine in cluster.servers), (
        "the import has ended before all nodes had the image"
    )
    expect("it is listed", cluster.machines[1], "muster images list", "docker.io/library/shop:1")
    cluster.join(worker)
    spec = json.dumps({"spec": {"nodeName": worker.name, "terminationGracePeriodSeconds": 0}})
    wait_until("its Node", lambda: server.shell(f"muster kubectl get node {worker.name}"), pause=1)
    server.shell(f"muster kubectl run shop --image shop:1 --image-pull-policy Never --overrides '{spec}' -- sleep 999")
    server.shell("muster kubectl wait --for condition=Ready --timeout 3m pod/shop; muster kubectl delete pod shop")
    print("holds: a node that joins later runs it")

    cluster.type(server, "muster images remove shop:1")
    assert not any("shop:1" in machine.shell(listing) for machine in cluster.machines), (
        "a node has kept a removed image"
    )
    print("holds: a removed image is gone from all nodes")
    cluster.wait_until_whole(server)


@pytest.mark.shape(PAIR)
def test_private_registry(cluster: Cluster) -> None:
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
    assert not any(secret in logs for secret in secrets), "the password is in a log"
    print("holds: no log has the password")
    server.shell("muster kubectl delete pod tool")
    server.shell(f"muster unset registry-ca.{PRIVATE_HOST} registry-login.{PRIVATE_HOST}")
    cluster.wait_until_whole(server)
