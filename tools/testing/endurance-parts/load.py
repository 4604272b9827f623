"""Clients of the API servers: some write, some read, some watch."""
import bisect
import contextlib
import json
import random
import threading
import time

import api
from api import LOST
from history import Attempt, History, Segment
from waiting import wait_until

NAMESPACE = "/api/v1/namespaces/endurance"
RESOURCES = {"configmaps": "ConfigMap", "secrets": "Secret"}
WRITERS = 6
WRITES_A_SECOND = 18


def content(item):
    """Returns an object's name, revision and value. Its padding counts by its length."""
    value = item["data"]["value"]
    metadata = item["metadata"]
    return metadata["name"], int(metadata["resourceVersion"]), f"{value.rstrip('x')}:{len(value)}"


class Load:
    """All clients, and what they saw."""

    def __init__(self, client, seed, folder, report):
        self.api, self.report = client, report
        self.servers = []  # the addresses of the API servers that should answer
        self.histories = {name: History(name, report) for name in RESOURCES}
        self.times = []  # of each acknowledged write
        self.counts = {"acknowledged": 0, "refused": 0, "unclear": 0, "read": 0}
        self.journal = open(folder / "writes.txt", "w", buffering=1)
        self.lock = threading.Lock()
        self.watches = []
        self.is_over = threading.Event()
        self.writers = [Writer(self, number, seed) for number in range(WRITERS)]

    def start(self):
        connection = self.api.connect(self.servers[0], timeout=30)
        status, answer = api.call(
            connection, "POST", "/api/v1/namespaces", {"metadata": {"name": "endurance"}})
        if status != 201:
            raise RuntimeError(f"the namespace could not be created: {answer}")
        for writer in self.writers:
            writer.start()

    def add_server(self, address):
        """Sends clients to an API server, and watches through it from then on."""
        self.servers = sorted({*self.servers, address})
        new = [Watch(self, history, address) for history in self.histories.values()]
        self.watches += new
        for client in [*new, Reader(self, address)]:
            client.start()

    def remove_server(self, address):
        self.servers = [other for other in self.servers if other != address]
        for watch in self.watches:
            if watch.address == address:
                watch.end()
        self.watches = [watch for watch in self.watches if watch.address != address]

    def note(self, resource, method, name, attempt, value):
        """Records a finished attempt in the file writes.txt."""
        with self.lock:
            self.counts[attempt.outcome] += 1
            if attempt.outcome == "acknowledged":
                self.times.append(time.monotonic())
            self.journal.write(
                f"{time.strftime('%H:%M:%S')} {resource} {method} {name} from {attempt.base} "
                f"{attempt.outcome} {attempt.revision} {value}\n")

    def longest_gap(self, begin, end):
        """Returns the longest time without an acknowledged write, in seconds, and its beginning."""
        with self.lock:
            inside = self.times[bisect.bisect(self.times, begin):bisect.bisect(self.times, end)]
        times = [begin, *inside, end]
        return max((later - earlier, earlier) for earlier, later in zip(times, times[1:]))

    @contextlib.contextmanager
    def pause(self):
        """Lets no writer begin another write."""
        with contextlib.ExitStack() as stack:
            for writer in self.writers:
                stack.enter_context(writer.turn)
            yield

    def check(self):
        """Compares what was written, watched and listed. No writer may run meanwhile."""
        for resource, history in self.histories.items():
            for address in self.servers:
                wait_until(f"{address} lists all {resource}",
                           lambda address=address: self.list(history, address))
            writer = next(w for w in self.writers if w.history is history)
            wait_until(f"{resource} can be created", writer.create)
            end = max(attempt.revision for attempt in history.attempts.copy().values())
            for watch in self.watches:
                if watch.history is history:
                    wait_until(f"the watch of {resource} through {watch.address} shows {end}",
                               lambda watch=watch: watch.position >= end)
            history.check(end)
        for writer in self.writers:
            writer.server = writer.number

    def list(self, history, address):
        """Records a list of all objects, and returns its revision."""
        connection = self.api.connect(address, timeout=30)
        try:
            status, answer = api.call(connection, "GET", f"{NAMESPACE}/{history.resource}")
            if status != 200:
                raise ValueError(f"{address} lists no {history.resource}: {answer}")
        finally:
            connection.close()
        revision = int(answer["metadata"]["resourceVersion"])
        objects = {name: (at, value) for name, at, value in map(content, answer["items"])}
        history.lists.append((address, revision, objects))
        return revision


