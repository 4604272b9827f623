"""A node's whole life: its unattended installation, new roles, a stop, its successor, and a purge."""

import json
import os
import shutil
import time
from concurrent.futures import ThreadPoolExecutor

import bare
import machines
import mirror
from applications import image_archive
from checks import expect, refused, require
from cluster import NONE, PAIR, SINGLE, Cluster
from machines import DESK, LAB, ROOT, Machine, binaries, wait_until, write
from page import File
from reader import follow, section
from registry import add_image
from scenes import scene
from traffic import Traffic

PROCESSES = "systemctl show --property MainPID --value muster-kubelet muster-kube-proxy muster-coredns"
HOOKS = """
apiVersion: v1
kind: Pod
metadata: {name: hooks}
spec:
  terminationGracePeriodSeconds: 5
  volumes: [{name: notes, hostPath: {path: /srv/notes, type: DirectoryOrCreate}}]
  containers:
    - name: exec
      image: busybox:lab
      args: [sleep, "999"]
      volumeMounts: [{name: notes, mountPath: /notes}]
      lifecycle:
        preStop: {exec: {command: [/busybox, sh, -c, "/busybox nslookup web.default.svc.cluster.local >/notes/exec"]}}
    - name: http
      image: busybox:lab
      args: [sh, -c, "exec /busybox httpd -f -vv -p 81 2>/notes/http"]
      ports: [{name: admin, containerPort: 81}]
      volumeMounts: [{name: notes, mountPath: /notes}]
      lifecycle: {preStop: {httpGet: {path: /goodbye, port: admin}}}
"""
KERNEL = "sysctl -n net.ipv4.conf.all.route_localnet net.netfilter.nf_conntrack_tcp_timeout_syn_sent | xargs"


@scene(NONE)
def unattended(_: Cluster) -> None:
    """Three machines run the manual's script at once, and again. Then all are switched off and on."""
    names, token = ["n1", "n2", "n3"], os.urandom(16).hex()
    bare.up(names, shutil.copyfile(LAB / "shared/muster.deb", LAB / "muster_lab.deb"))
    (script,) = (step.text for step in section("Unattended", "How do I install") if isinstance(step, File))

    def boot(name: str) -> str:
        Machine(name).shell("umask 077; cat >/root/token", stdin=token)
        write(Machine(name).path("/root/install.sh"), script)
        # As cloud-init runs it: in a unit, without a terminal or a home.
        return Machine(name).shell("systemd-run --wait --pipe --quiet sh /root/install.sh 2>&1 </dev/null")

    server = Machine("n1")
    with ThreadPoolExecutor() as pool:
        require("the joins wait for the first server", "waiting: 10.0.0.1" in "".join(pool.map(boot, names)))
        server.shell("muster status --wait-available --timeout 4m; muster health --wait --timeout 4m")
        state = f"muster token list; muster get; {PROCESSES} muster; cat /var/lib/muster/agent.yaml"
        before = [Machine(name).shell(state) for name in names]
        list(pool.map(boot, names))
    require("a second run changes nothing", before == [Machine(name).shell(state) for name in names])
    labelled = "muster kubectl get nodes -l node-role.kubernetes.io/edge,disk=ssd -o name | wc -l"
    expect("all have their labels", server, labelled, "3")
    refused("other labels get the right advice", server, "muster init --label disk=hdd", "kubectl label")
    follow("Operating", "How do I switch")


@scene(PAIR)
def roles(cluster: Cluster) -> None:
    """A change of role costs the node's own pods no request. A budget that blocks a drain is named."""
    server, worker = cluster.machines
    before, start = worker.shell(PROCESSES), time.time()
    traffic = Traffic(cluster.machines, server)
    try:
        for role in "control-plane", "worker":
            cluster.type(server, f"muster role n4 {role} --yes --timeout 3m && muster health --wait --timeout 4m")
            wait_until("its components", lambda: "starting" not in worker.shell("muster kubernetes status"), pause=1)
    finally:
        requests = [each for each in traffic.stop() if each.kind in ("web", "dns")]
    failed = [each for each in requests if each.error]
    require(f"none of {len(requests)} requests and queries fails in {time.time() - start:.0f} s {failed}", not failed)
    require("its kubelet, kube-proxy and CoreDNS have not restarted", worker.shell(PROCESSES) == before)
    # The archive has the CA of the node's own first cluster.
    files = worker.shell("find /var/lib/muster -path '*/archive' -prune -o -print").split()
    keys = [path for path in files if path.endswith(("/ca.key", "account.key", "encryption.yaml", "apiserver.pem"))]
    require(f"it has no key of a server left {keys}", not keys)
    require("and none of its programs", worker.attempt("pgrep 'kube-(apis|contr|sched)'")[0] == 1)

    server.shell("muster kubectl create pdb web --selector app=web --min-available 2")
    server.shell("systemd-run --unit drain muster maintenance enter n4 --drain")
    expect("status names the budget", server, "muster status", "budget default/web blocks the drain of n4")
    server.shell("muster maintenance exit n4")

    cluster.type(server, "muster init --dedicated-servers")
    machines.up(["n5"], LAB / "shared/muster.deb")
    cluster.join(Machine("n5"), "--taint gpu=true:NoSchedule --label node-role.kubernetes.io/gpu")
    taints = "muster kubectl get nodes -o jsonpath='{range .items[*]}{.metadata.name}={.spec.taints[*].key};{end}'"
    expect("taints are as asked", server, taints, "n1=node-role.kubernetes.io/control-plane;n4=;n5=gpu;")
    expect("a worker has its role label", server, "muster kubectl get node n5", " gpu ")


