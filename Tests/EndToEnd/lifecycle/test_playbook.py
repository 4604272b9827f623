"""The manual's playbook under a real Ansible, and what scripts for MicroK8s do with its cluster."""

import json
import re
import shlex
from collections.abc import Callable
from pathlib import Path

import bare
import networks
import pytest
from machines import LAB, Machine, run, write
from support.checks import expect, refused, require
from support.page import INVITATION, Command, File
from support.reader import section
from support.releases import LAB_SITE, publish_in_lab

USER = "owner"
# Without the ssh configuration and the known hosts of the caller.
CONFIGURATION = f"""
[defaults]
remote_user = {USER}
private_key_file = key
timeout = 60
[ssh_connection]
ssh_args = -F /dev/null -o UserKnownHostsFile=known_hosts -o ControlMaster=auto -o ControlPersist=5s
"""
CLAIM_AND_POD = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: CLASS}
spec: {storageClassName: CLASS, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: CLASS}
spec:
  nodeSelector: {kubernetes.io/hostname: NODE}
  volumes: [{name: data, persistentVolumeClaim: {claimName: CLASS}}]
  containers:
    - name: writer
      image: busybox:1.37
      command: [sh, -c, "echo written to CLASS >/data/note; exec sleep 9999"]
      volumeMounts: [{name: data, mountPath: /data}]
"""


def admit_by_ssh(machines: list[Machine], folder: Path) -> None:
    """Gives the machines a user with sudo, and Ansible's folder the keys for it."""
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key")
    known_hosts = ""
    for machine in machines:
        machine.shell("rm /root/muster_lab.deb; : >/etc/apt/sources.list")  # The lab reaches no archive of Debian.
        networks.install(machine, "ansible")
        machine.shell(f"systemctl start ssh; useradd --create-home {USER}; mkdir ~{USER}/.ssh")
        machine.shell(f"cat >~{USER}/.ssh/authorized_keys", stdin=(folder / "key.pub").read_text())
        machine.shell(f"cat >/etc/sudoers.d/{USER}", stdin=f"{USER} ALL=(ALL) NOPASSWD: ALL\n")
        known_hosts += f"{machine.address} {machine.shell('cat /etc/ssh/ssh_host_ed25519_key.pub')}"
    write(folder / "known_hosts", known_hosts)
    write(folder / "ansible.cfg", CONFIGURATION)


def save_page(folder: Path, version: str) -> str:
    """Saves the page's files, and returns a script with its command. That leaves out n3, and prints all it can."""
    steps = section("Tasks/Unattended", "Form")
    for step in steps:
        if isinstance(step, File):
            write(folder / step.name, step.text.replace("SITE/", f"{LAB_SITE}/"))
    (command,) = (step.text for step in steps if isinstance(step, Command))
    # The lab lacks the default release of Kubernetes.
    variables = json.dumps({"muster_version": version, "init_options": "--version 1.34"})
    return f"""
        cd '{folder}'
        export HOME="$PWD" ANSIBLE_HOME="$PWD" PYTHONPATH='{LAB}/ansible' PATH='{LAB}/ansible/bin':"$PATH"
        {command} --limit '!n3' --extra-vars '{variables}' -vvv 2>&1"""


def play(script: str) -> dict[str, int]:
    """Runs the playbook, and returns the number of changes on each machine."""
    output = run(*Machine("desk").enter(), "sh", "-ec", script, limit=1500)
    print(output[output.index("PLAY RECAP") :])
    require("Ansible prints no invitation", not INVITATION.search(output))
    return {name: int(count) for name, count in re.findall(r"^(n\d) +: ok=\d+ +changed=(\d+)", output, re.MULTILINE)}


def events_without_earlier_troubles(server: Machine, moment: str) -> list[list[str]]:
    """Returns the log's events. muster records a trouble some seconds after its end, so this leaves out older ones."""
    kept = []
    for line in server.shell("muster events").splitlines():
        trouble = re.search(r" trouble\.ended .* from (\S+) until ", line)
        if not trouble or trouble[1] > moment:
            kept.append(line.split())
    return kept


def check_status_options(machine: Machine) -> None:
    expect(f"{machine.name} has --yaml", machine, "muster status --yaml", "running: True", "high-availability:")
    for name, state in ("dns", "enabled"), ("ingress", "disabled"):
        require(f"--addon says that {name} is {state}", machine.shell(f"muster status --addon {name}") == f"{state}\n")


def check_class(server: Machine, name: str, node: Machine) -> None:
    server.shell("muster kubectl apply -f -", stdin=CLAIM_AND_POD.replace("CLASS", name).replace("NODE", node.name))
    expect(f"a pod writes to a claim of {name}", node, "cat /var/lib/muster-volumes/pvc-*/note", f"written to {name}")


def check_user_without_root(server: Machine) -> None:
    def as_user(script: str) -> str:
        return f"runuser --login {USER} --command {shlex.quote(script)}"

    refused("a user needs a kubeconfig", server, as_user("muster kubectl get nodes"), "sudo muster user add")
    steps = """set -e; mkdir -p ~/.kube
        sudo muster user add $USER --role admin >new.conf && mv -i new.conf ~/.kube/config"""
    server.shell(as_user(steps))
    expect("kubectl acts as that user", server, as_user("muster kubectl auth whoami"), USER)
    read = as_user("muster kubectl exec local-path -- cat /data/note")
    expect("and reaches a pod", server, read, "written to local-path")


@pytest.mark.usefixtures("lab")
def test_playbook(package: Path, install: Callable[..., str], tmp_path: Path) -> None:
    """The playbook forms a cluster of two servers and a worker, and its second run changes nothing."""
    install("install", "--ansible")
    server, _, worker = machines = [Machine(name) for name in ("n1", "n2", "n4")]
    version = publish_in_lab(package, tmp_path)
    bare.up([machine.name for machine in machines], package)
    admit_by_ssh(machines, tmp_path)
    script = save_page(tmp_path, version)

    require("the first run changes all machines", play(script) == {"n1": 4, "n2": 3, "n4": 3})
    roles = {node["name"]: node["role"] for node in json.loads(server.shell("muster nodes -o json"))["nodes"]}
    require("each has its group's role", roles == {"n1": "control-plane", "n2": "control-plane", "n4": "worker"})
    expect("the settings hold", server, "muster kubectl get node n4 -o 'jsonpath={.status.capacity.pods}'", "200")
    for machine in machines:
        journal = machine.shell("journalctl --all")
        require(f"the journal of {machine.name} has Ansible's commands", "muster status --wait-ready" in journal)
        require("but no invitation", not INVITATION.search(journal))

    server.shell("muster status --wait-available --timeout 4m")
    now = server.shell("date --utc +%FT%TZ").strip()
    events = events_without_earlier_troubles(server, now)
    require("the second run reports no change", play(script) == {"n1": 0, "n2": 0, "n4": 0})
    assert events_without_earlier_troubles(server, now) == events

    for machine in server, worker:
        check_status_options(machine)
    check_class(server, "microk8s-hostpath", server)
    check_class(server, "local-path", worker)
    check_user_without_root(server)

    worker.sync()
    worker.power_off()
    worker.boot()
    after_boot = "muster status --wait-ready --timeout 4m; muster kubectl get nodes -o name"
    require("after --wait-ready, kubectl works on a worker that has just booted", "node/n4" in worker.shell(after_boot))
