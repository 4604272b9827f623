"""The programs that the agent calls print notices, fail and hang, while an application runs."""

import contextlib
from collections.abc import Iterator

import pytest
from cluster import SINGLE, Cluster, objects
from machines import Machine, wait_until
from support import notes
from support.checks import expect, refused, require

PROGRAMS = "/var/lib/muster/programs"
WORDS = "is on fire"
# containerd's own calls of runc have --log, and are never disturbed.
WRAPPER = f"""#!/bin/sh
case " $* " in *" --log "*) exec REAL "$@" ;; esac
case $(cat /run/fault-NAME 2>/dev/null) in
  fails) echo "a first line" >&2; echo "NAME {WORDS}" >&2; exit 2 ;;
  hangs) exec sleep 600 ;;
esac
echo "ERROR: ld.so: object 'libx.so' cannot be preloaded: ignored." >&2
exec REAL "$@"
"""
OBJECTS = """
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: all}
spec: {podSelector: {}, ingress: [{}]}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk}
spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /srv}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: by-hand}
spec: {storageClassName: "", volumeName: disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
"""
METRICS = "curl --silent --unix-socket /var/lib/muster/agent.sock http://localhost/metrics"
ROUTE = "10.244.0.0/16"


def wrap(machine: Machine) -> None:
    """Puts wrappers in the programs' places. From then on, every call prints a notice."""
    places = {name: f"$(command -v {name})" for name in ("ip", "nft", "systemctl")}
    places |= {name: f"{PROGRAMS}/current/{name}" for name in ("ctr", "runc")}
    places["restic"] = f"{PROGRAMS}/restic-*"
    for name, place in places.items():
        path = machine.shell(f"echo {place}").strip()
        machine.shell(
            f"install -D {path} /opt/real/{name}; cat >{path}.new; chmod 755 {path}.new; mv {path}.new {path}",
            stdin=WRAPPER.replace("REAL", f"/opt/real/{name}").replace("NAME", name),
        )


@contextlib.contextmanager
def faults(machine: Machine, **programs: str) -> Iterator[None]:
    for name, fault in programs.items():
        machine.shell(f"echo {fault} >/run/fault-{name}")
    yield
    machine.shell("rm /run/fault-*")


def expect_failing(machine: Machine, condition: str, words: str) -> None:
    series = f'muster_condition_failing{{condition="{condition}",subject="{machine.name}"}} 1'
    wait_until(f"the metric of {condition}", lambda: series in machine.shell(METRICS), seconds=180, pause=1)
    expect(f"{condition} fails in the metric and in health: {words}", machine, "muster health", words, code=1)


def container(machine: Machine) -> str:
    return str(objects(machine, "pods --namespace notes")[0]["status"]["containerStatuses"][0]["containerID"])


@pytest.mark.shape(SINGLE)
def test_bad_programs(cluster: Cluster) -> None:
    """ip, nft, ctr, runc, systemctl and restic misbehave. muster says so, loses nothing, and recovers by itself."""
    server = cluster.machines[0]
    notes.deploy(server, "first")
    notes.begin_backups(server)
    server.shell(f"{notes.KUBECTL} create --validate=false -f -", stdin=OBJECTS)
    first = container(server)
    wrap(server)
    expect("a claim that is not saved is named", server, "muster volume list", "not saved", "notes/by-hand")

    with faults(server, ip="hangs", nft="fails", ctr="fails", restic="fails"):
        server.shell(f"/opt/real/ip route flush {ROUTE}")
        refused("a backup fails in restic's words", server, "muster backup", f"restic {WORDS}")
        expect_failing(server, "policy-rules", f"nft {WORDS}")
        expect("the doctor knows it, too", server, "muster doctor || true", "MU-K8S-13", f"nft {WORDS}")
        server.shell("rm /run/fault-nft /run/fault-restic")
        notes.write(server, "second")
        expect("a backup does not wait for an ip that hangs", server, "muster backup", "Saved", "saved: notes/by-hand")
        expect_failing(server, "pod-network", "ip did not end in time")
        expect_failing(server, "local-images", f"ctr {WORDS}")
    expect("all recovers by itself", server, "muster health")
    expect("the route is back", server, f"ip route show {ROUTE}", ROUTE)
    require("the application has run all the time", container(server) == first)

    with faults(server, runc="fails"):
        refused("stop does not claim that the pods have ended", server, "muster stop", f"runc {WORDS}")
    expect("a second stop ends them", server, "muster stop", "its pods are stopped")
    require("no process of a pod is left", server.attempt("grep -qa 'http[d]' /proc/[0-9]*/cmdline")[0] != 0)
    with faults(server, systemctl="fails"):
        refused("start fails in systemctl's words", server, "muster start", f"systemctl {WORDS}")
    notes.write(server, "third")
    cluster.type(server, f"muster volume restore {notes.CLAIM}")
    notes.require("Kubernetes has started by itself, and the backup is whole", server, "second")
