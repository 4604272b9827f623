"""Seeded requests of every kind, valid and invalid."""

import random

from client import message

# Some go past the 511 bytes that a key of LMDB can have.
KEYS = (
    [bytes([first]) + tail for first in b"abc" for tail in (b"", b"/", b"/x", b"\0", b"\xff", b"\xff\xff")]
    + [b"\0", b"\xff", b"\x80"]
    + [b"b" * length + tail for length in (510, 511, 700) for tail in (b"", b"\0")]
)
LEASES = [1, 2, 3, 1 << 62, -5]


class Generator:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.pick = self.random.choice
        # The caller keeps these up to date.
        self.newest, self.compacted = 1, 0

    def maybe(self, chance, value=1):
        return value if self.random.random() < chance else None

    def key(self):
        return b"" if self.maybe(0.004) else self.pick(KEYS)

    def end(self, key, chance):
        stem = key.rstrip(b"\xff")
        prefix_end = stem[:-1] + bytes([stem[-1] + 1]) if stem else b"\0"
        return self.maybe(chance, self.pick([b"\0", self.pick(KEYS), prefix_end]))

    def revision(self):
        edges = [self.newest, self.newest + 1, self.compacted, self.compacted - 1]
        return max(1, self.pick(edges + [self.random.randint(self.compacted, self.newest)] * 6))

    def value(self):
        unique = b"%d" % self.random.randrange(10**6) + b"." * self.pick([0, 0, 0, 300, 5000])
        return self.pick([b"", b"1", b"2", b"\xff", unique, unique, unique])

    def range(self, is_alone=False):
        key = self.key()
        order, target = self.pick([(0, 0)] * 5 + [(order, target) for order in range(3) for target in range(5)])
        # Without an order, etcd applies the limit before it sorts, against its own description.
        limit = None if target and not order else self.maybe(0.4, self.pick([1, 2, 5, -1]))
        # A negative revision means the newest, but in a transaction etcd takes it for a compacted one.
        revision = self.maybe(0.3, self.pick([self.revision()] * 9 + [-1] * is_alone))
        return message(
            (1, key), (2, self.end(key, 0.75)), (3, limit), (4, revision),
            (5, order), (6, target), (7, self.maybe(0.1)), (8, self.maybe(0.2) if target != 4 else None),
            (9, self.maybe(0.1)), *[(bound, self.maybe(0.1, self.revision())) for bound in range(10, 14)],
        )  # fmt: skip

    def put(self, may_keep=True):
        keeps_value, keeps_lease = (may_keep and self.maybe(0.08) or None for _ in range(2))
        value = None if keeps_value and self.maybe(0.8) else self.value()
        lease = self.maybe(0.15, self.pick(LEASES))
        return message(*enumerate([self.key(), value, lease, self.maybe(0.4), keeps_value, keeps_lease], 1))

    def delete(self):
        key = self.key()
        return message((1, key), (2, self.end(key, 0.2)), (3, self.maybe(0.5)))

    def comparison(self):
        key, target = self.key(), self.random.randrange(5)
        revision = self.pick([0, self.revision()])
        operands = [self.random.randrange(4), revision, revision, self.pick([b"", b"1"]), self.pick([0] + LEASES)]
        relation = self.random.randrange(4)
        return message((1, relation), (2, target), (3, key), (4 + target, operands[target]), (64, self.end(key, 0.25)))

    def transaction(self):
        # etcd crashes at a put that keeps the value of a key which the same transaction has deleted.
        return self.branches(0, may_delete=bool(self.maybe(0.7)))

    def branches(self, depth, may_delete):
        makers = [self.range, lambda: self.put(not may_delete), self.delete]
        makers.append(lambda: self.branches(depth + 1, may_delete))
        kinds = [1, 1, 2, 2, 2] + [3] * may_delete + [4, 4] * (depth < 2)
        fields = [(1, self.comparison()) for _ in range(self.random.randrange(3))]
        for branch in (2, 3):
            for kind in self.random.choices(kinds, k=self.random.randrange(4)):
                fields.append((branch, message((kind, makers[kind - 1]()))))
        return message(*fields)

    def watch(self):
        key = self.key()
        start = self.pick([None, self.newest + 1, self.newest + 3, self.revision(), self.compacted // 2])
        if start and start == self.compacted:
            start += 1  # etcd before 3.5.16 loses a deletion there.
        # etcd keeps the id of a compacted watch until its client cancels it. muster frees it at once.
        number = None if start and start < self.compacted else self.maybe(0.2, self.pick([500, 501]))
        return message(
            (1, key), (2, self.end(key, 0.8)), (3, start), (4, self.maybe(0.2)),
            (5, self.maybe(0.2, self.pick([0, 1]))), (6, self.maybe(0.6)), (7, number), (8, self.maybe(0.2)),
        )  # fmt: skip

    def request(self):
        """Returns a method and its request. Compactions are the caller's matter."""
        lease = self.pick(LEASES)
        kinds = [
            (28, "KV/Range", lambda: self.range(is_alone=True)),
            (25, "KV/Put", self.put),
            (4, "KV/DeleteRange", self.delete),
            (30, "KV/Txn", self.transaction),
            (5, "Lease/LeaseGrant", lambda: message((1, self.pick([3600] * 5 + [10**10])), (2, lease))),
            (2, "Lease/LeaseRevoke", lambda: message((1, lease))),
            (3, "Lease/LeaseTimeToLive", lambda: message((1, lease), (2, self.maybe(0.7)))),
            (2, "Lease/LeaseKeepAlive", lambda: message((1, lease))),
            (1, "Lease/LeaseLeases", bytes),
        ]
        ((_, method, make),) = self.random.choices(kinds, [weight for weight, _, _ in kinds])
        return method, make()


def edge_cases():
    """Returns requests that chance would seldom make."""

    def transaction(success, failure=()):
        return message(*[(2, operation) for operation in success], *[(3, operation) for operation in failure])

    def inner(*branches):
        return message((4, transaction(*branches)))

    get, put, delete = (message((kind, message((1, b"a")))) for kind in (1, 2, 3))
    delete_all = message((3, message((1, b"\0"), (2, b"\0"))))
    transactions = [
        [inner([put], [delete])],
        [inner([put], [put])],
        [inner([put]), inner([put])],
        [inner([put]), inner([delete])],
        [put],
        [inner([delete]), inner([put])],
        [put, inner([delete])],
        [delete_all, put, get],
        [put, delete_all, get],
        [get] * 128,
        [get] * 129,
        [get] * 63 + [inner([get] * 64)],
        [get] * 64 + [inner([get] * 64)],
    ]
    large = [("KV/Put", message((1, b"a"), (2, b"x" * size))) for size in (1_600_000, 2_200_000)]
    return [("KV/Txn", transaction(operations)) for operations in transactions] + large + [("Maintenance/Alarm", b"")]
