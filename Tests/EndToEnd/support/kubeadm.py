"""Machines as kubeadm needs them: Debian's containerd, a kubelet's unit, and images of the lab's programs."""

import json
import tempfile
from collections.abc import Sequence
from pathlib import Path

import machines
from applications import loader
from cluster import ready_condition
from machines import DESK, Machine, binaries, run, wait_until, write
from registry import add_image

KUBECTL = "kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout 10s"
CONTROL_PLANE = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"]
BUSYBOX = Path("/bin/busybox")
IDLE = "#!/busybox sh\nexec /busybox sleep 999999\n"
CONTAINERD = f"""
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "PAUSE"
restrict_oom_score_adj = true
cni.bin_dir = "/usr/lib/cni"
registry.mirrors."docker.io".endpoint = ["http://{DESK}:5000"]
registry.mirrors."registry.k8s.io".endpoint = ["http://{DESK}:5000"]
"""
# The unit of Kubernetes's own package, with the cgroup driver of that containerd.
KUBELET = """
[Service]
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
ExecStart=/media/kubernetes/kubelet --config /var/lib/kubelet/config.yaml --kubeconfig /etc/kubernetes/kubelet.conf \\
  --bootstrap-kubeconfig /etc/kubernetes/bootstrap-kubelet.conf --cgroup-driver cgroupfs --fail-swap-on=false \\
  $KUBELET_KUBEADM_ARGS
Restart=always
RestartSec=1
[Unit]
StartLimitIntervalSec=0
[Install]
WantedBy=multi-user.target
"""
PROGRAMS = {
    # The lab's kernel is whatever this computer has.
    "kubeadm": """case $1 in init | join) [ "$2" = phase ] || set -- "$@" --ignore-preflight-errors SystemVerification
        esac; exec /media/kubernetes/kubeadm "$@" """,
    "kubelet": 'exec /media/kubernetes/kubelet "$@"',
    "kubectl": 'exec /media/kubernetes/kubectl "$@"',
    "sudo": 'exec "$@"',
}


def add_program_image(name: str, program: Path) -> None:
    """Offers an image that has a program in its PATH."""
    with tempfile.TemporaryDirectory() as root:
        Path(root, "usr/local/bin").mkdir(parents=True)
        Path(root, "usr/local/bin", program.name).symlink_to(f"/{program.name}")
        add_image(name, [loader(), Path(root), program])


def add_idle_image(name: str) -> None:
    """Offers an image that only sleeps, also under the name of kube-proxy."""
    with tempfile.TemporaryDirectory() as root:
        write(script := Path(root, "usr/local/bin/kube-proxy"), IDLE)
        script.chmod(0o755)
        add_image(name, [BUSYBOX, Path(root)], entrypoint=["/usr/local/bin/kube-proxy"])


def add_images() -> str:
    """Offers the images that kubeadm pulls, except etcd. Returns the name of the pause image."""
    kubeadm = binaries() / "kubeadm"
    release = run(kubeadm, "version", "--output", "short").strip()
    listed = run(kubeadm, "config", "images", "list", "--kubernetes-version", release).split()
    images = {image.rpartition("/")[2].partition(":")[0]: image for image in listed}
    for name in CONTROL_PLANE:
        add_program_image(images[name], binaries() / name)
    for name in "kube-proxy", "coredns", "pause":
        add_idle_image(images[name])
    add_image("busybox:lab", [BUSYBOX])
    return images["pause"]


def up(names: Sequence[str], package: Path) -> list[Machine]:
    """Makes machines on which muster is installed, and has never run."""
    pause = add_images()
    machines.up(names, package, have_own_disks=True)
    made = [Machine(name) for name in names]
    for machine in made:
        for name, script in PROGRAMS.items():
            write(program := machine.path(f"/usr/local/bin/{name}"), f"#!/bin/sh\n{script}\n")
            program.chmod(0o755)
        addresses = {"type": "host-local", "subnet": f"10.244.{machine.name[1:]}.0/24"}
        network = {"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "ptp", "ipam": addresses}]}
        write(machine.path("/etc/cni/net.d/10-pods.conflist"), json.dumps(network))
        write(machine.path("/etc/containerd/config.toml"), CONTAINERD.replace("PAUSE", pause))
        write(machine.path("/etc/systemd/system/kubelet.service"), KUBELET)
        machine.shell("sysctl net.ipv4.ip_forward=1; systemctl restart containerd; systemctl enable kubelet")
    return made


def require_nodes(asked: Machine, wanted: Sequence[Machine]) -> None:
    """Waits until exactly these machines have a Node, and all are ready."""

    def states() -> dict[str, str | None]:
        nodes = json.loads(asked.shell(f"{KUBECTL} get nodes -o json"))["items"]
        return {node["metadata"]["name"]: ready_condition(node).get("status") for node in nodes}

    ready = {machine.name: "True" for machine in wanted}
    wait_until(f"the Nodes {', '.join(ready)}", lambda: states() == ready, pause=1)
    print(f"holds: the Nodes are {', '.join(ready)}, and ready")


def run_pod(asked: Machine, name: str, node: Machine) -> None:
    """Has the scheduler place a pod on a node, and waits until it runs."""
    spec = {"nodeSelector": {"kubernetes.io/hostname": node.name}, "tolerations": [{"operator": "Exists"}]}
    start = f"{KUBECTL} run {name} --image busybox:lab --overrides '{json.dumps({'spec': spec})}' -- sleep 999999"
    wait_until(f"the creation of the pod {name}", lambda: asked.shell(start), pause=1)
    wait_until(f"the pod {name}", lambda: "Running" in asked.shell(f"{KUBECTL} get pod {name}"), pause=1)
    print(f"holds: a new pod runs on {node.name}")
