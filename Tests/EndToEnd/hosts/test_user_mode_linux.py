"""Machines with their own kernel and clock, by tools/lab/uml: cgroup v2, a wrong date, NFS, and a slow link."""

import contextlib
import json
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import bare
import mirror
import networks
import pytest
from bucket import BUCKET, CREDENTIALS, SET, offer_restic
from cluster import SINGLE, Cluster, objects, stock_desk
from machines import DESK, INSTALL, LAB, TOOLS, LabError, Machine, desk, run, share, wait_until, write
from support.checks import expect, refused, require
from support.encryption import require_stage
from support.reader import follow

HEALTHY = "muster health --wait --timeout 280s"
BOOT_ID = "cat /proc/sys/kernel/random/boot_id"
SERVICE = "10.96.0.81"
# It serves its volume, where a counter goes on after each start.
COUNTER = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: counter}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Service
metadata: {name: counter}
spec: {clusterIP: 10.96.0.81, selector: {app: counter}, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: counter}
spec:
  selector: {matchLabels: {app: counter}}
  template:
    metadata: {labels: {app: counter}}
    spec:
      nodeSelector: {kubernetes.io/hostname: n5}
      terminationGracePeriodSeconds: 1
      volumes: [{name: data, persistentVolumeClaim: {claimName: counter}}]
      containers:
        - name: counter
          image: busybox:1.37
          command: [sh, -c, "echo start >>/data/starts; sync; exec httpd -f -h /data"]
          volumeMounts: [{name: data, mountPath: /data}]
          resources: {limits: {memory: 32Mi, cpu: 500m}}
"""
IN_COUNTER = "muster kubectl exec deployment/counter --"
IN_WEB = "muster kubectl exec deployment/web -- /busybox"
CLOCK = """[Unit]
DefaultDependencies=no
Before=sysinit.target
[Service]
Type=oneshot
ExecStart=date --set @{seconds}
[Install]
WantedBy=sysinit.target
"""


@pytest.fixture(scope="module", autouse=True)
def user_mode_linux(install: Callable[..., str], lab_session: None) -> None:
    install("uml", "install")


class Board(Machine):
    """A machine of tools/lab/uml. Its files are reached only through `shell`."""

    def enter(self) -> list[str]:
        return [str(TOOLS / "uml"), "on", self.name]

    def boot(self) -> None:
        run(TOOLS / "uml", "boot", self.name)

    def power_off(self) -> None:
        run(TOOLS / "uml", "power-off", self.name)

    def reboot(self) -> None:
        before = self.shell(BOOT_ID)
        self.shell("systemd-run --no-block systemctl reboot")
        wait_until("the reboot", lambda: self.shell(BOOT_ID) != before, pause=2)


@contextlib.contextmanager
def boards(*names: str) -> Iterator[list[Board]]:
    """Boots machines with muster's package, and saves their journals if the test fails."""

    def start(name: str) -> Board:
        Board(name).boot()
        Board(name).shell(f"{INSTALL}; sync")
        return Board(name)

    desk()
    bare.add_busybox()
    with ThreadPoolExecutor() as pool:
        started = list(pool.map(start, names))
    try:
        yield started
    except LabError:
        for board in started:
            with contextlib.suppress(LabError):
                write(LAB / f"journals/boards/{board.name}.log", board.shell("journalctl --output short-precise"))
        raise


def require_counter(server: Machine, after: str, starts: int) -> int:
    """Waits until the counter has started more often than that, and returns how often."""

    def count() -> int:
        return server.shell(f"curl --silent --show-error --fail --max-time 5 {SERVICE}/starts").count("start")

    wait_until(f"the counter after {after}", lambda: count() > starts, seconds=300, pause=2)
    server.shell(HEALTHY)
    print(f"{time.strftime('%T')} holds: the pod serves its data, and muster is healthy, after {after}")
    return count()


def join_with_counter(cluster: Cluster, board: Board, options: str = "") -> int:
    cluster.join(board, f"--timeout 4m {options}")
    cluster.machines[0].shell("muster kubectl apply -f -", stdin=COUNTER)
    return require_counter(cluster.machines[0], "the join", 0)


def check_limits_and_pause(server: Machine) -> None:
    limits = f"{IN_COUNTER} cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/cpu.max"
    expect("the pod has its limits in cgroup v2", server, limits, str(32 << 20), "50000 100000")
    BUCKET.start()
    offer_restic()
    server.shell("cat >/root/s3.env", stdin=CREDENTIALS)
    said = server.shell(f"{SET} 2>&1; muster volume list")
    require("a backup saves its volume in a pause", "1 volume" in said and "live" not in said)


