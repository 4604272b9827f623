"""A cluster without Kubernetes that has a long past, and the measuring of commands and requests on it."""

import contextlib
import http.client
import json
import random
import re
import resource
import shutil
import socket
import ssl
import struct
import subprocess
import time
from collections.abc import Callable
from concurrent import futures
from functools import partial
from pathlib import Path
from subprocess import DEVNULL

from command_costs import Cost
from command_list import BACKUP, JOIN_SERVER, JOIN_WORKER, SEED, Command, Request
from declarations import Route
from machines import ENVIRONMENT, LabError, run, wait_until
from wire import block, text

NODES = ["n1", "n2", "n3", "w1", "w2"]
AGENT_PORT = 25000
EVENTS_PER_OBJECT = 10
OBJECTS_PER_NAMESPACE = 100
# A log stores its state at this distance. A question costs the more, the further it is from such a state.
STATE_SPACING = 2000
# The seconds after which a command or a request has failed.
LIMIT = 900


def private_mebibytes(pid: int) -> float:
    """Leaves out the pages of files, such as the mapped log. A process that has ended has none."""
    try:
        status = Path(f"/proc/{pid}/status").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return 0
    found = re.search(r"RssAnon:\s+(\d+)", status)
    return int(found[1]) / 1024 if found else 0


def processor_seconds(pid: int) -> float:
    """Counts all threads of a process, and its children that have ended."""
    # The id of the clock, as clock_getcpuclockid(3) makes it. /proc has the same only in steps of 10 ms.
    own = time.clock_gettime(~pid << 3 | 2)
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return own + (int(fields[13]) + int(fields[14])) / 100


def seconds_of_children() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