@scene(PAIR)
def successor(cluster: Cluster) -> None:
    """The only server hands all over to a new one, which finds the worker that was off meanwhile."""
    old, worker = cluster.machines
    old.path("/root/shop.tar").write_bytes(image_archive("shop:1"))
    old.shell("muster images import /root/shop.tar; muster kubectl create configmap note --from-literal a=kept")
    old.shell("muster kubectl delete configmap note")
    worker.sync()
    worker.power_off()
    machines.up(["n2"], LAB / "shared/muster.deb")
    new, images = Machine("n2"), "/var/lib/muster/images"
    new.shell(f"install -d -m 700 /var/lib/muster {images}; mount -t tmpfs -o size=1m,mode=700 disk {images}")
    cluster.servers.append(new)
    cluster.join(new, "--timeout 3m")
    for command in "leave", "role n1 worker":
        refused(f"{command} keeps the last copy", old, f"muster {command} --yes --timeout 8s", "only n1 has", "shop:1")
    new.shell(f"mount -o remount,size=1g {images}")
    expect("with room there, it leaves", old, "muster leave --yes --timeout 3m", "n4 is out of contact", "has left")
    old.scrap()
    worker.boot()
    expect("the worker finds the new server", worker, "cat /var/lib/muster/args/traefik/provider.yaml", "10.0.0.2:")
    cluster.type(new, "muster remove-node n1 --yes && muster health --wait --timeout 4m")
    expect("the image is there", new, "muster ctr images list --quiet", "shop:1")
    new.shell("muster undo configmap/note --yes")
    expect("so is the history", new, "muster kubectl get configmap note -o yaml", "kept")


@scene(SINGLE)
def chores(cluster: Cluster) -> None:
    """The pages for operators and for those who move here, real archives, preStop hooks, and a purge."""
    server, desk = cluster.machines[0], Machine("desk")
    bare.add_busybox()
    bare.configure_podman()
    source = f"docker://{DESK}:5000/library/busybox:lab"
    copy = f"skopeo --insecure-policy copy --src-tls-verify=false {source}"
    save = f"podman tag $(podman pull --quiet docker.io/busybox:lab) $name; podman save -o {LAB}/shared/image $name"
    for name, command in {
        "short:1": f"{copy} oci-archive:{LAB}/shared/image:$name",
        "plain:1": f"{copy} docker-archive:{LAB}/shared/image:$name",
        "localhost/oci:1": f"{save} --format oci-archive",
    }.items():
        desk.shell(f"{bare.DESK_LOGIN}\nname={name}; rm -f {LAB}/shared/image; {command}")
        start = f"muster kubectl run try --image {name} --image-pull-policy Never --restart Never --rm -i -- echo ran"
        expect(f"an archive with {name} runs", server, f"muster images import /shared/image; {start}", "ran")

    write(server.path("/root/zones"), "# ours\n\ncorp.example {\n  froward . 10.0.0.53\n}\n")
    refused("an error names the operator's line", server, "muster set dns.zones=/root/zones", "dns.zones, line 4")

    follow("Operating", "How do I use kubectl")
    write(LAB / "shared/ann.conf", server.shell("cat /root/ann.conf"))
    laptop = f"{binaries()}/kubectl --kubeconfig {LAB}/shared/ann.conf --cache-dir {bare.DESK_HOME}"
    by_name = f"--server https://{server.address}:6443 --tls-server-name k8s.example.org"
    expect("a laptop verifies the name", desk, f"{laptop} {by_name} get nodes", "n1")
    follow("Operating", "Where is each log?")
    server.shell("mkdir /tmp/old; echo moved >/tmp/old/note; tar -C /tmp/old -cf /root/data.tar .")
    follow("Migrating", "How do volumes move over?")

    server.shell("muster kubectl apply -f -; muster kubectl wait --for condition=Ready --timeout 3m pod/hooks", HOOKS)
    server.shell("mkdir -p /mnt/ssd /var/ssd; mount --bind /var/ssd /mnt/ssd")
    follow("Operating", "How do I put images")
    expect("stop has run a hook, with DNS", server, "cat /srv/notes/*", "10.96.0.80")
    server.shell("muster kubectl wait --for condition=Ready --timeout 3m pod/hooks")
    wait_until("its server", lambda: server.shell("pgrep --full '[h]ttpd -f -vv'"))
    expect("the kernel has Kubernetes's settings", server, KERNEL, "1 4")
    require("a purge gives no advice to start", "muster start" not in server.shell("dpkg --purge muster"))
    expect("it has run a hook by HTTP", server, "cat /srv/notes/http", "/goodbye")
    expect("and puts the settings back", server, KERNEL, "0 120")


@scene(SINGLE)
def pins(cluster: Cluster) -> None:
    """tools/check-pins finds what a mirror lacks, and settings choose other versions."""
    server, desk = cluster.machines[0], Machine("desk")
    table = LAB / "shared/pins.json"
    write(table, server.shell("muster version --pins -o json"))
    add_image(next(pin["image"] for pin in json.loads(table.read_text())["pins"] if pin["name"] == "traefik"), [table])
    check = f"python3 {ROOT}/tools/check-pins --table {table} --from {mirror.ADDRESS} --registry http://{DESK}:5000"
    expect("whole pins pass, and newer patches are named", desk, f"{check} runc coredns", "runc", "newer", code=3)
    expect("an image for one processor fails", desk, f"{check} traefik", "lacks arm64", code=1)
    refused("a name is checked", server, "muster set version.rnuc=1.4.9", "version --pins")
    said = cluster.type(server, "muster set version.runc=1.4.9")
    advice = next(line for line in said.splitlines() if "next upgrade" in line).split(": ")[-1]
    cluster.type(server, f"{advice} --no-backup")
    expect("the upgrade asks for that version", server, "cat /var/lib/muster/programs/*/request", "/v1.4.9/runc")
