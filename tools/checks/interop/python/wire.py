"""Checks of the connection to one node, mirroring ../go/wire.go."""

import grpc

from client import client_api_pb2 as api
from client import client_api_pb2_grpc
from engine_client import LINEARIZABLE, TIMEOUT_S, put

LARGE_BYTES = 1 << 20  # the maximum value size
CALLS_AT_ONCE = 200
CANCELED_CALLS = 20
UNREAD_EVENTS = 12
UNREAD_BYTES = 256 << 10  # 3 MiB in total, below a node's per-reader buffer


class Wire:
    """One connection, which all calls of a check share."""

    def __init__(self, address, ca_file=None):
        if ca_file is None:
            self.channel = grpc.insecure_channel(address)
        else:
            with open(ca_file, "rb") as file:
                trusted = grpc.ssl_channel_credentials(file.read())
            self.channel = grpc.secure_channel(address, trusted)
        self.client = client_api_pb2_grpc.RaftClientServiceStub(self.channel)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.channel.close()

    def put(self, key, value):
        request = api.ClientWriteRequest(command=put(key, value))
        response = self.client.HandleClientWrite(request, timeout=TIMEOUT_S)
        assert response.error == 0, response

    def get(self, *keys):
        request = api.ClientReadRequest(keys=keys, consistency_policy=LINEARIZABLE)
        response = self.client.HandleClientRead(request, timeout=TIMEOUT_S)
        return [result.value for result in response.read_data.results]

    def watch(self, key, timeout=TIMEOUT_S):
        """Returns once the first message confirms the watch."""
        events = self.client.Watch(api.WatchRequest(key=key), timeout=timeout)
        first = next(events)
        assert first.event_type == api.WATCH_EVENT_TYPE_PROGRESS, first
        return events


def sizes(wire):
    """Messages of all sizes arrive intact in both directions."""
    # Lengths around the 16,384 bytes of a frame and the 65,535 of the initial window.
    lengths = [0, 1, 16_300, 16_384, 65_535, 65_536, LARGE_BYTES, LARGE_BYTES]
    values = {b"wire/size/%d" % n: bytes([n]) * length for n, length in enumerate(lengths)}
    for key, value in values.items():
        wire.put(key, value)
        assert wire.get(key) == [value], f"{len(value)} bytes came back corrupted"
    assert wire.get(*values) == list(values.values())


def many_calls(wire):
    """Many calls share a connection."""
    wire.put(b"wire/many", b"value")
    request = api.ClientReadRequest(keys=[b"wire/many"], consistency_policy=LINEARIZABLE)
    calls = [
        wire.client.HandleClientRead.future(request, timeout=TIMEOUT_S)
        for _ in range(CALLS_AT_ONCE)
    ]
    for call in calls:
        assert call.result().read_data.results[0].value == b"value"


def deadline(wire):
    """A deadline ends only its own call."""
    lasting = wire.watch(b"wire/lasting")
    ended = code_at_end(wire.watch(b"wire/short", timeout=0.2))
    assert ended == grpc.StatusCode.DEADLINE_EXCEEDED, ended
    next(lasting)


def cancellation(wire):
    """Canceled calls end and leave the connection usable."""
    for _ in range(CANCELED_CALLS):
        events = wire.watch(b"wire/canceled")
        events.cancel()
        ended = code_at_end(events)
        assert ended == grpc.StatusCode.CANCELLED, ended
    wire.put(b"wire/canceled", b"served on")


def code_at_end(events):
    try:
        for _ in events:
            pass
    except grpc.RpcError:
        pass
    return events.code()


def slow_reader(wire):
    """A slow reader misses nothing and blocks no other call."""
    events = wire.watch(b"wire/slow", timeout=3 * TIMEOUT_S)
    values = [bytes([n]) * UNREAD_BYTES for n in range(UNREAD_EVENTS)]
    for value in values:
        wire.put(b"wire/slow", value)
    for value in values:
        event = next(event for event in events if event.event_type != api.WATCH_EVENT_TYPE_PROGRESS)
        assert event.value == value, f"an event of type {event.event_type}"


def on_wire(check):
    """Wraps a check so that it opens its own connection from an address and a CA."""

    def run(arguments):
        with Wire(*arguments) as wire:
            check(wire)

    run.__doc__ = check.__doc__
    return run


CHECKS = [on_wire(check) for check in (sizes, many_calls, deadline, cancellation, slow_reader)]
