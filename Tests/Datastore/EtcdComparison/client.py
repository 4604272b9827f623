"""A client of etcd's API that writes and reads protobuf by field numbers."""

import collections
import queue
import threading

import grpc

# The longest wait for anything, in seconds.
LIMIT = 60


def varint(number):
    number &= (1 << 64) - 1
    out = bytearray()
    while number > 127:
        out.append(number & 127 | 128)
        number >>= 7
    return bytes(out + bytes([number]))


def message(*fields):
    """Encodes pairs of a field's number and an int or bytes. None is left out."""
    out = []
    for number, value in fields:
        if isinstance(value, bytes):
            out += [varint(number << 3 | 2), varint(len(value)), value]
        elif value is not None:
            out += [varint(number << 3), varint(value)]
    return b"".join(out)


class Fields:
    """A decoded message."""

    def __init__(self, data):
        self.all = collections.defaultdict(list)
        self.data, self.at = data, 0
        while self.at < len(data):
            tag, value = self.varint(), self.varint()
            if tag & 7 == 2:
                self.all[tag >> 3].append(data[self.at : self.at + value])
                self.at += value
            else:
                self.all[tag >> 3].append(value - (1 << 64) if value >> 63 else value)

    def varint(self):
        number = shift = 0
        while True:
            byte = self.data[self.at]
            self.at += 1
            number |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return number

    def number(self, field):
        return (self.all[field] or [0])[-1]

    def bytes(self, field):
        return (self.all[field] or [b""])[-1]

    def messages(self, field):
        return [Fields(data) for data in self.all[field]]

    def records(self, field):
        return [
            Record(kv.bytes(1), kv.number(4), kv.number(2), kv.number(3), kv.bytes(5), kv.number(6))
            for kv in self.messages(field)
        ]

    @property
    def revision(self):
        return Fields(self.bytes(1)).number(3)


# In the order of etcd's sort targets.
Record = collections.namedtuple("Record", "key version created modified value lease")
Refusal = collections.namedtuple("Refusal", "code text")


class Server:
    def __init__(self, address):
        options = [("grpc.max_receive_message_length", -1), ("grpc.enable_http_proxy", 0)]
        self.channel = grpc.insecure_channel(address, options)

    def call(self, method, request=b""):
        """Returns Fields or a Refusal."""
        name = "/etcdserverpb." + method
        try:
            if method == "Lease/LeaseKeepAlive":
                (answer,) = self.channel.stream_stream(name)(iter([request]), timeout=LIMIT)
            else:
                answer = self.channel.unary_unary(name)(request, timeout=LIMIT)
        except grpc.RpcError as error:
            return Refusal(error.code().name, error.details())
        return Fields(answer)


class WatchCall:
    """One call with any number of watches."""

    def __init__(self, server):
        self.requests, self.answers = queue.Queue(), queue.Queue()
        self.call = server.channel.stream_stream("/etcdserverpb.Watch/Watch")(iter(self.requests.get, None))
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        try:
            for data in self.call:
                self.answers.put(Fields(data))
        except grpc.RpcError:
            pass
        self.answers.put(None)

    def send(self, field, request=b""):
        self.requests.put(message((field, request)))

    def end_sending(self):
        self.requests.put(None)

    def next(self):
        answer = self.answers.get(timeout=LIMIT)
        assert answer, "the server ended the watch call"
        return answer

    def close(self):
        self.end_sending()
        self.call.cancel()
