#!/usr/bin/env python3
"""usage: compare.py [SEED [ROUNDS]]

Sends the same seeded requests to a real etcd and to three members of muster, and fails at the first
answer that differs. Each round has 100 requests, some watches and a compaction. ETCD and MUSTER name the
programs. It needs grpcio, which tools/test provides: tools/test-lanes etcd
"""

import collections
import contextlib
import os
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import time

from client import LIMIT, Fields, Refusal, Server, WatchCall, message
from generator import KEYS, Generator, edge_cases

ROOT = pathlib.Path(__file__).resolve().parents[3]
PORT = 2379
OPERATIONS = {1: "KV/Range", 2: "KV/Put", 3: "KV/DeleteRange", 4: "KV/Txn"}
# The faults of a transaction that depend on the state. etcd looks at puts first, muster goes in order.
FAULTS_OF_STATE = re.compile("key not found|lease not found|required revision")


def summary(method, request, answer):
    """Returns what must be equal in the answers to a request."""
    match method:
        case "KV/Range":
            records, target = answer.records(2), request.number(6)
            if target:
                # etcd's order of ties is arbitrary, so a limit leaves any of the last ones.
                order = [record[target] for record in records]
                certain = [record for record in records if not answer.number(3) or record[target] != order[-1]]
                records = order, sorted(certain)
            return records, answer.number(3), answer.number(4)
        case "KV/Put":
            return answer.records(2)
        case "KV/DeleteRange":
            return answer.number(2), answer.records(3)
        case "KV/Txn":
            results = [answer.number(2)]
            for operation, result in zip(request.messages(2 if results[0] else 3), answer.messages(3), strict=True):
                (kind,) = operation.all
                results.append(summary(OPERATIONS[kind], *operation.messages(kind), *result.messages(kind)))
            return results
        case "Lease/LeaseGrant" | "Lease/LeaseKeepAlive":
            return answer.number(2), answer.number(3)
        case "Lease/LeaseTimeToLive":
            return answer.number(2), max(-1, min(1, answer.number(3))), answer.number(4), sorted(answer.all[5])
        case "Lease/LeaseLeases":
            return sorted(lease.number(1) for lease in answer.messages(2))
    return answer.all[2]


def require_equal(what, ours, theirs):
    if ours != theirs:
        lines = [what, f"muster: {ours}", f"etcd:   {theirs}"]
        sys.exit("\n  ".join(re.sub(r"(.)\1{20,}", r"\1\1...", line)[:2000] for line in lines))


class Watches:
    """The watches of one call, and what they got."""

    def __init__(self, server):
        self.call = WatchCall(server)
        self.events, self.ends, self.fragments = collections.defaultdict(list), {}, 0

    def receive(self):
        answer = self.call.next()
        watch = answer.number(2)
        self.fragments += answer.number(7)
        self.events[watch] += [(event.number(1), event.records(2), event.records(3)) for event in answer.messages(11)]
        if answer.number(4) and not answer.number(3):
            self.ends[watch] = answer.number(5)
        return answer

    def create(self, request):
        """Returns the id, whether the watch was refused, and why."""
        self.call.send(1, request)
        while not (answer := self.receive()).number(3):
            pass
        return answer.number(2), answer.number(4), answer.bytes(6)

    def progress(self):
        self.call.send(3)
        while (answer := self.receive()).number(2) != -1:
            pass
        return answer.revision

    def catch_up(self, watch, revision):
        """Waits until a watch has ended, or has an event of that revision or a later one."""
        while watch not in self.ends and not any(kv[0].modified >= revision for _, kv, _ in self.events[watch][-1:]):
            self.receive()


