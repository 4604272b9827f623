"""What a backup, a move and a machine's death cost a running PostgreSQL, for tools/bench volumes."""

import os
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from machines import LabError, Machine, run, wait_until
from support import bank

CLAIMS = " ".join(bank.POSTGRES)
# Four of these rows fill a page of 8 KiB.
ROWS_PER_MEGABYTE = 4 * 1_000_000 // 8192
ROW = "abcdefghij" * 190
# An account takes about 1 kB.
ACCOUNTS_PER_MEGABYTE = 1000
# The seconds of a pause that muster uses for the copy.
LONGEST_PAUSE = 9.5
DELETE = "muster kubectl delete statefulset/postgres pvc/data-postgres-0 pvc/wal-postgres-0"


def ask(server: Machine, statements: str) -> str:
    return run(*server.enter(), "sh", "-c", f"{bank.CLIENTS['postgres']} <<'END'\n{statements}\nEND", limit=3600)


def wait_for_transfers(server: Machine) -> None:
    wait_until("PostgreSQL", lambda: server.shell("muster kubectl exec postgres-0 -- ls /tmp/ready"), 600, 1)


def deploy(server: Machine, megabytes: int = 100) -> None:
    """The bank's PostgreSQL with accounts of that size. It has few buffers, so their files change all the time."""
    text = bank.MANIFEST.read_text().partition("\n---\n")[0].replace("repeat('x', 200)", "repeat('x', 950)")
    text = text.replace("100000)", f"{megabytes * ACCOUNTS_PER_MEGABYTE})")
    small = "-c max_wal_size=32MB -c min_wal_size=32MB"
    bank.add_bank_image()
    server.shell("muster kubectl apply -f -", stdin=text.replace(small, "-c wal_level=minimal -c max_wal_senders=0"))
    wait_for_transfers(server)


def grow(server: Machine, megabytes: int) -> None:
    """Adds a table that nobody writes to."""
    rows = f"yes {ROW} | head -n {megabytes * ROWS_PER_MEGABYTE}"
    table = f"old_{megabytes}"
    ask(server, f"begin; create table {table} (line text); copy {table} from program '{rows}' freeze; commit;")


def watch(server: Machine, command: str, holds: Callable[[], bool], step: float) -> tuple[float, float]:
    """Runs a command. Returns after how many seconds a condition first held, and for how many in all."""
    start = last = time.monotonic()
    first, total = 0.0, 0.0
    with ThreadPoolExecutor(1) as threads:
        running = threads.submit(run, *server.enter(), "sh", "-ec", command, limit=3600)
        while ((held := holds()) or not running.done()) and last < start + 3600:
            now = time.monotonic()
            if held:
                first, total = first or now - start, total + now - last
            last = now
            time.sleep(step)
        running.result()
    if not total:
        raise LabError(f"the pod was never seen to stand still in: {command}")
    return first, total


def pauses(server: Machine, what: str, rounds: int) -> float:
    """Returns the median. The first round makes the copy of what has grown."""
    node, _ = bank.folder(server, bank.POSTGRES[0])
    uid = server.shell("muster kubectl get pod postgres-0 -o jsonpath={.metadata.uid}")
    groups = node.shell(f"find /sys/fs/cgroup -name '*pod{uid.replace('-', '?')}*'").split()
    files = [node.path(f"{group}/{name}") for group in groups for name in ("freezer.state", "cgroup.freeze")]
    files = [file for file in files if file.exists()]

    def is_paused() -> bool:
        return any(file.read_text() not in ("THAWED\n", "0\n") for file in files)

    times = []
    for _ in range(rounds):
        times.append(watch(server, "muster backup", is_paused, 0.005)[1])
        if (kind := bank.volumes(server)[bank.POSTGRES[0]]["backup"]["kind"]) != "consistent":
            raise LabError(f"the backup of {what} is {kind}")
    print(f"the pauses of {what}, all consistent: {', '.join(f'{each:.2f} s' for each in times)}", flush=True)
    return statistics.median(times)


