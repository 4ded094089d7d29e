"""Checks for the remaining nodes after the leader was killed. Run after `contract`."""

from engine_client import LEASE, LINEARIZABLE, Client

FAILOVER_S = 30


def writes_go_on(endpoints):
    """A client that tries each node in turn is served by the new leader."""
    client = Client(endpoints)
    client.put_until(b"py/after", b"1", FAILOVER_S)
    assert client.get(b"py/after", LEASE) == b"1"


def acknowledged_writes_are_there(endpoints):
    """Every write that the dead leader acknowledged is present."""
    entries, _ = Client(endpoints).scan(b"py/many/")
    assert [value for _, value in entries] == [b"%d" % at for at in range(500)], entries
    assert Client(endpoints).get(b"py/hello", LINEARIZABLE) == b"world"


CHECKS = [writes_go_on, acknowledged_writes_are_there]
