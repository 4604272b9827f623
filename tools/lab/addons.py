"""muster's own runtime, network, DNS and storage do what the manual says."""

import json
import time

from checks import expect
from cluster import FULL, PAIR, Cluster, objects
from machines import LabError, Machine, wait_until
from scenes import scene
from traffic import web_pod
from truth import check_whole, check_without_network

VOLUMES = "/var/lib/muster-volumes"
WRITER = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: writer}
spec:
  nodeSelector: {kubernetes.io/hostname: n4}
  terminationGracePeriodSeconds: 0
  securityContext: {runAsUser: 1000}
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  containers:
    - name: writer
      image: busybox:lab
      args: [sh, -c, "echo written >>/data/file; exec /busybox sleep 9999"]
      volumeMounts: [{name: data, mountPath: /data}]
"""
# Prints what pods leave on a machine.
LEFTOVERS = """
pgrep --list-name 'pause|busybox|containerd-shim' || true
grep -E '/run/muster|/var/lib/kubelet/|/run/netns/' /proc/mounts || true
ip route show proto 77; ip -brief link | grep -E 'muster|veth' || true
nft list tables | grep muster || true; iptables-save | grep -E 'KUBE|CNI|muster' || true
ls /etc/cni/net.d
"""


def seconds_to_pod(asked: Machine, node: Machine, since: float) -> float:
    """Runs a pod on a node until it has resolved a name, and returns the seconds since that moment."""
    script = "until /busybox nslookup -timeout=1 kubernetes.default.svc.cluster.local; do /busybox sleep 0.2; done"
    container = {"name": "first", "image": "busybox:lab", "args": ["sh", "-c", script]}
    spec = {"nodeSelector": {"kubernetes.io/hostname": node.name}, "restartPolicy": "Never", "containers": [container]}
    pod = json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "first"}, "spec": spec})
    asked.shell("muster kubectl create --validate=false -f -", stdin=pod)
    logs = "cat /var/log/pods/default_first_*/first/0.log"
    wait_until("its answer", lambda: "10.96.0.1\n" in node.shell(logs), pause=0.2)
    seconds = time.monotonic() - since
    asked.shell("muster kubectl delete pod first")
    return seconds


def check_add_ons(cluster: Cluster) -> None:
    """The cluster is whole, and is so again afterwards."""
    server, worker = cluster.machines[1], cluster.worker
    expect("status lists the add-ons", worker, "muster status", "addons: network dns hostpath-storage network-policy")
    server.shell("muster kubectl apply -f -", stdin=WRITER)
    expect("a pod writes to its volume", worker, f"cat {VOLUMES}/pvc-*/file", "written")
    expect("remove-node names the volume", server, "muster remove-node n4 --force --dry-run", "data of default/data")
    expect("what-if names the volume", server, "muster what-if fail n4", "data of default/data")
    server.shell("muster kubectl delete pod/writer pvc/data")
    expect("a deleted volume is in the trash", worker, f"cat {VOLUMES}/trash/pvc-*/file", "written")
    wait_until("the end of the volume", lambda: not objects(server, "pv"), pause=1)

    pod = web_pod(worker)
    cluster.type(worker, "muster kubernetes restart containerd")
    cluster.wait_until_whole(server)
    if web_pod(worker) != pod:
        raise LabError("a restart of containerd ended a pod")
    print("holds: pods survive a restart of containerd")


@scene(FULL)
def reports(cluster: Cluster) -> None:
    """What muster reports of a new cluster and of its add-ons is true."""
    check_whole(cluster)
    check_add_ons(cluster)


def require_contact(cluster: Cluster, what: str, among: list[Machine] | None = None) -> None:
    """Waits until every machine and every web pod gets the page of every web pod."""
    clients = {each: f"nsenter --net --target {web_pod(each)}" for each in among or cluster.machines}
    pods = [each.shell(f"{enter} hostname -I").split()[0] for each, enter in clients.items()]
    fetch = "curl --silent --show-error --max-time 2 --fail-early " + " ".join(pods)
    wait_until(what, lambda: all(each.shell(f"{fetch}; {enter} {fetch}") for each, enter in clients.items()), 60)
    print(f"holds: {what}")


@scene(PAIR)
def network(cluster: Cluster) -> None:
    """Pods reach one another directly and through the tunnel, whatever others do to the kernel."""
    server, worker = cluster.machines[0], cluster.worker
    for machine in cluster.machines:
        machine.shell("iptables --policy FORWARD DROP; sysctl net.ipv4.conf.all.rp_filter=1")
    require_contact(cluster, "direct routes work beside Docker's rule")
    cluster.type(server, "muster set network=tunnel")
    expect("routes lead into the tunnel", worker, "ip route show proto 77", "dev muster0")
    require_contact(cluster, "the tunnel works")
    for what, damage in {
        "the tunnel's link goes down": "ip link set muster0 down",
        "the tunnel is deleted": "ip link delete muster0",
        "a firewall is reloaded": "nft delete table inet muster; iptables --flush FORWARD",
    }.items():
        worker.shell(damage)
        require_contact(cluster, f"the network is back after {what}")
    # Members send no ARP through the tunnel.
    chain = "add chain arp lab input { type filter hook input priority 0; }"
    worker.shell(f"nft 'add table arp lab; {chain}; add rule arp lab input iifname muster0 counter'")
    counter = "nft list table arp lab"
    stranger = "ip link add x up type vxlan id 1 remote 10.0.0.4 dstport 8473; ip address add 192.0.2.1/24 dev x"
    before = worker.shell(counter)
    Machine("desk").shell(f"{stranger}; curl --silent --max-time 2 192.0.2.2 || true; ip link delete x")
    if worker.shell(counter) != before:
        raise LabError("the tunnel takes packets from a machine that is no member")
    worker.shell("nft delete table arp lab")
    print("holds: the tunnel takes packets from members only")
    cluster.type(server, "muster set network=on")
    worker.shell("ip link set eth0 down; ip link set eth0 up; ip route add default via 10.0.0.254")
    require_contact(cluster, "the network is back after the link went down")
    worker.power_off()
    for machine in cluster.servers:
        machine.unplug()
    worker.boot()
    expect("a node has its routes without a control plane", worker, "ip route show proto 77", "via 10.0.0.1 ")
    for machine in cluster.servers:
        machine.plug()
    cluster.wait_until_whole(server)


@scene(PAIR)
def disable(cluster: Cluster) -> None:
    """The add-ons go and come again, and muster says what is true meanwhile."""
    server = cluster.machines[0]
    cluster.type(server, "muster disable network dns hostpath-storage")
    check_without_network(cluster)
    own = "muster kubectl get storageclass,service,endpointslice -A -l app.kubernetes.io/managed-by=muster"
    expect("the objects are gone", server, own, "No resources")
    cluster.type(server, "muster enable network dns hostpath-storage")
    cluster.wait_until_whole(server)
    require_contact(cluster, "the pods reach one another again")


def require_clean(machine: Machine, after: str) -> None:
    def is_clean() -> bool:
        if left := machine.shell(LEFTOVERS):
            raise LabError(left)
        return True

    wait_until(f"a clean {machine.name} after {after}", is_clean, seconds=30, pause=1)
    print(f"holds: {after} leaves no container, mount, route or rule")


@scene(PAIR)
def replace(cluster: Cluster) -> None:
    """A worker with a volume is stopped, purged, and replaced by a machine that lacks the data."""
    server, worker = cluster.machines[0], cluster.worker
    server.shell("muster kubectl apply -f -", stdin=WRITER)
    expect("a pod writes to its volume", worker, f"cat {VOLUMES}/pvc-*/file", "written")
    cluster.type(worker, "muster stop")
    require_clean(worker, "stop")
    cluster.type(worker, "muster start")
    expect("the volume has kept its data", worker, f"cat {VOLUMES}/pvc-*/file", "written\nwritten")
    pods = server.shell("muster kubectl get node n4 --output jsonpath={.spec.podCIDR}")
    worker.shell("dpkg --purge muster")
    require_clean(worker, "purging the package")
    if worker.path("/var/lib/kubelet").exists() or worker.path("/var/log/pods").exists():
        raise LabError("a purge leaves the files of pods")
    worker.shell(f"mv {VOLUMES} /root/volumes; dpkg --install --force-unsafe-io /shared/muster.deb")
    wait_until("the replacement", lambda: cluster.join(worker, "--replace n4"), pause=5)
    expect("the volume is reported as lost", server, "muster health", "data of default/data was on n4", code=1)
    expect("the new machine has the old range", worker, "cat /etc/cni/net.d/*", pods)
    if worker.path(VOLUMES).exists():
        raise LabError("the new machine has an empty folder in place of the data")
    worker.shell(f"mv /root/volumes {VOLUMES}")
    expect("the pod goes on once the folder is back", worker, f"cat {VOLUMES}/pvc-*/file", "written\n" * 3)
    server.shell("muster kubectl delete pod/writer pvc/data")
    cluster.wait_until_whole(server)