def runs_postgres(machine: Machine) -> bool:
    def name(file: Path) -> str:
        try:
            return file.read_text()
        except OSError:
            return "ended"

    return any(name(process / "comm") == "postgres\n" for process in machine.path("/proc").iterdir())


def require_sum(server: Machine) -> None:
    wait_for_transfers(server)
    if (found := ask(server, "select sum(balance) from accounts;").strip()) != bank.SUM:
        raise LabError(f"the accounts have {found}")


def measure(server: Machine, worker: Machine, rounds: int) -> None:
    deploy(server)
    grow(server, 400)
    small = pauses(server, "PostgreSQL with 500 MB", rounds)
    grow(server, 4500)
    large = pauses(server, "PostgreSQL with 5 GB", rounds)
    print(f"the ratio of their medians: {large / small:.2f}", flush=True)
    away = worker if bank.folder(server, bank.POSTGRES[0])[0].name == server.name else server
    move = f"muster volume move {CLAIMS} {away.name}"
    copy, gap = watch(server, move, lambda: not any(map(runs_postgres, (server, worker))), 0.2)
    require_sum(server)
    print(f"moving it: {copy:.1f} s of copying, then {gap:.1f} s without a pod; ratio {gap / copy:.2f}", flush=True)
    run(*server.enter(), "sh", "-ec", f"muster volume restore {CLAIMS}", limit=3600)
    require_sum(server)
    print("it has the right sum after that move, and after a restore", flush=True)
    server.shell(DELETE)


def measure_busy(server: Machine, megabytes: int, rounds: int) -> None:
    """Transfers touch every file of the accounts, so a pause on ext4 has to read all of them."""
    deploy(server, megabytes)
    pause = pauses(server, f"PostgreSQL with {megabytes} MB of busy tables", rounds)
    print(f"at that rate, a pause is too short from {megabytes / 1000 * LONGEST_PAUSE / pause:.1f} GB on", flush=True)
    server.shell(DELETE)


def agent_seconds(machine: Machine) -> float:
    """Returns the processor time of a machine's agent, with that of its children that have ended, such as restic."""
    pid = machine.shell("systemctl show --property MainPID --value muster").strip()
    fields = machine.path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")


def wait_for_backup(server: Machine) -> float:
    """Returns when the next one has ended."""

    def saved() -> str:
        return str(bank.volumes(server)[bank.POSTGRES[0]]["backup"]["time"])

    last = saved()
    wait_until("the next backup", lambda: saved() != last, seconds=900, pause=2)
    return time.monotonic()


def measure_death(server: Machine, worker: Machine, rounds: int) -> None:
    """The worker loses its power at the worst moment: while it takes the next backup."""
    server.shell(f"muster kubectl cordon {server.name}")
    deploy(server)
    server.shell(f"muster kubectl uncordon {server.name}")
    grow(server, 900)
    server.shell("cat >/var/lib/muster/fence; chmod 700 /var/lib/muster/fence", stdin="#!/bin/sh\n")
    run(*server.enter(), "muster", "backup", limit=3600)
    annotations = "muster/backup-every=1m muster/restore-after=30s"
    server.shell(f"muster kubectl annotate pvc data-postgres-0 wal-postgres-0 {annotations}")
    bank.mark_each_second(server)
    start, used = time.monotonic(), agent_seconds(worker)
    for _ in range(rounds):
        seconds = wait_for_backup(server) - start
    share = (agent_seconds(worker) - used) / seconds
    print(f"PostgreSQL with 1 GB: a backup every {seconds / rounds:.0f} s; its agent and restic: {share:.1%} of a core")
    worker.shell("timeout 280 sh -c 'until pgrep -f \"restic.* [b]ackup --host\"; do sleep 0.1; done'")
    cut_time = time.time()
    worker.power_off()
    loss = bank.lost_seconds(server, cut_time)
    outage = time.time() - cut_time
    print(f"a power cut: {loss:.0f} s of writes lost, the first commit after {outage:.0f} s", flush=True)
    worker.boot()
    server.shell(f"rm /var/lib/muster/fence; muster kubectl wait --for condition=Ready --timeout 4m node/{worker.name}")
    server.shell(DELETE)
