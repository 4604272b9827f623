"""The manual's way from muster's datastore to a plain etcd, with real API servers and no pods."""

import json
import os
import re
import shutil
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import pytest
from machines import ROOT, binaries, wait_until
from support import packages
from support.definitions import wait_for_definitions
from support.enclosure import Enclosure, enclosure

PAGE = (ROOT / "Sources/Manual/Tasks/MoveToEtcd.md").read_text()
MUSTERS = "muster kubectl"
OWN = "move/kubectl --kubeconfig move/admin.conf"
# With these, make-mirror needs more than one request. An API server would take long to write as many.
FURTHER_KEYS = """
    for batch in {1..11}; do
      { echo; seq -f "put /registry/further/$batch.%g value" 100; echo; echo; } |
        etcdctl --endpoints unix:///var/lib/muster/datastore.sock --command-timeout 1m txn
    done"""
# Its first mirror fails, and leaves a key that muster does not have.
FAILING_ETCDCTL = """#!/bin/sh
    real=/usr/local/bin/etcdctl
    case "$*" in *make-mirror*) [ -e failed ] || {
      $real --endpoints https://127.0.0.1:2379 --cacert etcd.crt --cert etcd.crt --key etcd.key put /registry/gone a
      touch failed; exit 1; } ;;
    esac
    exec $real "$@" """
NETWORK = """
    ip link add eth0 up type veth peer name lan; ip link set lan up
    ip address add 10.0.0.1/24 dev eth0; ip route add default dev eth0"""
STAND_INS = """
    version="$(bin/kube-apiserver --version)"
    for name in kube-controller-manager kube-scheduler kubelet coredns ptp host-local portmap loopback; do
      printf '#!/bin/sh\\ncase "$*" in *--version*) echo %s ;; *) exec sleep 9999 ;; esac\\n' "$version" >bin/$name
      chmod +x bin/$name
    done"""
