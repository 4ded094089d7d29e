"""Tests a running cluster with a Python client generated only from the .proto files.

    main.py HOST:PORT,HOST:PORT,HOST:PORT
    main.py --after-failover HOST:PORT,HOST:PORT
    main.py --wire HOST:PORT [CA.pem]

It starts at the first address, which must be a follower, and prints one JSON line for each check:
{"name": ..., "problem": null or text}. Exits with 1 if any failed. The generated stubs are
found through PYTHONPATH. With --wire it checks the connection to one node, over TLS if a CA
is given.
"""

import json
import sys
import traceback

import after_failover
import contract
import wire


def run(checks, endpoints):
    """Runs every check, even after a failure, and returns how many failed."""
    failed = 0
    for check in checks:
        problem = None
        try:
            check(endpoints)
        except Exception:  # any exception fails the check
            problem = traceback.format_exc()
            failed += 1
        name = check.__doc__.strip().splitlines()[0].rstrip(".")
        print(json.dumps({"name": name, "problem": problem}), flush=True)
    return failed


def main():
    arguments = sys.argv[1:]
    if arguments[:1] == ["--wire"] and len(arguments) in (2, 3):
        sys.exit(1 if run(wire.CHECKS, arguments[1:]) else 0)
    checks = contract.CHECKS
    if arguments[:1] == ["--after-failover"]:
        checks = after_failover.CHECKS
        del arguments[0]
    if len(arguments) != 1:
        sys.exit(__doc__)
    sys.exit(1 if run(checks, arguments[0].split(",")) else 0)


main()
