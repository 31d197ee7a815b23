"""Sends a call to one node after another, without ever applying a write twice."""

import os
import random
import threading
import time
from collections.abc import Iterable, Sequence
from typing import cast

import grpc
from google.protobuf.message import Message

from ._errors import UsageError, error_of
from ._generated import kv_pb2 as pb

# Seconds after which the next node gets a call, and the time for each key of a large one.
_ATTEMPT = 2.0
_PER_KEY = 0.004
# A node answers a larger message by closing the connection.
_MESSAGE_BYTES_MAX = 4 * 1024 * 1024
_CHANNEL_OPTIONS = [
    # By default, gRPC waits for up to two minutes before it dials a restarted node again.
    ("grpc.max_reconnect_backoff_ms", 1000),
    # A reply has all siblings of a key, which can exceed the default of 4 MiB.
    ("grpc.max_receive_message_length", 18 * 1024 * 1024),
]
# Waiting does not cure these, but another node may not have them.
_OF_ONE_NODE = {"KV_CLOCK_SKEW", "KV_CORRUPT", "KV_STORE_FAILED"}

# Their version identifies the request, so a node recognises a repeat. A commit's is in its token.
_VERSIONED = (pb.PutRequest, pb.DeleteRequest, pb.TransactRequest)


class Nodes:
    """The connections of a client. Calls stay with one node until it fails."""

    def __init__(
        self,
        endpoints: Sequence[str],
        credentials: grpc.ChannelCredentials | None,
        headers: tuple[tuple[str, str], ...],
    ) -> None:
        self._nodes = [_Node(address, credentials, headers) for address in endpoints]
        self._current = random.randrange(len(self._nodes))
        self._stamp = 0
        self._stamp_lock = threading.Lock()

    def close(self) -> None:
        for node in self._nodes:
            node.channel.close()

    def call[R: Message](self, method: str, request: Message, reply: type[R], timeout: float) -> R:
        """Repeats the request until it has a result or a lasting error, or the time is over."""
        writes, keys = getattr(request, "writes", ()), getattr(request, "keys", ())
        extra = _PER_KEY * (len(writes) + len(keys))
        deadline = time.monotonic() + timeout + extra
        patience = _ATTEMPT + extra
        is_write = isinstance(request, _VERSIONED) or len(writes) > 0
        if isinstance(request, _VERSIONED):
            request.version = self._version()
        unanswered = left_behind = False
        failures = 0
        reported = None
        while True:
            at, started = self._current, time.monotonic()
            error = self._nodes[at].send(
                method, _encoded(request), min(patience, deadline - started)
            )
            if isinstance(error, bytes):
                return reply.FromString(error)
            if error.is_final:
                # The node has stored its refusal, so that no earlier attempt can apply either.
                raise error_of(error)
            is_unknown = is_write and error.outcome != pb.OUTCOME_NOT_APPLIED
            if error.code == "KV_SUPERSEDED":
                # A new version makes a new write, so every earlier attempt must have been refused.
                left_behind |= is_unknown
                may_restamp = not unanswered and time.monotonic() < deadline
                if may_restamp and isinstance(request, _VERSIONED):
                    request.version = self._version(above=error.superseded_by)
                    continue
                raise error_of(error, may_have_applied=unanswered or left_behind)
            unanswered |= is_unknown
            if unanswered and isinstance(request, pb.TransactRequest):
                request.transaction.retry = True
            # A node's own answer says more than a failure to reach the next one.
            if reported is None or error.code != "KV_UNREACHABLE":
                reported = error
            failures += 1
            pause = error.retry_after_ms / 1000
            if failures >= len(self._nodes):
                pause += random.uniform(0.5, 1) * min(0.02 * failures, 0.5)
            may_pass = error.retryable or (error.code in _OF_ONE_NODE and failures < 2)
            # A last attempt with less time would mostly turn a refusal into an unknown outcome.
            if not may_pass or time.monotonic() + pause + min(timeout / 10, 0.25) >= deadline:
                raise error_of(reported, may_have_applied=unanswered or left_behind)
            if error.code == "KV_CONTENDED" or error.reason == "contention":
                # The call waits in a line, and would lose its place with each short attempt.
                patience = timeout + extra
            elif error.code != "KV_RATE_LIMITED":
                self._current = (at + 1) % len(self._nodes)
                # The call may simply need longer, on any node.
                patience = max(patience, 2 * (time.monotonic() - started))
            time.sleep(pause)

    def _version(self, above: bytes = b"") -> bytes:
        """Returns 48 bits of milliseconds, 16 of a counter, and 64 random ones."""
        with self._stamp_lock:
            now = time.time_ns() // 1_000_000 << 16
            self._stamp = max(now, self._stamp + 1, int.from_bytes(above[:8]) + 1)
            return self._stamp.to_bytes(8) + os.urandom(8)


class _Node:
    def __init__(
        self,
        address: str,
        credentials: grpc.ChannelCredentials | None,
        headers: tuple[tuple[str, str], ...],
    ) -> None:
        if credentials is None:
            self.channel = grpc.insecure_channel(address, _CHANNEL_OPTIONS)
        else:
            self.channel = grpc.secure_channel(address, credentials, _CHANNEL_OPTIONS)
        self._address = address
        self._headers = headers
        self._is_connected = False

    def send(self, method: str, request: bytes, seconds: float) -> bytes | pb.Error:
        """Makes one attempt. A scan or feed must ask for only one page."""
        deadline = time.monotonic() + seconds
        path = f"/kv.v1.Kv/{method}"
        is_sent = False
        try:
            if not self._is_connected:
                # gRPC does not say whether a failed call was sent, so connect with a harmless one.
                check = self.channel.unary_unary("/grpc.health.v1.Health/Check", bytes, bytes)
                check(b"", timeout=seconds)
                self._is_connected = True
            is_sent = True
            send = self.channel.unary_unary(path, bytes, bytes)
            return send(request, timeout=deadline - time.monotonic(), metadata=self._headers)
        except grpc.RpcError as failure:
            return self._error_in(failure, is_sent)

    def _error_in(self, failure: grpc.RpcError, is_sent: bool) -> pb.Error:
        trailers = dict(cast("Iterable[tuple[str, bytes]]", failure.trailing_metadata() or ()))
        if "kv-error-bin" in trailers:
            return pb.Error.FromString(trailers["kv-error-bin"])
        if failure.code() is grpc.StatusCode.UNIMPLEMENTED:
            message = f"{self._address} does not have this call: it needs kv 0.11.0 or later"
            return pb.Error(
                code="KV_USAGE", message=message, outcome=pb.OUTCOME_NOT_APPLIED, retryable=True
            )
        self._is_connected = False
        return pb.Error(
            code="KV_UNREACHABLE",
            message=f"no reply from {self._address}: {failure.details()}",
            outcome=pb.OUTCOME_UNKNOWN if is_sent else pb.OUTCOME_NOT_APPLIED,
            retryable=True,
        )


def _encoded(request: Message) -> bytes:
    encoded = request.SerializeToString()
    if len(encoded) > _MESSAGE_BYTES_MAX:
        message = f"a request can have at most 4 MiB, but has {len(encoded)} bytes: send less"
        raise UsageError("KV_VALUE_TOO_LARGE", message)
    return encoded