class Comparison:
    def __init__(self, members, etcd, seed):
        self.members, self.etcd, self.generator = members, etcd, Generator(seed)
        self.counts = collections.Counter()

    def call(self, method, request):
        member = self.generator.pick(self.members)
        # A serializable read is current only on a member that has caught up.
        if method == "KV/Range" and Fields(request).number(7):
            member.call("KV/Range", message((1, b"a")))
        answers = [server.call(method, request) for server in (member, self.etcd)]
        refusals = [answer for answer in answers if isinstance(answer, Refusal)]
        self.counts[method + " refused" * bool(refusals)] += 1
        if method == "KV/Txn" and sum(bool(FAULTS_OF_STATE.search(refusal.text)) for refusal in refusals) == 2:
            return
        ours, theirs = (a if a in refusals else (a.revision, summary(method, Fields(request), a)) for a in answers)
        if method == "Maintenance/Alarm":
            ours, theirs = ours[1:], theirs[1:]  # etcd's answer has no revision.
        require_equal(f"{method} {request}", ours, theirs)
        if not refusals:
            self.generator.newest = max(self.generator.newest, answers[0].revision)

    def watches(self):
        member = self.generator.pick(self.members)
        return member, Watches(member), Watches(self.etcd)

    def round(self, requests):
        member, ours, theirs = self.watches()
        created = {}

        def create(request):
            # A watch from now on begins at the revision of its member.
            member.call("KV/Range", message((1, b"a")))
            watch, is_refused, _ = answer = theirs.create(request)
            require_equal(f"create a watch {request}", ours.create(request), answer)
            self.counts["watch" + " refused" * is_refused] += 1
            if not is_refused:
                created[watch] = request

        create(message((1, b"\0"), (2, b"\0"), (6, 1)))
        for method, request in requests:
            if self.generator.maybe(0.1):
                create(self.generator.watch())
            self.call(method, request)
        self.change_all_keys()
        # The progress of muster's call says that it has sent everything. That of etcd 3.5.1 overtakes events.
        member.call("KV/Range", message((1, b"a")))
        require_equal("progress", ours.progress(), self.generator.newest)
        for watch in created:
            if ours.events[watch] or watch in ours.ends:
                theirs.catch_up(watch, ours.events[watch][-1][1][0].modified if ours.events[watch] else 1 << 62)
        for watch, request in created.items():
            for side in (ours, theirs):
                side.call.send(2, message((1, watch)))
                side.catch_up(watch, 1 << 62)
            require_equal(f"watch {request}", *((side.ends[watch], side.events[watch]) for side in (ours, theirs)))
            self.counts["event"] += len(ours.events[watch])
            self.counts["watch compacted"] += ours.ends[watch] > 0
        for side in (ours, theirs):
            side.call.close()

    def change_all_keys(self):
        """Gives each watch a last event, so that one which muster has left out is noticed."""
        puts = [(2, message((2, message((1, key), (2, b"1"))))) for key in KEYS]
        self.call("KV/Txn", message(*puts))
        self.call("KV/DeleteRange", message((1, b"\0"), (2, b"\0")))
        self.call("KV/Txn", message(*puts[::2]))

    def compact(self):
        generator = self.generator
        revision = generator.random.randint(generator.compacted + 1, generator.newest)
        for target in (revision, revision, generator.newest + 1):
            self.call("KV/Compact", message((1, target), (2, generator.maybe(0.5))))
        generator.compacted = revision

    def fragments(self):
        """One revision with over 2 MiB of events, on a call whose client has sent its last message."""
        for key in b"123":
            self.call("KV/Put", message((1, b"large%c" % key), (2, b"x" * 720_000)))
        keys = (1, b"large"), (2, b"largf")
        _, *sides = self.watches()
        for side in sides:
            side.create(message(*keys, (3, self.generator.newest + 1), (6, 1), (8, 1)))
            side.call.end_sending()
        self.call("KV/DeleteRange", message(*keys))
        for side in sides:
            while len(side.events[0]) < 3:
                side.receive()
            side.call.close()
        require_equal("fragments", *((side.fragments > 0, side.events[0]) for side in sides))


@contextlib.contextmanager
def servers(folder):
    """Yields the addresses of three members and of etcd. Each is known to listen."""
    *hosts, etcd = [f"127.{200 + (os.getpid() >> 8) % 50}.{os.getpid() & 255}.{number}" for number in range(1, 5)]
    url, peers = f"http://{etcd}:{PORT}", f"http://{etcd}:{PORT + 1}"
    options = {
        "data-dir": f"{folder}/etcd", "listen-client-urls": url, "advertise-client-urls": url,
        "listen-peer-urls": peers, "initial-advertise-peer-urls": peers, "initial-cluster": f"default={peers}",
        "unsafe-no-fsync": "true", "log-level": "error",
    }  # fmt: skip
    # etcd takes its options from variables like these.
    clean = {name: value for name, value in os.environ.items() if not name.startswith("ETCD")}
    commands = [([os.environ["ETCD"], *(f"--{name}={value}" for name, value in options.items())], {})]
    for host in hosts:
        variables = {"HOST": host, "HOSTS": " ".join(hosts), "PORT": str(PORT), "DIR": f"{folder}/{host}"}
        commands.append(([ROOT / "tools/testing/datastore-server"], variables | {"NOTIFY": "10m"}))
    with open(f"{folder}/log", "a+") as log:
        processes = [subprocess.Popen(words, env=clean | more, stdout=log, stderr=log) for words, more in commands]
        try:
            end = time.monotonic() + 2 * LIMIT
            for host in hosts + [etcd]:
                while not listens(host):
                    assert time.monotonic() < end and all(p.poll() is None for p in processes), f"{host} does not serve"
                    time.sleep(0.05)
                if host == hosts[0]:
                    # The other members may still be starting, and then there is no leader yet.
                    while isinstance(answer := Server(f"{host}:{PORT}").call("Cluster/MemberList"), Refusal):
                        assert time.monotonic() < end, f"{host} refuses to list the members: {answer.text}"
                        time.sleep(0.05)
                    members = answer.messages(2)
                    assert [member.number(5) for member in members] == [0] * 3, "served before three members vote"
            yield [f"{host}:{PORT}" for host in hosts + [etcd]]
        except Exception:
            log.seek(0)
            print(log.read()[-4000:])
            raise
        finally:
            for process in processes:
                process.terminate()
            for process in processes:
                process.wait()


def listens(host):
    with socket.socket() as connection:
        return connection.connect_ex((host, PORT)) == 0


def main(seed=1, rounds=8):
    with tempfile.TemporaryDirectory(dir="/tmp") as folder, servers(folder) as addresses:
        *members, etcd = map(Server, addresses)
        comparison = Comparison(members, etcd, seed)
        comparison.round(edge_cases())
        for _ in range(rounds):
            comparison.round(comparison.generator.request() for _ in range(100))
            comparison.compact()
        comparison.fragments()
    counts = ", ".join(f"{count} {kind}" for kind, count in sorted(comparison.counts.items()))
    print(f"etcd and muster agree with seed {seed}: {counts}")


if __name__ == "__main__":
    if not all(word.isdigit() for word in sys.argv[1:]) or len(sys.argv) > 3:
        sys.exit(__doc__)
    main(*map(int, sys.argv[1:]))
