"""Checks examples/python/kv_client.py against the cluster of the quick start, one case a run."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import count
from pathlib import Path

import grpc
from example import deposit
from kv_client import Client, ConditionFailed, KvError, OutcomeUnknown

NODES = ["127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"]


def connect(endpoints=NODES, timeout=30):
    return Client(endpoints, ca="app/ca.crt", cert="app/app.crt", key="app/app.key",
                  namespace="accounts", timeout=timeout)


def run(command):
    subprocess.run(command.split(), check=True)


def error_of(operation):
    try:
        operation()
    except KvError as error:
        return error
    raise AssertionError("the operation succeeded")


def read(*paths):
    return [Path(path).read_bytes() for path in paths]


@contextmanager
def lossy_proxy(losses):
    """Yields the address of a proxy to n1 that loses its first replies to transactions."""
    login = grpc.ssl_channel_credentials(*read("app/ca.crt", "app/app.key", "app/app.crt"))
    node = grpc.secure_channel(NODES[0], login)
    transactions = count()

    class Relay(grpc.GenericRpcHandler):
        def service(self, call):
            def relay(request, context):
                try:
                    reply = node.unary_unary(call.method)(request, timeout=10)
                except grpc.RpcError as error:
                    context.set_trailing_metadata(error.trailing_metadata())
                    context.abort(error.code(), error.details())
                if call.method.endswith("/Transact") and next(transactions) < losses:
                    context.abort(grpc.StatusCode.UNAVAILABLE, "the reply was lost")
                return reply

            return grpc.unary_unary_rpc_method_handler(relay)

    own = Path(os.environ["XDG_STATE_HOME"]) / "kv/dev/certs/nodes/n1"
    server = grpc.server(ThreadPoolExecutor(2), [Relay()])
    credentials = grpc.ssl_server_credentials([read(own / "node.key", own / "node.crt")])
    port = server.add_secure_port("127.0.0.1:0", credentials)
    server.start()
    try:
        yield f"127.0.0.1:{port}"
    finally:
        server.stop(None)
        node.close()


def keeps_bytes_and_tells_an_empty_value_from_none():
    with connect() as kv:
        assert kv.get(b"\xff\0") == (None, None)
        version = kv.compare_and_set(b"\xff\0", None, b"")
        assert kv.get(b"\xff\0") == (b"", version)
        assert type(error_of(lambda: kv.compare_and_set(b"\xff\0", None, b"x"))) is ConditionFailed
        for key, value, code in [(b"", b"", "KV_KEY_INVALID"),
                                 (b"k", bytes(2 << 20), "KV_VALUE_TOO_LARGE"),
                                 (b"k", bytes(5 << 20), "KV_VALUE_TOO_LARGE")]:
            error = error_of(lambda: kv.put(key, value))
            assert (type(error), error.code) == (KvError, code), repr(error)


def scans_the_largest_values():
    with connect() as kv:
        entries = [(b"{large}%d" % n, bytes([n]) * (1 << 20)) for n in range(6)]
        for key, value in entries:
            kv.put(key, value)
        assert list(kv.scan(b"{large}")) == entries


def applies_a_write_once_if_its_reply_is_lost():
    with lossy_proxy(1) as proxy, connect([proxy]) as kv:
        assert deposit(kv, b"once", 5) == 5
        assert kv.get(b"once")[0] == b"5"


def reports_an_unknown_outcome_if_every_reply_is_lost():
    with lossy_proxy(1000) as proxy, connect([proxy], timeout=2) as kv:
        assert type(error_of(lambda: kv.compare_and_set(b"lost", None, b"1"))) is OutcomeUnknown


def loses_no_deposit_and_no_key_of_a_scan_when_its_node_dies():
    def deposit_until(future):
        with connect() as own:
            for made in count(1):
                was_done = future.done()
                deposit(own, b"shared", 1)
                if was_done:
                    return made

    with connect() as kv, ThreadPoolExecutor(3) as pool:
        keys = [b"item:%d" % n for n in range(10)]
        for key in keys:
            kv.put(key, b"")
        scan = kv.scan(b"item:", page_size=2)
        first = next(scan)
        killed = pool.submit(run, "kv dev kill n1")
        made = sum(pool.map(deposit_until, [killed, killed]))
        killed.result()
        assert sorted(key for key, _ in [first, *scan]) == keys
        assert int(kv.get(b"shared")[0]) == made


def reports_a_refused_write_without_a_quorum():
    run("kv dev kill n2")
    with connect(timeout=1) as kv:
        # Until n3 has noticed that its peers are down, it tries them.
        errors = (error_of(lambda: kv.put(b"alone", b"1")) for _ in range(30))
        refusal = next(error for error in errors if error.code == "KV_UNAVAILABLE"
                       and type(error) is KvError)
        print(refusal)


globals()[sys.argv[1]]()
