"""The client, and its snapshots."""

import base64
import contextlib
import copy
import itertools
import operator
import re
from collections.abc import Callable, Iterable, Iterator
from contextvars import ContextVar
from os import PathLike
from pathlib import Path
from typing import Literal, Self, overload

import grpc
from google.protobuf.message import Message

from ._errors import KvError, UsageError
from ._feed import Feed
from ._generated import kv_pb2 as pb
from ._nodes import Nodes
from ._transaction import Transaction, run_transaction
from ._values import (
    Data,
    Duration,
    Entry,
    entry_in,
    entry_of,
    to_bytes,
    to_keys,
    to_limit,
    to_ms,
    to_seconds,
)

type Level = Literal[
    "one", "two", "three", "quorum", "all", "any",
    "local-one", "local-quorum", "each-quorum", "serial", "local-serial",
]  # fmt: skip
type File = str | PathLike[str]

_KEYS_PER_REQUEST = 4000
# The client whose transaction's function is running.
_enclosing: ContextVar[Client | None] = ContextVar("kv_transaction", default=None)


class Client:
    """Reads and writes the keys of one namespace. Threads can share it.

    `endpoints` are nodes or routers, as `HOST:PORT`. The first call connects to one of them.
    A secure cluster needs `ca`, and either `cert` and `key` or `user` and `password`.
    `timeout` limits each request with its retries.
    """

    def __init__(
        self,
        endpoints: str | Iterable[str],
        *,
        namespace: str = "default",
        timeout: Duration = 10,
        ca: File | None = None,
        cert: File | None = None,
        key: File | None = None,
        user: str | None = None,
        password: str | None = None,
    ) -> None:
        listed = endpoints.split(",") if isinstance(endpoints, str) else endpoints
        addresses = [address.strip() for address in listed]
        if not addresses or not all(re.fullmatch(r"[^/]+:\d+", one) for one in addresses):
            raise ValueError(f"give each endpoint as HOST:PORT, not {addresses}")
        if (cert is None) != (key is None) or (user is None) != (password is None):
            raise ValueError("a login needs both cert and key, or both user and password")
        if ca is None and (cert is not None or user is not None):
            raise ValueError("a login is sent only over TLS: give the cluster's authority as ca")
        credentials = None
        if ca is not None:
            files = [None if path is None else Path(path).read_bytes() for path in (ca, key, cert)]
            credentials = grpc.ssl_channel_credentials(*files)
        login = base64.b64encode(f"{user}:{password}".encode()).decode()
        headers = () if user is None else (("authorization", f"Basic {login}"),)
        self._namespace = namespace
        self._timeout = to_seconds(timeout)
        self._nodes = Nodes(addresses, credentials, headers)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._nodes.close()

    def with_options(
        self, *, namespace: str | None = None, timeout: Duration | None = None
    ) -> Self:
        """Returns a client that shares this one's connections. Closing either closes both."""
        other = copy.copy(self)
        other._namespace = self._namespace if namespace is None else namespace
        other._timeout = self._timeout if timeout is None else to_seconds(timeout)
        return other

    def get(self, key: Data, *, level: Level | None = None) -> Entry | None:
        """Returns None if the key does not exist."""
        request = pb.GetRequest(namespace=self._namespace, key=to_bytes(key), level=level)
        reply = self._read("Get", request, pb.ReadResponse)
        return entry_of(request.key, reply) if reply.found else None

    def get_many(self, keys: Iterable[Data]) -> list[Entry | None]:
        """In `serial` mode, reads the keys at one moment. Otherwise it reads one after another."""
        wanted = to_keys(keys)
        try:
            if len(wanted) <= _KEYS_PER_REQUEST:
                return self._get_many(wanted, None)
            with self.snapshot() as snapshot:
                return snapshot.get_many(wanted)
        except UsageError as error:
            if error.code != "KV_WRONG_MODE":
                raise
        return [self.get(key) for key in wanted]

    def put(
        self,
        key: Data,
        value: Data,
        *,
        ttl: Duration | None = None,
        level: Level | None = None,
        if_absent: bool = False,
        if_version: bytes | None = None,
        id: str | None = None,
        context: bytes | None = None,
    ) -> bytes:
        """Writes a value, and returns its version. Conditions and `id` need `serial` mode."""
        key, value, ttl_ms = to_bytes(key), to_bytes(value), to_ms(ttl)
        if not if_absent and if_version is None and id is None:
            put = pb.PutRequest(key=key, value=value, ttl_ms=ttl_ms, level=level, context=context)
            return self._write("Put", put).version
        write = pb.Write(kind="put", key=key, value=value, ttl_ms=ttl_ms)
        return self._transact(write, level, id, if_absent=if_absent, if_version=if_version).version

    def delete(
        self,
        key: Data,
        *,
        level: Level | None = None,
        if_version: bytes | None = None,
        id: str | None = None,
        context: bytes | None = None,
    ) -> None:
        """Deletes a key, whether or not it exists. In `siblings` mode it needs `context`."""
        key = to_bytes(key)
        if if_version is None and id is None:
            self._write("Delete", pb.DeleteRequest(key=key, level=level, context=context))
        else:
            self._transact(pb.Write(kind="delete", key=key), level, id, if_version=if_version)

    def add(
        self, key: Data, amount: int, *, ttl: Duration | None = None, id: str | None = None
    ) -> int:
        """Adds to a counter in `serial` mode, and returns the sum. A missing key counts as 0."""
        text = str(operator.index(amount))
        write = pb.Write(kind="add", key=to_bytes(key), amount=text, ttl_ms=to_ms(ttl))
        return int(self._transact(write, None, id).serial.sums[0])

    @overload
    def transaction[T](self, function: Callable[[Transaction], T], *, id: None = None) -> T: ...
    @overload
    def transaction[T](self, function: Callable[[Transaction], T], *, id: str) -> T | None: ...
    def transaction[T](
        self, function: Callable[[Transaction], T], *, id: str | None = None
    ) -> T | None:
        """Runs a function as one transaction in `serial` mode, and returns its result.

        The function runs again if what it has read changes, so it should have no other effects.
        If it raises, nothing is written. With `id`, it applies once in 24 hours, and a repeat
        returns None.
        """
        self._check_outside(is_write=True)
        with _enclosing.set(self):
            return run_transaction(
                lambda token: Transaction(self._call, self._namespace, token),
                function,
                id,
                self._timeout,
            )

    def scan(
        self,
        prefix: Data = b"",
        *,
        start: Data = b"",
        end: Data = b"",
        reverse: bool = False,
        limit: int | None = None,
        level: Level | None = None,
    ) -> Iterator[Entry]:
        """Yields the keys with a prefix, from `start` and below `end`.

        Only the keys of one `{tag}` come in order, so `start`, `end` and `reverse` need a tag.
        """
        request = _scan_request(prefix, start, end, reverse)
        request.level = level or ""
        return self._scan(request, to_limit(limit))

    def snapshot(self, *, lease: Duration | None = None, token: str | None = None) -> Snapshot:
        """Opens a `serial` namespace at one moment, or joins the open snapshot with `token`.

        It ends if nobody reads it for the time of its `lease`, by default five minutes.
        """
        request = pb.SnapshotLeaseRequest(
            namespace=self._namespace, token=token, lease_ms=to_ms(lease)
        )
        method = "OpenSnapshot" if token is None else "RenewSnapshot"
        return Snapshot(self, self._read(method, request, pb.SnapshotLease).token, token is None)

    def changes(
        self,
        prefix: Data = b"",
        *,
        cursor: str | None = None,
        start: Literal["now", "snapshot", "history"] = "now",
        follow: bool = True,
    ) -> Feed:
        """Returns the changes after `cursor`, or else from `start`.

        `snapshot` sends every key first. Without `follow`, the feed ends once it has caught up.
        """
        request = pb.ChangesRequest(
            namespace=self._namespace,
            prefix=to_bytes(prefix),
            cursor=cursor,
            start=None if cursor else start,
            follow=follow,
            max_pages=1,
        )
        return Feed(request, lambda page: self._read("Changes", page, pb.ChangesResponse))

    def _get_many(self, keys: list[bytes], snapshot: str | None) -> list[Entry | None]:
        entries: list[Entry | None] = []
        for batch in itertools.batched(keys, _KEYS_PER_REQUEST, strict=False):
            request = pb.GetManyRequest(namespace=self._namespace, keys=batch, snapshot=snapshot)
            states = self._read("GetMany", request, pb.Snapshot).entries
            entries += map(entry_in, batch, states, strict=True)
        return entries

    def _scan(self, request: pb.ScanRequest, limit: float) -> Iterator[Entry]:
        request.namespace = self._namespace
        while limit > 0:
            request.limit = int(min(limit, 2**32))
            page = self._read("Scan", request, pb.ScanResponse)
            if request.snapshot and not page.HasField("cut_ms"):
                raise UsageError("KV_USAGE", "a snapshot needs kv 0.11.0 on every node and router")
            for entry in page.entries:
                yield entry_of(entry.key, entry)
            if not page.cursor:
                return
            request.cursor = page.cursor
            limit -= len(page.entries)

    def _transact(
        self,
        write: pb.Write,
        level: Level | None,
        id: str | None,
        *,
        if_absent: bool = False,
        if_version: bytes | None = None,
    ) -> pb.WriteResponse:
        transaction = pb.Transaction(writes=[write], id=id)
        if if_absent:
            transaction.conditions.add(key=write.key, kind="absent")
        if if_version is not None:
            transaction.conditions.add(key=write.key, kind="version", version=if_version)
        return self._write("Transact", pb.TransactRequest(transaction=transaction, level=level))

    def _write(
        self, method: str, request: pb.PutRequest | pb.DeleteRequest | pb.TransactRequest
    ) -> pb.WriteResponse:
        self._check_outside(is_write=True)
        request.namespace = self._namespace
        return self._call(method, request, pb.WriteResponse)

    def _read[R: Message](self, method: str, request: Message, reply: type[R]) -> R:
        self._check_outside(is_write=False)
        return self._call(method, request, reply)

    def _call[R: Message](self, method: str, request: Message, reply: type[R]) -> R:
        return self._nodes.call(method, request, reply, self._timeout)

    def _check_outside(self, *, is_write: bool) -> None:
        """Refuses a write that every run would repeat, and a read that no commit would check."""
        outer = _enclosing.get()
        if outer is None or outer._nodes is not self._nodes:
            return
        if is_write or outer._namespace == self._namespace:
            raise RuntimeError(
                "this call cannot take part in the transaction: use the function's argument "
                "instead of the client, or make the call afterwards"
            )