class Writer(threading.Thread):
    """Creates, updates and deletes objects of its own, one after another."""

    def __init__(self, load, number, seed):
        super().__init__(daemon=True)
        self.load, self.number, self.random = load, number, random.Random(f"{seed} {number}")
        self.history = load.histories[list(RESOURCES)[number % len(RESOURCES)]]
        self.path = f"{NAMESPACE}/{self.history.resource}"
        self.turn = threading.Lock()  # held during a write, until its outcome is known
        self.objects = {}  # the newest revision by name
        self.doubts = set()  # names with a write that may still happen
        self.count = 0
        self.server = number
        self.connection = None

    def run(self):
        while not self.load.is_over.wait(self.random.expovariate(WRITES_A_SECOND / WRITERS)):
            with self.turn:
                self.write_something()

    def write_something(self):
        if len(self.objects) < 5 or self.random.random() < 0.2 and len(self.objects) < 40:
            self.create()
        else:
            name = self.random.choice(list(self.objects))
            self.write(self.random.choice(["PUT", "PUT", "PUT", "DELETE"]), name)

    def create(self):
        return self.write("POST", f"w{self.number}-{self.count}")

    def write(self, method, name):
        """Writes once, finds out the outcome, and returns whether the write was acknowledged."""
        self.count += 1
        base = self.objects.get(name, 0)
        value = f"w{self.number}n{self.count}v"
        value += "x" * (-len(value) % 4 + 4 * self.random.randrange(500))  # valid as base64
        key = f"{name}@{base}" if method == "DELETE" else f"{value.rstrip('x')}:{len(value)}"
        attempt = self.history.attempts.setdefault(key, Attempt(base))
        was_in_doubt = name in self.doubts
        self.doubts.add(name)
        status, answer = self.call(method, name, self.body(method, name, base, value))
        if status in (200, 201):
            if method == "DELETE":
                self.objects.pop(name)
            else:
                attempt.revision = self.objects[name] = int(answer["metadata"]["resourceVersion"])
            attempt.outcome = "acknowledged"
            self.doubts.discard(name)
        elif 400 <= status < 500 and method != "DELETE":
            # A deletion may be repeated under the same key, so it stays unclear.
            attempt.outcome = "refused"
        self.load.note(self.history.resource, method, name, attempt, key)
        if status in (404, 409) and not was_in_doubt:
            self.history.report(f"{method} {name} at its newest revision {base} was refused by "
                                f"{self.address}: {answer.get('message')}")
        if attempt.outcome != "acknowledged":
            self.find(name)
            if not was_in_doubt and attempt.outcome == "refused":
                self.doubts.discard(name)
        return attempt.outcome == "acknowledged"

    def body(self, method, name, base, value):
        if method == "DELETE":
            return {"kind": "DeleteOptions", "apiVersion": "v1",
                    "preconditions": {"resourceVersion": str(base)}}
        metadata = {"name": name} | ({"resourceVersion": str(base)} if base else {})
        return {"kind": RESOURCES[self.history.resource], "apiVersion": "v1",
                "metadata": metadata, "data": {"value": value}}

    def find(self, name):
        """Reads the object after a write that was not acknowledged."""
        while not self.load.is_over.is_set():
            status, answer = self.call("GET", name)
            if status == 200:
                self.objects[name] = content(answer)[1]
                return
            if status == 404:
                self.objects.pop(name, None)
                return
            time.sleep(0.05)

    @property
    def address(self):
        servers = self.load.servers
        return servers[self.server % len(servers)]

    def call(self, method, name, body=None):
        """Returns the status and the answer. The status is 0 if the connection was lost."""
        address = self.address
        if self.connection is None or self.connection.host != address:
            self.connection = self.load.api.connect(address, timeout=5)
        try:
            path = self.path if method == "POST" else f"{self.path}/{name}"
            status, answer = api.call(self.connection, method, path, body)
        except LOST as error:
            status, answer = 0, {"message": str(error)}
        if status not in (200, 201, 404, 409):
            self.connection.close()
            self.connection = None
            self.server += 1
        return status, answer