class Scene:
    """Three servers, a worker and a dead worker. They have taken over the history of make-history --troubled."""

    def __init__(self, muster: Path, folder: Path, subnet: str, events: int, seed: int) -> None:
        self.muster = muster
        self.folder = folder
        self.addresses = {node: f"{subnet}.{place}" for place, node in enumerate(NODES, 1)}
        self.events = events
        self.seed = seed
        self.agents: dict[str, subprocess.Popen[bytes]] = {}
        self.idle_share = 0.0
        self.steps: dict[Command, Cost] = {}
        chance = random.Random(seed)
        self.words = {
            "folder": str(folder),
            "address": self.addresses["n1"],
            "events": str(events),
            # The history as a file, and as a log. In both, its oldest trouble is still open.
            "export": f"{folder}/export",
            "log": f"{folder}/log",
            "backup": f"{folder}/backup",
            "key": f"{folder}/key",
            # A path at which nothing is.
            "new": f"{folder}/new",
            # Near the middle of the log, and equally far behind a stored state at both sizes.
            "moment": str(events // STATE_SPACING // 2 * STATE_SPACING + chance.randint(100, STATE_SPACING - 1)),
            "departed": f"w{int(chance.random() * (events // 1000))}",
        }

    def build(self) -> None:
        self.folder.mkdir()
        self._write_history()
        self._form_cluster()
        self._store_objects()
        Path(self.words["key"]).write_text("the key of a benchmark")
        self.steps[BACKUP] = self.measure_command(BACKUP)
        self._stop("w2")
        wait_until("the trouble of w2", lambda: "w2" in self._ask("events --type trouble.began -n 1"), pause=3)

    def close(self) -> None:
        for node in list(self.agents):
            self._stop(node)

    def measure_idle(self) -> None:
        """Finds the share of a core that the agents take unasked. It is subtracted from each later cost."""
        shares = []
        for _ in range(3):
            before, start = self._agent_seconds(), time.monotonic()
            time.sleep(2)
            shares.append((self._agent_seconds() - before) / (time.monotonic() - start))
        self.idle_share = min(shares)

    def measure_command(self, command: Command) -> Cost:
        if command in self.steps:
            return self.steps[command]
        output, errors, new = self.folder / "output", self.folder / "errors", Path(self.words["new"])
        children: list[int] = []

        def work() -> int:
            with output.open("wb") as stdout, errors.open("wb") as stderr:
                arguments = self._arguments(command.line)
                child = subprocess.Popen(arguments, stdin=DEVNULL, stdout=stdout, stderr=stderr, env=ENVIRONMENT)
            children.append(child.pid)
            try:
                code = child.wait(LIMIT)
            except subprocess.TimeoutExpired:
                child.kill()
                code = child.wait()
            if code not in command.exit_codes:
                said = (output.read_bytes()[-500:] + errors.read_bytes()[-500:]).decode(errors="replace")
                raise LabError(f"exit code {code} of: muster {command.line}\n{said}")
            return output.stat().st_size

        try:
            return self._measure(work, children)
        finally:
            if new.is_dir():
                shutil.rmtree(new)
            new.unlink(missing_ok=True)

    def measure_request(self, request: Request, route: Route) -> Cost:
        target = route.path + request.query.format_map(self.words)

        def work() -> int:
            connection.request(route.method, target, request.body or None)
            answer = connection.getresponse()
            if answer.status != request.status:
                raise LabError(f"status {answer.status} of {target}: {answer.read().decode(errors='replace')}")
            if not request.until:
                return len(answer.read())
            size = 0
            for line in answer:
                size += len(line)
                if line.decode().strip() == request.until:
                    return size + len(answer.readline())
            raise LabError(f"{target} ended without the line {request.until}")

        try:
            with contextlib.closing(self._connect(route)) as connection:
                return self._measure(work, [])
        except (OSError, http.client.HTTPException) as error:
            raise LabError(f"no answer to {target}: {error!r}") from error

    def _measure(self, work: Callable[[], int], children: list[int]) -> Cost:
        """`work` returns the size of its answer, and adds the process that it starts to `children`."""
        agent = self.agents["n1"].pid if self.agents else 0
        agent_memory = agent_peak = private_mebibytes(agent)
        command_peak = 0.0
        agents_before, children_before, start = self._agent_seconds(), seconds_of_children(), time.monotonic()
        with futures.ThreadPoolExecutor(1) as thread:
            answer = thread.submit(work)
            while not answer.done():
                futures.wait([answer], timeout=0.005)
                command_peak = max([command_peak, *map(private_mebibytes, children)])
                agent_peak = max(agent_peak, private_mebibytes(agent))
        wall = time.monotonic() - start
        return Cost(
            wall_seconds=wall,
            command_seconds=seconds_of_children() - children_before,
            agent_seconds=max(0, self._agent_seconds() - agents_before - self.idle_share * wall),
            command_mebibytes=command_peak,
            agent_mebibytes=agent_peak - agent_memory,
            answer_bytes=answer.result(),
        )

    def _agent_seconds(self) -> float:
        for node, agent in self.agents.items():
            if agent.poll() is not None:
                said = (self.folder / f"{node}.log").read_text(errors="replace")[-1500:]
                raise LabError(f"the agent of {node} has ended with {agent.returncode}:\n{said}")
        return sum(processor_seconds(agent.pid) for agent in self.agents.values())

    def _connect(self, route: Route) -> http.client.HTTPConnection:
        """Connects to n1: at its admin socket if only that has the route, and otherwise with the key of n2."""
        if route.access == "local":
            connection = http.client.HTTPConnection("localhost")
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.settimeout(LIMIT)
            connection.sock.connect(f"{self.folder}/n1/agent.sock")
            return connection
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname = False
        tls.verify_mode = ssl.CERT_NONE
        tls.load_cert_chain(self.folder / "n2/identity/node.crt", self.folder / "n2/identity/node.key")
        return http.client.HTTPSConnection(self.addresses["n1"], AGENT_PORT, timeout=LIMIT, context=tls)

    def _arguments(self, line: str) -> list[str]:
        words = [word.format_map(self.words) for word in line.split()]
        return ["env", f"MUSTER_DATA_DIR={self.folder}/n1", str(self.muster), *words]

    def _ask(self, line: str) -> str:
        return run(*self._arguments(line), limit=LIMIT)

    def _write_history(self) -> None:
        make_history = Path(__file__).with_name("make-history")
        run(make_history, str(self.events), self.words["export"], "--troubled", str(self.seed), limit=LIMIT)
        self._ask("import {export} {log}")
        self.words["incident"] = self._ask("incidents --since 2h --file {log}").splitlines()[-1].split()[0]

    def _form_cluster(self) -> None:
        self.steps[SEED] = self.measure_command(SEED)
        run("cp", "--archive", self.folder / "n1", self.folder / "stopped", limit=LIMIT)
        for node in NODES:
            self._start(node)
        for node in NODES:
            wait_until(f"the agent of {node}", partial(self._ask, f"status --wait-ready --data-dir {{folder}}/{node}"))
        self.words["invitation"] = self._ask("add-node --uses 0 --format short").split()[2]
        self.measure_idle()
        self.steps[JOIN_SERVER] = self.measure_command(JOIN_SERVER)
        self._ask("join {invitation} --timeout 10m --data-dir {folder}/n3")
        self._ask("status --wait-available")
        self.steps[JOIN_WORKER] = self.measure_command(JOIN_WORKER)
        self._ask("join {invitation} --worker --data-dir {folder}/w2")

    def _store_objects(self) -> None:
        """Creates ConfigMaps of 1 kB, with one transaction of etcd's API for each namespace."""
        chance = random.Random(self.seed)
        namespaces = self.events // EVENTS_PER_OBJECT // OBJECTS_PER_NAMESPACE
        body = self.folder / "transaction"
        for place in range(namespaces):
            puts = b""
            for number in range(OBJECTS_PER_NAMESPACE):
                name, namespace = f"c{number}", f"team{place}"
                item = {
                    "apiVersion": "v1",
                    "kind": "ConfigMap",
                    "metadata": {"name": name, "namespace": namespace, "uid": chance.randbytes(16).hex()},
                    "data": {"text": chance.randbytes(450).hex()},
                }
                put = text(1, f"/registry/configmaps/{namespace}/{name}") + text(2, json.dumps(item))
                puts += block(2, block(2, put))
            body.write_bytes(struct.pack(">BI", 0, len(puts)) + puts)
            headers = run(
                *("curl", "--silent", "--show-error", "--http2-prior-knowledge"),
                *("--unix-socket", self.folder / "n1/datastore.sock"),
                *("--header", "content-type: application/grpc", "--data-binary", f"@{body}"),
                *("--dump-header", "-", "--output", "/dev/null"),
                "http://localhost/etcdserverpb.KV/Txn",
            )
            if "grpc-status: 0" not in headers:
                raise LabError(f"the datastore refused the objects:\n{headers}")

    def _start(self, node: str) -> None:
        line = f"agent --name {node} --address {self.addresses[node]} --data-dir {{folder}}/{node}"
        with (self.folder / f"{node}.log").open("wb") as log:
            self.agents[node] = subprocess.Popen(self._arguments(line), stdout=log, stderr=log, env=ENVIRONMENT)

    def _stop(self, node: str) -> None:
        agent = self.agents.pop(node)
        agent.kill()
        agent.wait()
