"""What happens to the machines. Each function returns the name of the machine that it concerns."""
import shutil
import signal
import subprocess
import time

from machines import ip
from waiting import wait_until


def kill(cluster, machine):
    """The agent is killed, and starts again soon or after others took its vote."""
    machine.stop_agent(signal.SIGKILL)
    time.sleep(cluster.random.choice([0, 2, 15]))
    machine.start_agent()


def pause(cluster, machine):
    machine.agent.send_signal(signal.SIGSTOP)
    time.sleep(cluster.random.choice([2, 5, 15]))
    machine.agent.send_signal(signal.SIGCONT)


def disconnect(cluster, machine):
    ip("link", "set", machine.name, "down")
    time.sleep(cluster.random.choice([2, 5, 15]))
    ip("link", "set", machine.name, "up")


def restart(cluster, machine):
    machine.stop_agent()
    machine.start_agent()


def restart_server(cluster, machine):
    machine.stop_server(cluster.random.choice([signal.SIGTERM, signal.SIGKILL]))
    machine.start_server()


def join(cluster, *options):
    """A new machine joins."""
    machine = cluster.add_machine()
    cluster.admit(machine, cluster.invite(), *options)
    cluster.serve(machine)


def leave(cluster, machine):
    cluster.withdraw(machine)
    machine.muster("leave")
    cluster.machines.remove(machine)


def join_and_leave(cluster, machine):
    """A new machine joins, then an old one leaves."""
    join(cluster)
    cluster.settle()
    leave(cluster, machine)
    cluster.random.choice(cluster.machines).muster("remove-node", machine.name)
    cluster.discard(machine)


def leave_and_return(cluster, machine):
    leave(cluster, machine)
    cluster.admit(machine, cluster.invite())
    cluster.serve(machine)


def leave_and_replace(cluster, machine):
    leave(cluster, machine)
    join(cluster, "--replace", machine.name)
    cluster.discard(machine)


def replace_dead(cluster, machine):
    """A machine is gone for good, and a new one takes its place."""
    cluster.discard(machine)
    new = cluster.add_machine()
    invitation = cluster.invite()
    wait_until(f"{machine.name} can be replaced", lambda: new.muster(
        "join", invitation, "--replace", machine.name, "--dry-run"))
    cluster.admit(new, invitation, "--replace", machine.name)
    cluster.serve(new)


def remove_dead(cluster, machine):
    """A machine is gone for good and removed. Later, a new one joins."""
    cluster.discard(machine)
    other = cluster.random.choice(cluster.machines)
    wait_until(f"{machine.name} can be removed",
               lambda: other.muster("remove-node", machine.name))
    join(cluster)


def change_role(cluster, machine):
    """A machine becomes a worker, and is promoted again."""
    cluster.withdraw(machine)
    cluster.machines.remove(machine)
    other = cluster.random.choice(cluster.machines)
    other.muster("role", machine.name, "worker")
    other.muster("role", machine.name, "control-plane")
    cluster.machines.append(machine)
    cluster.serve(machine)


def lose_datastore(cluster, machine):
    """The datastore's files are lost while the agent is stopped."""
    machine.stop_agent()
    shutil.rmtree(machine.data / "log/datastore")
    machine.start_agent()


def restore_old_disk(cluster, machine):
    """The agent's files are replaced by an older copy."""
    machine.stop_agent()
    machine.copy(machine.data, machine.folder / "copy")
    machine.start_agent()
    cluster.settle()
    count = cluster.load.counts["acknowledged"] + 200
    wait_until("200 objects are written", lambda: cluster.load.counts["acknowledged"] > count)
    machine.stop_agent(signal.SIGKILL)
    machine.copy(machine.folder / "copy", machine.data)
    machine.start_agent()


def await_writes(cluster, number: int) -> None:
    count = cluster.load.counts["acknowledged"] + number
    wait_until(f"{number} objects are written", lambda: cluster.load.counts["acknowledged"] > count)


def restore_snapshot(cluster, machine) -> None:
    """The disk is put back to a snapshot of the running agent. Only objects were written since."""
    machine.agent.send_signal(signal.SIGSTOP)
    machine.copy(machine.data, machine.folder / "copy")
    machine.agent.send_signal(signal.SIGCONT)
    await_writes(cluster, 200)
    machine.stop_agent(signal.SIGKILL)
    machine.copy(machine.folder / "copy", machine.data)
    machine.start_agent()


def fill_disk(cluster, machine) -> None:
    """The agent moves to a disk of its own, which is nearly full for a while."""
    def mount(*words: str) -> None:
        subprocess.run(["mount", *words, machine.data], check=True)

    machine.stop_agent()
    machine.copy(machine.data, machine.folder / "copy")
    mount("-t", "tmpfs", "-o", "size=4g,mode=700", "tmpfs")
    subprocess.run(["cp", "-a", f"{machine.folder}/copy/.", machine.data], check=True)
    machine.start_agent()
    cluster.settle()
    mount("-o", f"remount,size={shutil.disk_usage(machine.data).used + (100 << 10)}")
    wait_until(f"{machine.name} finds its disk full",
               lambda: machine.status("datastore").get("disk") == "full", within=600)
    await_writes(cluster, 200)
    mount("-o", "remount,size=4g")
    cluster.settle()
    machine.stop_agent()
    machine.copy(machine.data, machine.folder / "copy")
    subprocess.run(["umount", "--lazy", machine.data], check=True)
    machine.copy(machine.folder / "copy", machine.data)
    machine.start_agent()


def nothing(cluster, machine):
    """To compare with: how long clients wait where all is well."""
    count = cluster.load.counts["acknowledged"] + 100
    wait_until("100 objects are written", lambda: cluster.load.counts["acknowledged"] > count)


# A silent leader is replaced after one to two seconds, a dead one at once.
SILENCE = 3.0
LIMIT = 1.0

# Each fault by its name: the function, which machine it concerns, and for how many seconds no write
# may succeed. Each round has all of them, in random order.
FAULTS = {
    "leader killed": (kill, "leader", LIMIT),
    "other agent killed": (kill, "follower", LIMIT),
    "leader paused": (pause, "leader", SILENCE),
    "other agent paused": (pause, "follower", LIMIT),
    "leader disconnected": (disconnect, "leader", SILENCE),
    "leader restarted": (restart, "leader", LIMIT),
    "API server restarted": (restart_server, "any", LIMIT),
    "joined, another left": (join_and_leave, "any", LIMIT),
    "left and came back": (leave_and_return, "any", LIMIT),
    "left and was replaced": (leave_and_replace, "any", LIMIT),
    "died and was replaced": (replace_dead, "any", LIMIT),
    "died and was removed": (remove_dead, "any", LIMIT),
    "role changed": (change_role, "any", LIMIT),
    "datastore lost": (lose_datastore, "any", LIMIT),
    "old disk restored": (restore_old_disk, "any", LIMIT),
    "snapshot restored": (restore_snapshot, "any", SILENCE),
    "disk nearly full": (fill_disk, "any", LIMIT),
    "nothing": (nothing, "any", LIMIT),
}


def inject(cluster, name):
    """Lets a fault happen, and returns the name of the machine that it concerned."""
    function, which, _ = FAULTS[name]
    machine = {"leader": cluster.leader, "follower": cluster.follower,
               "any": lambda: cluster.random.choice(cluster.machines)}[which]()
    function(cluster, machine)
    return machine.name
