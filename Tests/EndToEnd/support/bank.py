"""The application of bank.yaml: its image, and the questions that show whether its data is right."""

import json
import shutil
import time
from pathlib import Path

from cluster import Object, objects, ready_condition
from machines import LAB, LabError, Machine, run, wait_until, write
from registry import add_image

from support.layers import copy_files, libraries

MANIFEST = Path(__file__).with_name("bank.yaml")
PREFIX = LAB / "databases"
PROGRAMS = ["postgres", "initdb", "pg_ctl", "psql", "pgbench", "sqlite3"]
MODULES = ["plpgsql.so", "dict_snowball.so", "libpqwalreceiver.so"]
POSTGRES = ["default/data-postgres-0", "default/wal-postgres-0"]
SQLITE = "default/sqlite"
CLAIMS = " ".join([*POSTGRES, SQLITE])
# 100,000 accounts, each of which began with 100.
SUM = "10000000"
CLIENTS = {
    "postgres": "muster kubectl exec -i postgres-0 -- psql --quiet --tuples-only --no-align -v ON_ERROR_STOP=1",
    "sqlite": "muster kubectl exec -i deployment/sqlite -- sqlite3 -bail -cmd '.timeout 20000' /data/bank.db",
}


def gather_databases(root: Path, names: list[str], user: int) -> None:
    """Fills a folder with those programs of the databases, the libraries that they need, and busybox."""
    prefix = PREFIX.resolve()
    shutil.rmtree(root, ignore_errors=True)
    modules = [path for name in MODULES for path in prefix.glob(f"lib/**/{name}")]
    programs = [prefix / "bin" / name for name in names]
    copy_files(root, [*programs, *modules, *libraries(programs)])
    shutil.copytree(prefix / "share", root / prefix.relative_to("/") / "share", ignore=shutil.ignore_patterns("locale"))
    (root / "bin").mkdir(exist_ok=True)
    shutil.copy("/bin/busybox", root / "bin")
    for name in set(run("/bin/busybox", "--list").split()) - {"busybox"}:
        (root / "bin" / name).symlink_to("busybox")
    for program in programs:
        (root / "bin" / program.name).symlink_to(program)
    write(root / "etc/passwd", f"postgres:x:{user}:{user}::/tmp:/bin/sh\n")
    (root / "tmp").mkdir(exist_ok=True)
    (root / "tmp").chmod(0o1777)


def add_bank_image() -> None:
    gather_databases(root := LAB / "bank", PROGRAMS, user=70)
    add_image("bank:1", [root])


def deploy(server: Machine) -> None:
    """Starts the databases on other machines than the server, since tests harm those."""
    add_bank_image()
    server.shell(f"muster kubectl cordon {server.name}")
    server.shell("muster kubectl apply -f -", stdin=MANIFEST.read_text())
    wait_for_pods(server)
    server.shell(f"muster kubectl uncordon {server.name}")


def wait_for_pods(server: Machine) -> None:
    def are_ready() -> bool:
        pods = objects(server, "pods --selector 'app in (postgres, sqlite)'")
        serving = [pod for pod in pods if ready_condition(pod).get("status") == "True"]
        return sum("deletionTimestamp" not in pod["metadata"] for pod in serving) == len(pods) == 2

    wait_until("both databases", are_ready, seconds=300, pause=1)


def mark(server: Machine, number: int) -> None:
    """Writes a number into both databases, by which a restore shows which backup it was."""
    for client in CLIENTS.values():
        server.shell(client, stdin=f"delete from marks; insert into marks values ({number});")


def mark_each_second(server: Machine) -> None:
    """Has PostgreSQL's pod commit the time each second, and waits for a scheduled backup with such a mark."""
    loop = 'while sleep 1; do psql -qc "insert into marks values ($(date +%s))"; done'
    begin = f"muster kubectl exec postgres-0 -- sh -c 'ls /tmp/ready && {{ ({loop}) </dev/null >/dev/null 2>&1 & }}'"
    wait_until("PostgreSQL", lambda: server.shell(begin), pause=1)
    start = time.monotonic()

    def is_saved() -> bool:
        return bool(volumes(server)[POSTGRES[0]]["backup"]["ageSeconds"] + 3 < time.monotonic() - start)

    wait_until("the next backup", is_saved, seconds=600, pause=2)


def lost_seconds(server: Machine, cut_time: float) -> float:
    """Waits for a commit, checks the sum, and returns for how long before a power cut PostgreSQL has no marks."""
    question = "insert into marks values (0); select sum(balance) from accounts; select max(mark) from marks;"
    client = f"timeout 20 {CLIENTS['postgres']}"
    total, newest = wait_until("a commit", lambda: server.shell(client, question).split(), 600, 1)
    if total != SUM:
        raise LabError(f"the accounts have {total}")
    return cut_time - int(newest)


def require(server: Machine, number: int) -> None:
    """Both databases have the right sum, money has moved, and they have that mark."""
    wait_for_pods(server)
    question = "select sum(balance) from accounts; select max(mark) from marks; select max(balance) from accounts;"
    for name, client in CLIENTS.items():
        answer = wait_until(f"an answer of {name}", lambda: server.shell(client, question).split(), 60, 1)  # noqa: B023
        if answer[:2] != [SUM, str(number)] or int(answer[2]) <= 100:
            raise LabError(f"{name} has the sum, the mark and the largest balance {answer}; wanted: {SUM}, {number}")


def volumes(server: Machine, claim: str = "") -> dict[str, Object]:
    """Returns what `muster volume list` says, by claims."""
    rows = json.loads(server.shell(f"muster volume list {claim} -o json"))["volumes"]
    # A retained volume keeps the name of its claim, which another volume may have by now.
    return {row["claim"]: row for row in sorted(rows, key=lambda row: row["state"] != "released")}


def folder(server: Machine, claim: str) -> tuple[Machine, str]:
    """Returns where a claim's data is."""
    row = volumes(server)[claim]
    return Machine(row["node"]), f"/var/lib/muster-volumes/{row['volume']}"
