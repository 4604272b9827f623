"""Machines on a network of their own, each with an agent and a real kube-apiserver.

A machine is a network namespace. What it runs is read from the manual's page about the datastore,
so a run also shows whether the page is right.
"""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess

import api
from waiting import Failure, wait_until

PAGE = pathlib.Path(__file__).parents[3] / "Sources/Manual/Tasks/OtherDistributions.md"
TITLE = "## Start three API servers"


def manual(step):
    """Returns the commands of a numbered step of the page."""
    try:
        part = re.split(rf"\n\*\*{step}\. ", PAGE.read_text().split(TITLE)[1])[1]
        return part.split("```sh\n")[1].split("```")[0]
    except IndexError:
        raise Failure(f"{PAGE} has no commands in step {step} of \"{TITLE}\"") from None


def ip(*words):
    subprocess.run(["ip", *words], check=True)


class Machine:
    def __init__(self, number, folder):
        self.name, self.address = f"n{number}", f"10.0.{number >> 8}.{number & 255}"
        self.folder = folder / self.name
        self.data = self.folder / "muster"
        self.folder.mkdir()
        self.agent = self.server = None
        self.environment = os.environ | {
            "PATH": f"{folder}/bin:{os.environ['PATH']}", "MUSTER_DATA_DIR": str(self.data),
            "MUSTER_NAME": self.name}
        ip("netns", "add", self.name)
        ip("link", "add", self.name, "type", "veth", "peer", "name", "eth0", "netns", self.name)
        ip("link", "set", self.name, "master", "bridge", "up")
        ip("-n", self.name, "address", "add", f"{self.address}/16", "dev", "eth0")
        for device in ("eth0", "lo"):
            ip("-n", self.name, "link", "set", device, "up")
        ip("-n", self.name, "route", "add", "default", "via", "10.0.255.254")

    def start(self, program, commands):
        """Starts what the manual says, with this machine's address and folders."""
        if (self.data / "received/sa.key").exists():
            commands = re.sub(r"^.* # on n2 and n3: (.*)$", r"\1", commands, flags=re.M)
        for old, new in [("sudo ", ""), ("10.0.0.1", self.address),
                         ("/var/lib/muster", str(self.data)),
                         ("/etc/kubernetes", f"{self.folder}/kubernetes")]:
            commands = commands.replace(old, new)
        commands = re.sub(r"^(muster agent|kube-apiserver) ", r"exec \1 ", commands, flags=re.M)
        with open(self.folder / f"{program}.log", "ab") as log:
            return subprocess.Popen(
                [*self.inside, "bash", "-euc", commands], env=self.environment,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    @property
    def inside(self):
        return ["nsenter", f"--net=/run/netns/{self.name}"]

    def muster(self, *words):
        """Runs a command of muster, and returns its output."""
        result = subprocess.run(
            [*self.inside, "muster", *words], env=self.environment, stdin=subprocess.DEVNULL,
            capture_output=True, text=True)
        if result.returncode:
            raise Failure(f"{self.name}: muster {' '.join(words)}: exit code {result.returncode}: "
                          f"{result.stderr.strip()[-600:]}")
        return result.stdout

    def status(self, *words):
        return json.loads(self.muster(*words, "status", "-o", "json"))

    def start_agent(self):
        self.agent = self.start("agent", manual(1))

    def stop_agent(self, number=signal.SIGTERM):
        self.agent.send_signal(number)
        try:
            self.agent.wait(60)
        except subprocess.TimeoutExpired:
            raise Failure(f"the agent of {self.name} did not end within a minute") from None

    def start_server(self):
        self.server = self.start("apiserver", manual(4))

    def stop_server(self, number=signal.SIGTERM):
        self.server.send_signal(number)
        try:
            self.server.wait(90)
        except subprocess.TimeoutExpired:
            self.server.kill()
            self.server.wait()

    def copy(self, source, target):
        """Replaces a folder or file of this machine by a copy of another one."""
        shutil.rmtree(target, ignore_errors=True)
        subprocess.run(["cp", "-a", source, target], check=True)


class Cluster:
    """The machines that belong together, and their clients."""

    def __init__(self, folder, random, note):
        self.folder, self.random, self.note = folder, random, note
        self.machines, self.count = [], 0
        self.load = None
        ip("link", "add", "bridge", "type", "bridge")
        ip("address", "add", "10.0.255.254/16", "dev", "bridge")
        for device in ("bridge", "lo"):
            ip("link", "set", device, "up")

    def start(self, make_load):
        """Follows the manual's page. Clients begin once all API servers are ready."""
        first, *others = [self.add_machine() for _ in range(3)]
        if first.start("keys", manual(2)).wait():
            raise Failure(f"the key was not made: see {first.folder}/keys.log")
        self.machines = [first]
        invitation = first.muster("add-node", "--uses", "2").split("\n")[1].split()[2]
        for machine in others:
            self.admit(machine, invitation)
        self.load = make_load(api.API(first.muster("config"), self.folder))
        for machine in self.machines:
            self.serve(machine)
        self.load.start()
        self.settle()

    def add_machine(self):
        """Returns a new machine whose agent runs, as a cluster of its own."""
        self.count += 1
        machine = Machine(self.count, self.folder)
        machine.start_agent()
        machine.muster("status", "--wait-ready", "--timeout", "1m")
        return machine

    def admit(self, machine, invitation, *options):
        machine.muster("join", invitation, *options)
        self.machines.append(machine)
        # Every node can invite others, so every node has to have the files for them.
        shared = machine.data / "bundle/control-plane"
        shared.mkdir(mode=0o700, parents=True, exist_ok=True)
        machine.copy(machine.data / "received/sa.key", shared / "sa.key")

    def invite(self):
        """Returns an invitation from a random machine."""
        machine = self.random.choice(self.machines)
        return machine.muster("add-node", "--format", "short").split()[2]

    def serve(self, machine):
        """Starts a machine's API server, and sends clients there."""
        machine.start_server()
        self.wait_for_server(machine)
        self.load.add_server(machine.address)

    def wait_for_server(self, machine):
        def is_ready():
            if (code := machine.server.poll()) is not None:
                self.note(f"the API server of {machine.name} ended with {code}, and starts again")
                machine.start_server()
            return self.load.api.is_ready(machine.address)

        wait_until(f"the API server of {machine.name} is ready", is_ready)

    def withdraw(self, machine):
        """Stops a machine's API server, before the machine leaves."""
        self.load.remove_server(machine.address)
        machine.stop_server()

    def discard(self, machine):
        """Switches a machine off that does not come back."""
        for process in (machine.agent, machine.server):
            if process and process.poll() is None:
                process.kill()
                process.wait()
        if machine in self.machines:
            self.machines.remove(machine)
        self.load.remove_server(machine.address)
        ip("netns", "delete", machine.name)

    def leader(self):
        def named():
            name = self.random.choice(self.machines).status()["leader"]
            return next((machine for machine in self.machines if machine.name == name), None)

        return wait_until("there is a leader", named)

    def follower(self):
        leader = self.leader()
        return self.random.choice([machine for machine in self.machines if machine is not leader])

    def settle(self):
        """Waits until all machines are well, in the cluster and in the datastore."""
        for machine in self.machines:
            if (code := machine.agent.poll()) is not None:
                raise Failure(f"the agent of {machine.name} ended by itself, with {code}")
            machine.muster("health", "--wait", "--timeout", "3m")
            if machine.address in self.load.servers:
                self.wait_for_server(machine)
        first = self.machines[0]
        wait_until("the cluster is highly available", lambda: first.status()["highAvailability"])
        wait_until("all have the objects", lambda: all(
            member.get("inContact") is not False and member.get("lag", 1000) < 100
            for member in first.status("datastore")["members"]))

    def compare_revisions(self):
        """Waits until all nodes have the same revision. No client may write meanwhile."""
        def are_equal():
            revisions = {m.name: m.status("datastore")["revision"] for m in self.machines}
            if len(set(revisions.values())) > 1:
                raise Failure(str(revisions))
            return True

        wait_until("all nodes have the same revision", are_equal, within=60)
