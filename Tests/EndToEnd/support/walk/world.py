"""The machines of a walk, what their operator knows of them, and how the operator gets them well again."""

import json
import random
import re
import time
from collections.abc import Collection
from pathlib import Path

import mirror
from cluster import Object, ready_condition
from machines import DESK, JUDGES_SECONDS, PATIENCE, LabError, Machine

from support import receiver
from support.walk import laws
from support.walk.advice import Advice, advice_in
from support.walk.console import Console, Result, ask
from support.walk.customer import ADDRESS, INGRESS, Customer, signatures
from support.walk.customer import PATIENCE as REQUEST_LIMIT
from support.walk.laws import Report, Violation
from support.walk.owner import Owner

APPLICATION = Path(__file__).with_name("shop.yaml").read_text()
REFUSED = (3, 6)
TIMED_OUT = 7
# The seconds in which advice must lead to a healthy cluster, and after which the same advice is typed again.
SETTLE_LIMIT = 300
ADVICE_PAUSE = 30
LOSS_WARNING = r"data of default/data"


class World:
    def __init__(self, seed: int, size: int, console: Console, proxy_mode: str, least_servers: int) -> None:
        """`size` is the largest number of machines. They join as servers while there are fewer than `least_servers`."""
        self.proxy_mode = proxy_mode
        self.least_servers = least_servers
        self.random = random.Random(seed)
        self.console = console
        self.machines = [Machine(f"n{number + 1}") for number in range(size)]
        # The role of each member: control-plane, worker or arbiter.
        self.roles: dict[Machine, str] = {}
        # The members that a fault keeps out of reach.
        self.away: set[Machine] = set()
        self.customer = Customer()
        self.owner = Owner(lambda: self.servers)
        self.begin_step()

    def begin_step(self) -> None:
        self.start = time.monotonic()
        self.console.said.clear()
        self.reports: list[Report] = []
        # The pattern of what `health` must name if the application does not work.
        self.cause = ""
        # The parts of the application that this step may interrupt without a word: it is a fault, or meant to.
        self.interrupted: set[str] = set()
        self.may_lose_data = False
        # From this moment on, a request to the web pods may fail only in one of these periods.
        self.guarded_since: float | None = None
        self.excuses: list[tuple[float, float]] = []

    def members(self, *roles: str) -> list[Machine]:
        return [each for each in self.machines if each in self.roles and (not roles or self.roles[each] in roles)]

    @property
    def servers(self) -> list[Machine]:
        return self.members("control-plane")

    @property
    def nodes(self) -> list[Machine]:
        return self.members("control-plane", "worker")

    @property
    def voters(self) -> list[Machine]:
        return self.members("control-plane", "arbiter")

    @property
    def outsiders(self) -> list[Machine]:
        return [each for each in self.machines if each not in self.roles]

    def server(self, but: Machine | None = None) -> Machine:
        """Returns a control-plane node within reach, if possible not that one."""
        return min(self.servers, key=lambda each: (each in self.away, each is but))

    def expect_outage(self, cause: str = "") -> None:
        self.cause = cause
        self.interrupted = set(self.customer.answers)

    def guard_web(self) -> None:
        """Forbids even one failed request to the web pods for the rest of the step, whatever a command says."""
        self.guarded_since = time.monotonic()

    def excuse_failures(self, seconds: float) -> None:
        """Allows them for some time. That includes the request that is under way."""
        now = time.monotonic()
        self.excuses.append((now - REQUEST_LIMIT, now + (seconds if JUDGES_SECONDS else PATIENCE)))

    def hosts_of(self, part: str) -> set[str]:
        return {pod["spec"]["nodeName"] for pod in self.pods() if pod["metadata"]["labels"]["app"] == part}

    def spread_web(self) -> None:
        """If both web pods share a node, has the scheduler place one anew. It prefers another node."""
        if len(self.nodes) > 1 and len(self.hosts_of("web")) == 1:
            pod = next(pod for pod in self.pods() if pod["metadata"]["labels"]["app"] == "web")
            self.type(self.server(), f"muster kubectl delete pod {pod['metadata']['name']}")
            self.settle()

    def type(
        self, machine: Machine, command: str, stdin: str = "", allow: Collection[int] = (), limit: float = 900
    ) -> Result:
        """Runs a command, which must end with 0 or an allowed code. After a timeout it is repeated, as it says."""
        for _ in range(3):
            result = self.console.run(machine, command, stdin, limit, self.look)
            if result.code != TIMED_OUT or TIMED_OUT in allow:
                break
        if result.code and result.code not in allow:
            raise LabError(f"exit code {result.code} of: {machine.name}$ {command}\n{result.text}")
        return result

    def attempt(self, machine: Machine, command: str, stdin: str = "") -> bool:
        """Runs a command that muster may refuse, and returns whether it was done."""
        return self.type(machine, command, stdin, allow=REFUSED).code == 0

    def follow(self, machine: Machine, printed: Result) -> None:
        """Types the next steps that a command has printed."""
        steps = advice_in(printed.text, machine.name)
        if not steps:
            raise LabError(f"this names no next step: {printed.text}")
        for advice in steps:
            self.type(Machine(advice.machine), advice.command, limit=SETTLE_LIMIT)

    def unpack(self, machine: Machine) -> None:
        """Puts a new machine with muster's package in this one's place."""
        machine.scrap()
        machine.make(has_own_disk=True)
        machine.boot()
        machine.install()

    def found(self, release: str) -> None:
        """Begins the cluster and its application."""
        first = self.machines[0]
        self.expect_outage()
        self.unpack(first)
        self.type(first, f"muster init --version {release} --from {mirror.ADDRESS}")
        self.type(first, f"muster set registry.docker.io=http://{DESK}:5000 load-balancer-pool={ADDRESS}-{INGRESS}")
        if self.proxy_mode != "iptables":
            self.type(first, f"muster set kube-proxy.proxy-mode={self.proxy_mode}")
        self.type(first, f"muster set {receiver.SETTINGS}")
        self.roles[first] = "control-plane"
        self.deploy()

    def deploy(self) -> None:
        self.customer.acknowledged.clear()
        self.type(self.server(), "muster kubectl apply --validate=false -f -", stdin=APPLICATION)
        # Nobody expects `health` to know of an application that is still to start.
        self.reports.clear()
        self.cause = ""

    def pods(self) -> list[Object]:
        listed = ask(self.server(), "muster kubectl get pods --output json --request-timeout 5s")
        if listed.code:
            raise LabError(f"the pods cannot be listed: {listed.text}")
        # While an API server starts, kubectl prints warnings first.
        items: list[Object] = json.loads(listed.text[listed.text.index("{\n") :])["items"]
        return items

    def host_of_writer(self) -> Machine:
        name = next(pod["spec"]["nodeName"] for pod in self.pods() if pod["metadata"]["labels"]["app"] == "writer")
        return next(each for each in self.machines if each.name == name)

    def look(self) -> Result | None:
        """Switches on the machines that rebooted. If the application does not work, returns the health."""
        for machine in self.members():
            if not machine.pid and machine not in self.away:
                machine.boot()
        self.owner.look(self.away, self.members(), self.voters)
        since = self.customer.broken_since()
        reachable = [each for each in self.servers + self.members() if each not in self.away]
        if since is None or not reachable:
            return None
        now, health = time.monotonic(), ask(reachable[0], "muster health")
        failures = "\n".join(line for line in health.text.splitlines() if not line.endswith(": OK"))
        self.reports.append(Report(now, failures if health.code else ""))
        limit = laws.NOTICE_LIMIT if JUDGES_SECONDS else PATIENCE
        if violation := laws.unnoticed_outage(since, self.reports, self.cause, limit):
            raise Violation(f"{violation}; {self.customer.complaint(since)}\n{health.text}")
        return health

    def endure(self, seconds: float) -> None:
        """Lets a fault go on."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            self.look()
            time.sleep(min(left, 2))

    def settle(self) -> None:
        """Types what muster advises, until the cluster is healthy and the application works."""
        start = time.monotonic()
        typed: dict[Advice, float] = {}
        while complaint := self._complaint(start):
            if time.monotonic() > start + SETTLE_LIMIT:
                raise Violation(f"the advice led to no healthy cluster in {SETTLE_LIMIT} s: {complaint}")
            due = [each for each in self._advice(complaint) if time.monotonic() > typed.get(each, 0) + ADVICE_PAUSE]
            if due:
                self._take(due[0])
                typed[due[0]] = time.monotonic()
            time.sleep(2)

    def _complaint(self, since: float) -> str | None:
        health = self.look() or ask(self.server(), "muster health")
        if health.code:
            return health.text
        status = ask(self.server(), "muster status --format json")
        if status.code:
            return status.text
        state = json.loads(status.text)
        found = sorted((node["name"], node["state"]) for node in state["nodes"])
        if state.get("rollout") or found != [(each.name, "ready") for each in self.members()]:
            return f"the members are {found}. {state.get('rollout', '')}"
        try:
            pods = self.pods()
        except LabError as error:
            return str(error)
        serving = [pod for pod in pods if ready_condition(pod).get("status") == "True"]
        if len(pods) != 3 or len(serving) != 3 or any("deletionTimestamp" in pod["metadata"] for pod in pods):
            return "the pods are: " + ask(self.server(), "muster kubectl get pods --output wide").text
        return self.customer.complaint(since) or self._complaint_about_add_ons()

    def has(self, add_on: str) -> bool:
        return ask(self.server(), f"muster get {add_on}").text.strip() == "on"

    def has_backups(self) -> bool:
        return ask(self.server(), "muster get backup.to").code == 0

    def forget_lines(self, after: int) -> None:
        """A restore has lost the lines from that one on. The writer is not back yet, so none comes meanwhile."""
        del self.customer.acknowledged[after:]

    def _complaint_about_add_ons(self) -> str | None:
        if self.has("metrics-server"):
            top = ask(self.server(), "muster kubectl top nodes --no-headers --request-timeout 5s")
            if top.code or "unknown" in top.text:
                return f"kubectl top lacks a node: {top.text}"
        return self.customer.complaint_about_ingress() if self.has("ingress") else None

    def _advice(self, complaint: str) -> list[Advice]:
        gone = [each.name for each in self.outsiders]
        found = advice_in(complaint, self.server().name, gone)
        for machine in self.members():
            found += advice_in(ask(machine, "muster status").text, machine.name, gone)
        return found

    def _take(self, advice: Advice) -> None:
        gives_data_up = "pvc/data" in advice.command
        goes_back = "volume restore" in advice.command
        if (gives_data_up or goes_back) and not self.may_lose_data:
            if not any(re.search(LOSS_WARNING, line.text) for line in self.console.said):
                raise Violation(f"no command said that data would be lost, but the advice is: {advice.command}")
        self.type(Machine(advice.machine), advice.command, limit=SETTLE_LIMIT)
        if gives_data_up:
            self.deploy()
        if goes_back:
            self.forget_lines(after=0)
        for machine in self.members():
            if advice.command.startswith(f"muster role {machine.name} "):
                self.roles[machine] = advice.command.split()[3]

    def describe(self) -> None:
        """Adds to the transcript what each member says, and which of the step's requests failed."""
        for machine in self.members():
            command = "muster status; muster kubectl get pods,nodes,endpointslices --output wide --request-timeout 5s"
            command += "; muster kubectl get events --request-timeout 5s | tail -n 20"
            self.console.show(f"{machine.name}$ {command}\n{ask(machine, command).text}")
        for message in self.owner.phone.messages:
            self.console.show(f"{message.time - self.start:.1f} s into the step: {message.title}")
        for part, answers in self.customer.answers.items():
            for answer in answers:
                if answer.error and answer.time >= self.start:
                    self.console.show(f"{answer.time - self.start:.1f} s into the step, {part}: {answer.error}")

    def judge(self) -> None:
        """Checks the laws that concern a whole step."""
        acknowledged = list(self.customer.acknowledged)
        violations = [laws.lost_lines(acknowledged, self.customer.stored_lines())]
        violations += map(laws.two_writers, signatures(self.machines))
        for part, answers in self.customer.answers.items():
            if part not in self.interrupted:
                recent = [answer for answer in answers if answer.time >= self.start]
                warning = f"default/{part}" + (f"|{LOSS_WARNING}" if part == "writer" else "")
                gap = laws.GAP_LIMIT if JUDGES_SECONDS else PATIENCE
                violations.append(laws.silent_interruption(part, recent, self.console.said, warning, gap))
        if self.guarded_since is not None:
            guarded = [answer for answer in self.customer.answers["web"] if answer.time >= self.guarded_since]
            violations.append(laws.unexcused_failures("web", guarded, self.excuses))
            failed = [answer.time - self.guarded_since for answer in guarded if answer.error]
            when = f", from {failed[0]:.1f} s to {failed[-1]:.1f} s" if failed else ""
            self.console.show(f"{len(failed)} of {len(guarded)} guarded requests to web failed{when}")
        if any(violations):
            raise Violation("; ".join(filter(None, violations)))
        self.owner.judge(self.server())
