"""Watches and disturbs a change that goes from node to node."""

import contextlib
import json
import re
import time
from collections.abc import Callable, Iterator

from cluster import Cluster
from machines import LabError, Machine, wait_until

from support.traffic import Traffic


@contextlib.contextmanager
def requests(cluster: Cluster, may_fail: bool) -> Iterator[None]:
    """Calls the API through the worker's proxy meanwhile, and through the Service from its pod."""
    traffic = Traffic(cluster.workers, cluster.machines[0])
    try:
        yield
    finally:
        calls = [each for each in traffic.stop() if each.kind in (["proxy"] if may_fail else ["proxy", "service"])]
    failed = [each for each in calls if each.error]
    print(f"  {len(failed)} of {len(calls)} API calls failed")
    if not calls or (failed and not may_fail):
        raise LabError(f"no call may fail: {failed[:5]}")


def state(cluster: Cluster) -> tuple[str, str]:
    """Returns the leader's name, and the sentence about the rollout; an empty one if none is under way."""
    for server in cluster.servers:
        with contextlib.suppress(LabError):
            status = json.loads(server.shell("muster status --format json"))
            if status["confirmed"]:
                return status["leader"], status.get("rollout", "")
    raise LabError("no leader answers")


def kill_leader_at_each_step(cluster: Cluster, command: str, is_done: Callable[[], bool]) -> None:
    cluster.servers[0].shell(f"systemd-run --quiet --collect {command}")
    seen: list[str] = []

    def has_ended() -> bool:
        leader, sentence = state(cluster)
        if "paused" in sentence or "taken back" in sentence:
            raise RuntimeError(sentence)
        step = "".join(re.findall(r"\((.*)\)", sentence)[:1])
        if step and seen[-1:] != [step]:
            seen.append(step)
            print(f"  {time.strftime('%T')} {step}; the leader {leader} is killed")
            Machine(leader).shell("systemctl kill --signal KILL --kill-whom main muster")
        return bool(seen) and not sentence and is_done()

    wait_until("the end of the rollout", has_ended, seconds=1800, pause=0.5)


def reboot_all(cluster: Cluster, while_off: Callable[[Machine], None] = lambda _: None) -> None:
    """Runs `muster reboot --all` on n3. Each machine must reboot once, and n3 last."""
    rebooted = reboot(cluster, cluster.servers[2], "--all", while_off)
    others = [machine.name for machine in cluster.machines if machine.name != "n3"]
    assert rebooted == [*others, "n3"], f"these rebooted: {rebooted}"


def reboot(
    cluster: Cluster, typed_on: Machine, arguments: str, while_off: Callable[[Machine], None] = lambda _: None
) -> list[str]:
    """Runs `muster reboot`, and returns the machines that have rebooted. Never two may be off at a time."""
    typed_on.shell(f"systemd-run --quiet --collect muster reboot {arguments}")
    rebooted: list[str] = []

    def has_ended() -> bool:
        off = [machine for machine in cluster.machines if not machine.pid]
        if len(off) > 1:
            raise RuntimeError("two machines are off")
        # A machine of the lab only ends when it reboots.
        for machine in off:
            rebooted.append(machine.name)
            while_off(machine)
            machine.power_off()
            machine.boot()
        sentence = state(cluster)[1]
        if "paused" in sentence:
            raise RuntimeError(sentence)
        return bool(rebooted) and not sentence

    wait_until("the end of the reboots", has_ended, seconds=1200, pause=1)
    return rebooted