class Reader(threading.Thread):
    """Reads objects through one API server, which must know all acknowledged writes."""

    def __init__(self, load, address):
        super().__init__(daemon=True)
        self.load, self.address = load, address

    def run(self):
        connection = self.load.api.connect(self.address, timeout=10)
        while not self.load.is_over.wait(0.3) and self.address in self.load.servers:
            writer = random.choice(self.load.writers)
            name, revision = random.choice(list(writer.objects.items()) or [(None, 0)])
            if name is None or name in writer.doubts:
                continue
            try:
                status, answer = api.call(connection, "GET", f"{writer.path}/{name}")
            except LOST:
                connection.close()
                continue
            if status == 200 and content(answer)[1] < revision:
                writer.history.report(f"{self.address} read revision {content(answer)[1]} of "
                                      f"{name} after {revision} was acknowledged")
            # In this order: a writer forgets a deleted object before the doubt.
            if (status == 404 and name not in writer.doubts
                    and writer.objects.get(name) == revision):
                writer.history.report(f"{self.address} did not find {name} at {revision}")
            self.load.counts["read"] += status in (200, 404)


class Watch(threading.Thread):
    """Watches one resource through one API server, for as long as the server is in use."""

    def __init__(self, load, history, address):
        super().__init__(daemon=True)
        self.load, self.history, self.address = load, history, address
        self.segment = None
        self.is_over = threading.Event()

    @property
    def position(self):
        segment = self.segment
        return segment.position if segment else 0

    def end(self):
        self.is_over.set()

    def run(self):
        while not self.is_over.is_set() and not self.load.is_over.is_set():
            try:
                if self.segment is None:
                    revision = self.load.list(self.history, self.address)
                    self.segment = Segment(self.address, revision, revision)
                    self.history.segments.append(self.segment)
                self.watch()
            except LOST:
                self.is_over.wait(0.2)

    def watch(self):
        """Shows events until the connection ends. An API server that started anew may not know
        the last revision: then the next watch begins with a list."""
        connection = self.load.api.connect(self.address, timeout=80)
        try:
            connection.request(
                "GET", f"{NAMESPACE}/{self.history.resource}?watch=1&allowWatchBookmarks=1"
                f"&timeoutSeconds=70&resourceVersion={self.segment.position}")
            answer = connection.getresponse()
            if answer.status == 410:
                self.segment = None
            if answer.status != 200:
                raise ValueError(answer.read())
            while line := answer.readline():
                if self.is_over.is_set():
                    return
                self.take(json.loads(line))
                if self.segment is None:
                    return
        finally:
            connection.close()

    def take(self, event):
        kind, item = event["type"], event["object"]
        if kind == "ERROR":
            if item.get("code") != 410:
                raise ValueError(item)
            self.segment = None
        elif kind == "BOOKMARK":
            revision = int(item["metadata"]["resourceVersion"])
            if revision < self.segment.position:
                self.history.report(f"the watch through {self.address} had a bookmark at "
                                    f"{revision} after {self.segment.position}")
            self.segment.position = revision
        else:
            name, revision, value = content(item)
            self.history.show(self.segment, kind, name, revision, value)