OBJECTS = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: notes.example.org}
spec:
  group: example.org
  names: {kind: Note, plural: notes}
  scope: Namespaced
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
{apiVersion: v1, kind: Event, metadata: {name: old}, involvedObject: {namespace: default}}
"""
NOTE = "apiVersion: example.org/v1\nkind: Note\nmetadata: {name: first}"


def step(number: int) -> str:
    """Returns the commands below that heading."""
    return re.findall(rf"^## {number}\. .*?^```sh\n(.*?)^```", PAGE, re.MULTILINE | re.DOTALL)[0]


def program(name: str, *places: Path) -> Path:
    named = os.environ.get(name.upper(), name)
    path = os.pathsep.join([*map(str, places), os.environ["PATH"]])
    return Path(shutil.which(named, path=path) or pytest.skip(f"{name} is missing. Run: tools/test")).resolve()


@pytest.fixture
def server(install: Callable[..., str], tmp_path: Path) -> Iterator[Enclosure]:
    """A cluster of one server, whose only real component is the API server."""
    if not (binaries() / "kube-apiserver").exists():
        install("install")
    programs = {name: program(name, ROOT / ".build/tools") for name in ("etcd", "etcdctl")}
    programs["muster"] = program("muster", packages.DEBUG_PROGRAM.parent)
    with enclosure(tmp_path / "server", binaries(), *{path.parent for path in programs.values()}) as server:
        for name, path in programs.items():
            server.shell(f"ln -sf {path} /usr/local/bin/{name}")
        server.shell(f"mkdir bin; cp {binaries()}/{{kube-apiserver,kubectl}} bin; {STAND_INS}; {NETWORK}")
        server.shell("muster init --from $PWD/bin --name n1 --address 10.0.0.1")
        server.start("agent", "muster agent")
        wait_until("muster's API server", lambda: server.shell(f"{MUSTERS} get --raw /readyz"), pause=2)
        yield server
        print(server.shell("tail -n 15 *.log"))


def add_objects(server: Enclosure) -> None:
    server.shell(FURTHER_KEYS)
    server.shell(f"{MUSTERS} create -f -", stdin=OBJECTS)
    wait_for_definitions(server, MUSTERS)
    server.shell(f"{MUSTERS} create -f -", stdin=NOTE)
    server.shell(f"""head -c 900000 /dev/urandom >large; {MUSTERS} create secret generic large --from-file large
        {MUSTERS} create deployment web --image web; {MUSTERS} expose deployment web --port 80
        {MUSTERS} create serviceaccount robot; {MUSTERS} create token robot >token""")


def all_objects(server: Enclosure, kubectl: str) -> dict[str, dict]:
    """Returns the objects by their UIDs, without those that expire or that each API server writes for itself."""
    kinds = set(server.shell(f"{kubectl} api-resources --verbs list -o name").split())
    kinds -= {"events", "events.events.k8s.io", "leases.coordination.k8s.io", "componentstatuses"}
    items = json.loads(server.shell(f"{kubectl} get {','.join(kinds)} --all-namespaces -o json"))["items"]
    for item in items:
        del item["metadata"]["resourceVersion"]
    return {item["metadata"]["uid"]: item for item in items if item["metadata"]["name"] != "kubernetes"}


def end(server: Enclosure, finder: str) -> None:
    """Ends the process whose id that command prints."""
    server.shell(f"pid=$({finder}); kill $pid; while [ -e /proc/$pid/exe ]; do sleep 0.2; done")


def copy_to_etcd(server: Enclosure) -> None:
    server.start("etcd", step(3))
    for port in 2379, 2380:
        ask = f"cd move; curl -fsS --http1.1 --cacert etcd.crt https://127.0.0.1:{port}/version"
        wait_until("etcd", partial(server.shell, f"{ask} --cert etcd.crt --key etcd.key"), pause=1)
        assert server.attempt(ask)[0] != 0, "etcd admits a client without the key"
    server.shell("cat >copy", stdin=step(4))
    server.shell("mkdir failing; cat >failing/etcdctl; chmod +x failing/etcdctl", stdin=FAILING_ETCDCTL)
    output = server.shell("PATH=$PWD/failing:$PATH bash copy")
    assert "attempt 2" in output and output.endswith("copied\n"), output
    code, output = server.attempt("bash copy")
    assert code != 0 and "not empty" in output, output


def use_own_api_server(server: Enclosure) -> None:
    assert server.shell(f"{OWN} get events --field-selector metadata.name=old -o name") == ""
    as_robot = "move/kubectl --server https://10.0.0.1:6443 --certificate-authority move/cluster/kubernetes-ca.crt"
    assert "default:robot" in server.shell(f"{as_robot} --token $(cat token) auth whoami")
    server.shell(f"{OWN} create secret generic new; {OWN} scale deployment web --replicas 3; {OWN} delete note first")
    assert server.shell(f"{OWN} get note/first secret/new --ignore-not-found -o name") == "secret/new\n"
    assert server.shell(f"{OWN} get deployment web -o jsonpath={{.spec.replicas}}") == "3"


def go_back(server: Enclosure) -> None:
    end(server, r"ss --no-header --listening --tcp --processes sport 6443 | grep -oP 'pid=\K\d+'")
    server.start("agent", "muster agent")
    wait_until("the agent", lambda: server.shell("muster datastore status"), pause=1)
    server.start("start", "muster kubernetes start")  # It waits in vain for the stand-ins.
    wait_until("muster's API server", lambda: server.shell(f"{MUSTERS} get --raw /readyz"), pause=2)
    found = server.shell(f"{MUSTERS} get note/first secret/new --ignore-not-found -o name")
    assert found == "note.example.org/first\n"


def test_move_to_etcd(server: Enclosure) -> None:
    """Without muster and its files, an API server on etcd shows all objects and takes writes. The way back is open."""
    add_objects(server)
    server.shell(step(1))
    for file in re.findall(r"`(cluster/[\w.-]+|ca\.key)`", PAGE):
        server.shell(f"test -s move/{file}")
    before = all_objects(server, MUSTERS)
    assert {"Note", "Secret", "Deployment", "ClusterRole"} <= {item["kind"] for item in before.values()}
    server.shell(step(2))
    copy_to_etcd(server)

    end(server, "cat /var/lib/muster/agent.lock")
    server.start("apiserver", f"exec unshare --mount bash -e <<'END'\nmount -t tmpfs none /var/lib\n{step(5)}END")
    wait_until("the API server on etcd", lambda: server.shell(f"{OWN} get --raw /readyz"), pause=2)
    after = all_objects(server, OWN)
    print(f"{len(before)} objects before the copy, and {len(after)} after it")
    assert {uid: after.get(uid) for uid in before} == before
    use_own_api_server(server)
    go_back(server)
