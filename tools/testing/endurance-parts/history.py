"""What clients asked for and what watches and lists showed, and whether it fits together."""
import bisect
import dataclasses


@dataclasses.dataclass
class Attempt:
    """A write. Its outcome is "unclear" until a server acknowledges or refuses it."""
    base: int  # the revision of the object that it replaces or deletes; 0 if it creates one
    outcome: str = "unclear"
    revision: int = 0  # of an acknowledged write, unless it is a deletion


@dataclasses.dataclass
class Segment:
    """A part of a watch without a gap: all changes after `start`, up to `position`."""
    server: str
    start: int
    position: int
    revisions: list = dataclasses.field(default_factory=list)


class History:
    """All objects of one resource. Each value is written once, and no name is used again."""

    def __init__(self, resource, report):
        self.resource = resource
        self.report = lambda text: report(f"{resource}: {text}")
        self.attempts = {}  # by the value, or by the name and revision that are deleted
        self.changes = {}  # by revision: the type of the event, the object's name and value
        self.segments = []
        self.lists = []  # server, revision, and the revision and value of each object by name

    def show(self, segment, kind, name, revision, value):
        """Records an event of a watch."""
        if revision <= segment.position:
            self.report(f"the watch through {segment.server} showed revision {revision} after "
                        f"{segment.position}")
        segment.position = revision
        segment.revisions.append(revision)
        change = (kind, name, value)
        if self.changes.setdefault(revision, change) != change:
            self.report(f"revision {revision} is {change} through {segment.server}, and "
                        f"{self.changes[revision]} through another server")

    def check(self, end):
        """Checks everything up to the revision `end`, which all watches have reached."""
        changes = sorted(item for item in self.changes.copy().items() if item[0] <= end)
        self.check_watches([revision for revision, _ in changes], end)
        lists = sorted((item for item in self.lists if item[1] <= end), key=lambda item: item[1])
        self.lists = [item for item in self.lists if item[1] > end]
        objects, happened = {}, set()
        for revision, (kind, name, value) in changes:
            while lists and lists[0][1] < revision:
                self.check_list(*lists.pop(0), objects)
            happened.add(self.check_change(revision, kind, name, value, objects.get(name)))
            if kind == "DELETED":
                objects.pop(name, None)
            else:
                objects[name] = (revision, value)
        for item in lists:
            self.check_list(*item, objects)
        for key, attempt in self.attempts.copy().items():
            if attempt.outcome == "acknowledged" and key not in happened:
                self.report(f"the acknowledged write {key} is lost: {attempt}")

    def check_watches(self, revisions, end):
        for segment in self.segments:
            last = min(end, segment.position)
            expected = revisions[bisect.bisect_right(revisions, segment.start):
                                 bisect.bisect_right(revisions, last)]
            seen = [revision for revision in segment.revisions if revision <= last]
            if missing := sorted(set(expected) - set(seen)):
                self.report(f"the watch through {segment.server} skipped {missing[:5]}, "
                            f"{len(missing)} in all, between {segment.start} and {last}")
            segment.revisions = [revision for revision in segment.revisions if revision > last]
            segment.start = max(segment.start, last)

    def check_change(self, revision, kind, name, value, old):
        """Checks a change of an object that was `old`, and returns the key of its attempt."""
        base = old[0] if old else 0
        key = f"{name}@{base}" if kind == "DELETED" else value
        attempt = self.attempts.get(key)
        what = f"revision {revision}, {kind} {name}"
        if attempt is None:
            self.report(f"{what}: nobody asked for {key}")
        elif attempt.outcome == "refused":
            self.report(f"{what}: it was refused, and happened all the same")
        elif attempt.base != base:
            self.report(f"{what}: it was to replace revision {attempt.base}, not {base}")
        elif attempt.revision not in (0, revision):
            self.report(f"{what}: it was acknowledged as revision {attempt.revision}")
        if kind != "DELETED" and kind != ("MODIFIED" if old else "ADDED"):
            self.report(f"{what}: the object was {old}")
        if kind == "DELETED" and old and old[1] != value:
            self.report(f"{what}: the value was {old[1]}, not {value}")
        return key

    def check_list(self, server, revision, listed, objects):
        for name in sorted(listed.keys() | objects.keys()):
            if listed.get(name) != objects.get(name):
                self.report(f"the list of {server} at revision {revision} has {name} as "
                            f"{listed.get(name)} instead of {objects.get(name)}")
                return