@pytest.mark.shape(SINGLE)
def test_board_worker(cluster: Cluster) -> None:
    """A worker with cgroup v2 and Debian 13: limits, a backup, DNS, a policy, the tunnel, stop, reboot, power cut."""
    server = cluster.machines[0]
    with boards("n5") as (board,):
        board.shell("printf '127.0.1.1 git.example.com\\n10.0.0.77 nas.example.com\\n' >>/etc/hosts")
        starts = join_with_counter(cluster, board)
        versions = "/var/lib/muster/programs/current/runc --version | head -1"
        print(board.shell(f"uname -r; cat /etc/debian_version; nft --version; {versions}"), end="")
        expect("systemd-resolved gives a private answer", board, "busybox nslookup git.example.com", "127.0.1.1")
        refused("a pod gets the DNS server's", server, f"{IN_COUNTER} nslookup git.example.com.", "NXDOMAIN")
        expect("and the other lines of /etc/hosts", server, f"{IN_COUNTER} nslookup nas.example.com.", "10.0.0.77")
        check_limits_and_pause(server)

        fetch = f"{IN_WEB} timeout 3 /busybox wget -qO- {SERVICE}/starts"
        cluster.type(server, "muster set network=tunnel")
        expect("the route leads into the tunnel", board, "ip route get 10.244.0.9", "muster0")
        wait_until("a page through the tunnel", lambda: server.shell(fetch))
        policy = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "closed"}}
        server.shell("muster kubectl apply -f -", stdin=json.dumps(policy | {"spec": {"podSelector": {}}}))
        wait_until("a forbidden connection", lambda: server.attempt(fetch)[0] != 0)
        server.shell("muster kubectl delete networkpolicy closed")
        wait_until("an allowed connection", lambda: server.shell(fetch))
        print("holds: pods talk through the tunnel, unless a NetworkPolicy forbids it")

        server.attempt(f"{IN_COUNTER} dd if=/dev/zero of=/dev/null bs=64M count=1")
        # On a busy machine, containerd can miss the event, and give the reason Error instead of OOMKilled.
        expect("the limit of memory holds", board, "dmesg", "Memory cgroup out of memory")
        expect("and ends the container", server, "muster kubectl get pod -l app=counter -o yaml", "exitCode: 137")
        starts = require_counter(server, "that", starts)
        expect("stop ends the pods", board, "muster stop; ! pgrep httpd")
        board.shell("muster start")
        starts = require_counter(server, "stop and start", starts)
        board.reboot()
        starts = require_counter(server, "a reboot", starts)
        board.power_off()
        board.boot()
        require_counter(server, "a power cut", starts)


@pytest.mark.usefixtures("lab")
def test_board_server(package: Path) -> None:
    """The control plane itself has cgroup v2: init, limits, a backup, and a power cut."""
    stock_desk()
    share(package)
    with boards("n5") as (board,):
        run(*board.enter(), "muster", "init", "--from", mirror.ADDRESS, limit=900)
        board.shell(f"muster set registry.docker.io=http://{DESK}:5000; muster kubectl apply -f -", stdin=COUNTER)
        starts = require_counter(board, "init", 0)
        check_limits_and_pause(board)
        board.power_off()
        board.boot()
        require_counter(board, "a power cut", starts)


@pytest.mark.shape(SINGLE)
def test_board_clock(cluster: Cluster) -> None:
    """A worker boots in 1970, then in the last year, and is set right a minute later each time."""
    server = cluster.machines[0]
    with boards("n5") as (board,):
        starts = join_with_counter(cluster, board)
        for seconds in 3600, int(time.time()) - 366 * 86400:
            unit = CLOCK.format(seconds=seconds)
            board.shell("cat >/etc/systemd/system/clock.service; systemctl enable clock; sync", stdin=unit)
            board.power_off()
            board.boot()
            require(f"it boots on {board.shell('date +%F').strip()}", int(board.shell("date +%s")) < seconds + 900)
            wait_until("its first minute", lambda: float(board.shell("cat /proc/uptime").split()[0]) > 60, pause=3)
            print(f"  by then, the pod {'runs' if board.attempt('pgrep httpd')[0] == 0 else 'does not run'}")
            board.shell(f"date --set @{time.time():.3f}")
            starts = require_counter(server, "the clock was set", starts)
            server.shell("muster kubectl delete pod -l app=counter")
            starts = require_counter(server, "its replacement", starts)


@pytest.mark.shape(SINGLE)
def test_board_wireguard(cluster: Cluster, install: Callable[..., str]) -> None:
    """The kernel's WireGuard carries the pods' traffic, also after a boot with the clock of the last day."""
    server = cluster.machines[0]
    install("install", "--networks")
    networks.add_wireguard(server)
    with boards("n5") as (board,):
        starts = join_with_counter(cluster, board)
        cluster.type(server, "muster set network.encryption=on")
        require_stage([server, board], "sealed")
        expect("the device is the kernel's", board, "ip -oneline link show type wireguard", "muster1")
        expect("the route leads into it", board, "ip route get 10.244.0.9", "muster1")
        require_counter(server, "the switch", starts - 1)

        unit = CLOCK.format(seconds=int(time.time()) - 86400)
        board.shell("cat >/etc/systemd/system/clock.service; systemctl enable clock; sync", stdin=unit)
        board.power_off()
        board.boot()
        require("its clock is behind", int(board.shell("date +%s")) < time.time() - 80000)
        # To the server's address among the pods. Its own pods need not run yet.
        knock = "busybox ping -c 1 -W 2 10.244.0.0"
        wait_until("an answer through WireGuard", lambda: board.attempt(knock)[0] == 0, 300)
        print("holds: a node with an old clock shakes hands again")
        board.shell(f"date --set @{time.time():.3f}")
        starts = require_counter(server, "the clock was set", starts)

        cluster.type(server, "muster unset network.encryption")
        require_stage([server, board], "plain")
        require_counter(server, "the switch back", starts - 1)
        refused("the device is gone", board, "ip link show muster1", "does not exist")


