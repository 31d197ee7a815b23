"""A small kv client over gRPC: TLS, a login, failover, and errors that say what happened.

docs/coding/grpc.md shows how to generate the `kv.v1` package that it imports.
"""

import base64
import random
import time
import uuid
from pathlib import Path

import grpc
from kv.v1 import kv_pb2, kv_pb2_grpc

# The longest wait for one node, or for one page of a scan, in seconds.
ATTEMPT_TIMEOUT = 2.0

# The limit on values. A node may answer a much larger request by closing the connection.
VALUE_BYTES_MAX = 1024 * 1024

CHANNEL_OPTIONS = [
    # By default, gRPC waits for up to two minutes before it dials a restarted node again.
    ("grpc.max_reconnect_backoff_ms", 1000),
    # A reply has all siblings of a key, which can exceed the default of 4 MiB.
    ("grpc.max_receive_message_length", 18 * 1024 * 1024),
]

# Without an error from the node, these mean that it was unreachable or did not reply.
NO_REPLY = (
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.CANCELLED,
)

# Waiting does not cure these, but another node may not have them.
OF_ONE_NODE = ("KV_CLOCK_SKEW", "KV_STORE_FAILED", "KV_CORRUPT")


class KvError(Exception):
    """A failed operation. `code` is one of docs/reference/errors.md; never match on the message."""

    def __init__(self, code, message):
        super().__init__(f"{code}: {message}")
        self.code = code


class ConditionFailed(KvError):
    """A condition did not hold, so nothing was written."""


class OutcomeUnknown(KvError):
    """A write may have been applied, or may still be. After any other error, it was not."""


class Client:
    """Reads and writes the keys of one namespace. Keys and values are bytes.

    A secure cluster needs `ca`, and a login with `cert` and `key` or with `user` and `password`.
    `timeout` limits each operation with its retries, in seconds.
    """

    def __init__(self, endpoints, *, ca=None, cert=None, key=None, user=None, password=None,
                 namespace="default", timeout=10.0):
        if ca is not None:
            files = [path and Path(path).read_bytes() for path in (ca, key, cert)]
            credentials = grpc.ssl_channel_credentials(*files)
            channels = [grpc.secure_channel(one, credentials, CHANNEL_OPTIONS) for one in endpoints]
        elif cert is None and user is None:
            channels = [grpc.insecure_channel(one, CHANNEL_OPTIONS) for one in endpoints]
        else:
            raise KvError("KV_USAGE", "a login is sent only over TLS: give the authority as ca")
        self._nodes = list(zip(endpoints, channels))
        self._headers = []
        if user is not None:
            login = base64.b64encode(f"{user}:{password}".encode()).decode()
            self._headers.append(("authorization", f"Basic {login}"))
        self._namespace = namespace
        self._timeout = timeout
        self._current = 0
        self._connected = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for _, channel in self._nodes:
            channel.close()

    def get(self, key):
        """Returns the value and its version, or (None, None) if the key does not exist."""
        request = kv_pb2.GetRequest(namespace=self._namespace, key=key)
        reply = self._call(lambda kv, options, _: kv.Get(request, **options))
        return (reply.value, reply.version) if reply.found else (None, None)

    def put(self, key, value):
        """Writes a value and returns its version.

        A retry after a lost reply writes the value again, perhaps over another client's.
        Use `compare_and_set` where that matters.
        """
        _check_size(value)
        request = kv_pb2.PutRequest(namespace=self._namespace, key=key, value=value)
        return self._call(lambda kv, options, _: kv.Put(request, **options), writes=True).version

    def compare_and_set(self, key, version, value):
        """Writes a value if the key still has `version`, or does not exist if that is None.

        Returns the new version, or raises ConditionFailed. The namespace must be in serial mode.
        """
        _check_size(value)
        kind = "absent" if version is None else "version"
        return self.transact(
            [kv_pb2.Condition(key=key, kind=kind, version=version)],
            [kv_pb2.Write(key=key, kind="put", value=value)],
            # With an id, a retry gets the first result instead of failing on its own write.
            str(uuid.uuid4()),
        )

    def transact(self, conditions, writes, request_id):
        """Applies all writes, to any keys, if all conditions hold. Otherwise raises ConditionFailed.

        Returns their version. For 24 hours, a call with the same id only repeats the first result.
        """
        transaction = kv_pb2.Transaction(conditions=conditions, writes=writes, id=request_id)

        def send(kv, options, maybe_applied):
            transaction.retry = maybe_applied
            request = kv_pb2.TransactRequest(namespace=self._namespace, transaction=transaction)
            return kv.Transact(request, **options)

        return self._call(send, writes=True).version

    def scan(self, prefix=b"", page_size=1000):
        """Yields each key with the prefix, and its value. Any node can continue from a cursor."""
        request = kv_pb2.ScanRequest(
            namespace=self._namespace, prefix=prefix, page_size=page_size, max_pages=1)
        while True:
            [page] = self._call(lambda kv, options, _: list(kv.Scan(request, **options)))
            for entry in page.entries:
                yield entry.key, entry.value
            # A page can be empty even though more follow.
            if not page.cursor:
                return
            request.cursor = page.cursor

    def _call(self, send, writes=False):
        """Tries the nodes in turn, until one gives a result or a final error, or time runs out."""
        deadline = time.monotonic() + self._timeout
        pause = 0.02
        maybe_applied = False
        reported = None
        while True:
            address, channel = self._nodes[self._current]
            sent = False
            try:
                if self._connected is not channel:
                    # gRPC does not say whether a failed call was sent, so connect with a harmless one.
                    check = channel.unary_unary("/grpc.health.v1.Health/Check")
                    check(b"", timeout=_attempt_timeout(deadline))
                    self._connected = channel
                sent = True
                options = {"timeout": _attempt_timeout(deadline), "metadata": self._headers}
                return send(kv_pb2_grpc.KvStub(channel), options, maybe_applied)
            except grpc.RpcError as failure:
                error = _error_of(failure, address)
            if error.code == "KV_CONDITION_FAILED":
                # This settles earlier attempts too, because they have the same id.
                raise ConditionFailed(error.code, error.message)
            maybe_applied |= writes and sent and error.outcome != kv_pb2.OUTCOME_NOT_APPLIED
            # A node's own answer says more than a failure to reach the next one.
            if reported is None or error.code != "KV_UNREACHABLE":
                reported = error
            pause = min(2 * pause, 0.5)
            may_pass = error.retryable or error.code in OF_ONE_NODE
            if not may_pass or time.monotonic() + 2 * pause >= deadline:
                raise (OutcomeUnknown if maybe_applied else KvError)(reported.code, reported.message)
            self._current = (self._current + 1) % len(self._nodes)
            self._connected = None
            time.sleep(random.uniform(pause / 2, pause))


def _check_size(value):
    if len(value) > VALUE_BYTES_MAX:
        raise KvError("KV_VALUE_TOO_LARGE", "a value is at most 1 MiB: split it over several keys")


def _attempt_timeout(deadline):
    return min(ATTEMPT_TIMEOUT, deadline - time.monotonic())


def _error_of(failure, address):
    """Returns the node's error from the trailer, or describes a failure of gRPC in the same form."""
    for name, value in failure.trailing_metadata() or ():
        if name == "kv-error-bin":
            return kv_pb2.Error.FromString(value)
    no_reply = failure.code() in NO_REPLY
    return kv_pb2.Error(
        code="KV_UNREACHABLE" if no_reply else "KV_INTERNAL",
        message=f"{address}: {failure.details()}",
        outcome=kv_pb2.OUTCOME_UNKNOWN,
        retryable=no_reply,
    )
