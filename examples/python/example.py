"""Puts, gets, compares and sets, transfers, and scans. docs/coding/grpc.md shows how to run it."""

import argparse
import os
import sys
import uuid
from pathlib import Path

from kv.v1.kv_pb2 import Condition, Write
from kv_client import Client, ConditionFailed, KvError, OutcomeUnknown


def deposit(kv, account, amount):
    """Adds to a balance without losing a concurrent deposit, and returns the new balance."""
    for _ in range(100):
        value, version = kv.get(account)
        balance = int(value or 0) + amount
        try:
            kv.compare_and_set(account, version, str(balance).encode())
            return balance
        except ConditionFailed:
            continue  # Another client wrote first, so read again.
    raise ConditionFailed("KV_CONDITION_FAILED", f"{account!r} keeps changing; try again later")


def transfer(kv, transfer_id, payer, payee, amount):
    """Moves money if the payer has enough. After OutcomeUnknown, repeat it with the same id."""
    kv.transact(
        [Condition(key=payer, kind=">=", operand=str(amount))],
        [Write(key=payer, kind="add", amount=str(-amount)),
         Write(key=payee, kind="add", amount=str(amount))],
        transfer_id,
    )


def run(kv):
    version = kv.put(b"account:ana", b"100")
    value, _ = kv.get(b"account:ana")
    print("ana has", value.decode())

    print("after a deposit, ana has", deposit(kv, b"account:ana", 20))
    try:
        kv.compare_and_set(b"account:ana", version, b"0")
    except ConditionFailed:
        print("a write with the old version is refused")

    kv.put(b"cash", b"1000")
    kv.put(b"account:bob", b"0")
    transfer_id = str(uuid.uuid4())
    for _ in range(2):  # The second call changes nothing.
        transfer(kv, transfer_id, b"cash", b"account:bob", 50)

    # A scan returns keys in token order.
    for key, value in sorted(kv.scan(b"account:")):
        print(key.decode(), "=", value.decode())


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("endpoints", nargs="+", metavar="HOST:PORT", help="nodes to try")
    parser.add_argument("--ca", help="connect with TLS, trusting this authority's certificate")
    login = parser.add_mutually_exclusive_group()
    login.add_argument("--cert", help="log in with NAME.crt, and NAME.key beside it")
    login.add_argument("--user", help="log in with the password in KV_PASSWORD")
    parser.add_argument("--namespace", default="accounts", help="a namespace in serial mode")
    parser.add_argument("--timeout", type=float, default=10, help="seconds for each operation")
    arguments = parser.parse_args()
    if arguments.user is not None and "KV_PASSWORD" not in os.environ:
        parser.error("--user needs a password: set KV_PASSWORD")
    return arguments


def main():
    arguments = parse_arguments()
    try:
        with Client(
            **vars(arguments),
            key=arguments.cert and Path(arguments.cert).with_suffix(".key"),
            password=os.environ.get("KV_PASSWORD"),
        ) as kv:
            run(kv)
    except OutcomeUnknown as error:
        sys.exit(f"the last write may have been applied; read before you repeat it: {error}")
    except (KvError, OSError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