@pytest.mark.shape(SINGLE)
def test_board_nfs(cluster: Cluster) -> None:
    """Two workers mount one claim by NFS. One dies, and then the file server is away."""
    server = cluster.machines[0]

    def running() -> list[str]:
        pods = objects(server, "pods -l app=files --field-selector status.phase=Running")
        return sorted(pod["spec"]["nodeName"] for pod in pods if "deletionTimestamp" not in pod["metadata"])

    with boards("n5", "n6", "n9") as (first, second, nas):
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda board: cluster.join(board, "--timeout 4m"), (first, second)))
        server.shell(f"muster set dedicated-servers=on; {HEALTHY}")
        follow("Tasks/SharedStorage", "Set up NFS", lambda name: nas if name == "nas" else server)
        require("both workers mount the claim", running() == ["n5", "n6"])
        second.power_off()
        began = time.monotonic()
        wait_until("the pod's failover", lambda: running() == ["n5", "n5"], seconds=240, pause=2)
        print(f"holds: the dead worker's pod runs on the other one after {time.monotonic() - began:.0f} s")
        expect("with the same files", nas, "ls /srv/shared | wc -l", "3")
        second.boot()
        server.shell(HEALTHY)

        nas.unplug()
        wait_until("the alert", lambda: "the file server 10.0.0.9" in server.attempt("muster status")[1], pause=5)
        print("holds: status names the file server for which running pods wait")
        server.shell("muster kubectl scale deployment files --replicas 3")
        wait_until("health to name it", lambda: "does not start on" in server.attempt("muster health")[1], 400, pause=5)
        print("holds: health names a pod that cannot mount its volume")
        began = time.monotonic()
        code, said = first.attempt("muster stop")
        print(f"  stop ends after {time.monotonic() - began:.0f} s, with {code}: {said.strip()}")
        require("stop succeeds only if the pods are gone", code != 0 or first.attempt("pgrep -f '[/]data/'")[0] == 1)
        expect("the agent still answers", first, "muster status", "n5")
        expect("a worker leaves meanwhile", second, "muster leave --yes --timeout 2m", "has left")
        second.power_off()
        nas.plug()
        first.shell("muster start")
        server.shell("muster remove-node n6 --yes")
        wait_until("all pods", lambda: running() == ["n5"] * 3, seconds=300, pause=2)
        server.shell(HEALTHY)
        print("holds: all pods run once the file server is back")


def lay_slow_link(board: Board, gateway: Board, server: Machine) -> None:
    """The board reaches the server only through WireGuard: 80 ms there and back, 1 % loss each way, an MTU of 1,280."""
    keys = [each.shell("umask 077; wg genkey | tee /root/key | wg pubkey").strip() for each in (board, gateway)]
    for own, other, key in (board, gateway, keys[1]), (gateway, board, keys[0]):
        own.shell(
            f"""ip link add wg0 mtu 1280 type wireguard
            wg set wg0 private-key /root/key listen-port 51820 \\
              peer {key} endpoint {other.address}:51820 allowed-ips 10.9.0.0/24,{server.address}/32
            ip address add 10.9.0.{own.name[1:]}/24 dev wg0; ip link set wg0 up
            tc qdisc add dev wg0 root netem delay 40ms loss 1%"""
        )
    board.shell(f"ip route add {server.address} dev wg0")
    gateway.shell("sysctl net.ipv4.ip_forward=1")
    server.shell(f"ip route add 10.9.0.0/24 via {gateway.address}")


@pytest.mark.shape(SINGLE)
def test_board_far(cluster: Cluster) -> None:
    """A worker behind a slow WireGuard link joins, exchanges large answers, and is never taken for down."""
    server = cluster.machines[0]
    with boards("n5", "n6") as (board, gateway):
        lay_slow_link(board, gateway, server)
        board.shell(f"muster init --fetch-only --from {mirror.ADDRESS}")
        join_with_counter(cluster, board, "--address 10.9.0.5")
        sums = {
            server.shell(f"{IN_COUNTER} sh -c 'head -c 1000000 /dev/urandom | tee /data/large | md5sum'"),
            server.shell(f"{IN_WEB} sh -c '/busybox wget -qO /www/large {SERVICE}/large; /busybox md5sum </www/large'"),
        }
        began, rounds = time.monotonic(), 0
        while time.monotonic() < began + 90:
            sums.add(server.shell(f"{IN_COUNTER} sh -c 'wget -qO- web/large | md5sum'"))
            rounds += 1
        require(f"answers of 1 MB arrive whole in both directions, {rounds + 1} times", len(sums) == 1)
        require("the worker was never taken for down", "node.down" not in server.shell("muster events -n 1000"))
        expect("muster is healthy", server, "muster health")
