"""Tests a node with python-etcd3, and prints the result of each check: main.py HOST:PORT"""

import json
import sys

import etcd3

host, port = sys.argv[1].rsplit(":", 1)
client = etcd3.client(host=host, port=int(port), timeout=10)


def ranges():
    client.put("a/1", "x")
    client.put("a/2", "y")
    found = client.get_prefix("a/", sort_order="descend", sort_target="key")
    assert [value for value, _ in found] == [b"y", b"x"]
    assert client.get("none") == (None, None)


def transactions():
    is_there = client.transactions.version("a/1") > 0
    change = [client.transactions.put("a/1", "new"), client.transactions.get("a/1")]
    succeeded, answers = client.transaction(compare=[is_there], success=change, failure=[])
    assert succeeded and answers[1][0][0] == b"new"
    assert client.replace("a/1", "new", "newer") and not client.replace("a/1", "new", "lost")


def watches():
    events, cancel = client.watch_prefix("w/")
    client.put("w/1", "z")
    assert next(events).value == b"z"
    cancel()


def leases():
    lease = client.lease(30)
    client.put("leased", "v", lease=lease)
    assert lease.keys == [b"leased"] and lease.granted_ttl == 30
    lease.refresh()
    lease.revoke()
    assert client.get("leased") == (None, None)


def locks():
    with client.lock("mine", ttl=10) as lock:
        assert lock.is_acquired()


def compaction():
    client.compact(3)
    events, _ = client.watch("a/1", start_revision=1)
    try:
        next(events)
    except etcd3.exceptions.RevisionCompactedError:
        return
    raise AssertionError("watching a compacted revision succeeded")


for rule in (ranges, transactions, watches, leases, locks, compaction):
    problem = None
    try:
        rule()
    except Exception as error:
        problem = repr(error)
    print(json.dumps({"name": rule.__name__, "problem": problem}), flush=True)