class Snapshot:
    """A namespace at one moment. Its reads lock nothing. Other processes join it with `token`."""

    def __init__(self, client: Client, token: str, is_own: bool) -> None:
        self.token = token
        self._client = client
        self._is_own = is_own

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends the snapshot, unless this object has only joined it."""
        if self._is_own:
            request = pb.SnapshotLeaseRequest(namespace=self._client._namespace, token=self.token)
            # Its lease ends it anyway.
            with contextlib.suppress(KvError):
                self._client._call("CloseSnapshot", request, pb.SnapshotLease)

    def get(self, key: Data) -> Entry | None:
        return self.get_many([key])[0]

    def get_many(self, keys: Iterable[Data]) -> list[Entry | None]:
        return self._client._get_many(to_keys(keys), self.token)

    def scan(
        self,
        prefix: Data = b"",
        *,
        start: Data = b"",
        end: Data = b"",
        reverse: bool = False,
        limit: int | None = None,
    ) -> Iterator[Entry]:
        """As `Client.scan`."""
        request = _scan_request(prefix, start, end, reverse)
        request.snapshot = self.token
        return self._client._scan(request, to_limit(limit))


def _scan_request(prefix: Data, start: Data, end: Data, reverse: bool) -> pb.ScanRequest:
    request = pb.ScanRequest(
        prefix=to_bytes(prefix), to=to_bytes(end), reverse=reverse, max_pages=1
    )
    setattr(request, "from", to_bytes(start))
    return request
