"""Runs a function as one transaction. The nodes decide when it runs again, and whose turn it is."""

import inspect
import operator
import threading
import time
from collections.abc import Callable, Iterable
from typing import Protocol

from google.protobuf.message import Message

from ._errors import ContendedError, UnavailableError, UsageError
from ._generated import kv_pb2 as pb
from ._values import Data, Duration, Entry, entry_in, entry_of, to_bytes, to_keys, to_limit, to_ms

_PAGE_ENTRIES_MAX = 10_000


class Call(Protocol):
    def __call__[R: Message](self, method: str, request: Message, reply: type[R]) -> R: ...


class Appended:
    """A value whose key the commit assigns."""

    _key: bytes | None = None

    @property
    def key(self) -> bytes:
        if self._key is None:
            raise RuntimeError("an append has no key until its transaction has committed")
        return self._key


class Transaction:
    """One run of a function. Its reads see its own writes, which are sent when it returns."""

    def __init__(self, call: Call, namespace: str, token: bytes) -> None:
        self._call = call
        self._namespace = namespace
        self._token = token
        # Each read replaces the token, so two threads must not read at once.
        self._token_lock = threading.Lock()
        self._stored: dict[bytes, Entry | None] = {}
        self._writes: dict[bytes, pb.Write] = {}
        self._appends: list[tuple[pb.Write, Appended]] = []
        self._is_over = False

    def get(self, key: Data) -> Entry | None:
        return self.get_many([key])[0]

    def get_many(self, keys: Iterable[Data]) -> list[Entry | None]:
        """Reads up to 4,000 keys with one request."""
        self._check_open()
        wanted = to_keys(keys)
        missing = [key for key in wanted if key not in self._stored and not self._replaces(key)]
        if missing:
            self._read(missing)
        return [self._visible(key) for key in wanted]

    def scan(
        self,
        prefix: Data,
        *,
        start: Data = b"",
        end: Data = b"",
        reverse: bool = False,
        limit: int | None = None,
    ) -> list[Entry]:
        """Lists the keys with a prefix that has a `{tag}`, from `start` and below `end`, in order.

        If the range changes before the commit, the function runs again.
        """
        self._check_open()
        prefix, start, end = to_bytes(prefix), to_bytes(start), to_bytes(end)
        if b"}" not in prefix:
            raise UsageError("KV_USAGE", "t.scan needs a hash tag: give its prefix a {tag}")
        for write, _ in self._appends:
            if prefix.startswith(write.key + b"~") or (write.key + b"~").startswith(prefix):
                raise RuntimeError("an append has no key yet: scan its prefix before you append")
        own = [
            key
            for key in self._writes
            if key.startswith(prefix) and start <= key and (not end or key < end)
        ]
        request = pb.ReadRangeRequest(
            namespace=self._namespace, prefix=prefix, to=end, reverse=reverse
        )
        setattr(request, "from", start)
        # Each own write may hide a stored key.
        found = self._read_range(request, to_limit(limit) + len(own))
        entries = (found | dict(zip(own, self.get_many(own), strict=True))).values()
        by_key = operator.attrgetter("key")
        return sorted(filter(None, entries), key=by_key, reverse=reverse)[:limit]

    def put(self, key: Data, value: Data, *, ttl: Duration | None = None) -> None:
        self._buffer(
            pb.Write(kind="put", key=to_bytes(key), value=to_bytes(value), ttl_ms=to_ms(ttl))
        )

    def delete(self, key: Data) -> None:
        self._buffer(pb.Write(kind="delete", key=to_bytes(key)))

    def add(self, key: Data, amount: int, *, ttl: Duration | None = None) -> None:
        """Adds to a counter. Unless the function also reads it, this never conflicts."""
        key, amount, ttl_ms = to_bytes(key), operator.index(amount), to_ms(ttl)
        # A commit writes each key once.
        before = self._writes.get(key, pb.Write(kind="add", amount="0"))
        ttl_ms = ttl_ms or before.ttl_ms or None
        if before.kind == "add":
            total = int(before.amount) + amount
            self._buffer(pb.Write(kind="add", key=key, amount=str(total), ttl_ms=ttl_ms))
        else:
            total = int(self._visible(key) or 0) + amount
            self._buffer(pb.Write(kind="put", key=key, value=b"%d" % total, ttl_ms=ttl_ms))

    def append(self, prefix: Data, value: Data, *, ttl: Duration | None = None) -> Appended:
        """Writes under a prefix with a `{tag}`, and a suffix that sorts in the order of commits."""
        self._check_open()
        key, appended = to_bytes(prefix), Appended()
        write = pb.Write(kind="append", key=key, value=to_bytes(value), ttl_ms=to_ms(ttl))
        self._appends.append((write, appended))
        return appended

    def _buffer(self, write: pb.Write) -> None:
        self._check_open()
        self._writes[write.key] = write

    def _check_open(self) -> None:
        if self._is_over:
            raise RuntimeError("the transaction has ended: use it only inside its function")

    def _replaces(self, key: bytes) -> bool:
        return key in self._writes and self._writes[key].kind != "add"

    def _visible(self, key: bytes) -> Entry | None:
        match self._writes.get(key):
            case None:
                return self._stored[key]
            case pb.Write(kind="put", value=value):
                return Entry(key, (value,))
            case pb.Write(kind="add", amount=amount):
                return Entry(key, (b"%d" % (int(self._stored[key] or 0) + int(amount)),))
            case _:
                return None

    def _read(self, keys: list[bytes]) -> None:
        with self._token_lock:
            request = pb.ReadKeysRequest(namespace=self._namespace, token=self._token, keys=keys)
            reply = self._call("ReadKeys", request, pb.ReadKeysResponse)
            self._token = reply.token
            for read in reply.entries:
                self._stored.setdefault(read.key, entry_in(read.key, read.state))

    def _read_range(self, request: pb.ReadRangeRequest, limit: float) -> dict[bytes, Entry]:
        found: dict[bytes, Entry] = {}
        with self._token_lock:
            while len(found) < limit:
                request.token = self._token
                request.limit = int(min(limit - len(found), _PAGE_ENTRIES_MAX))
                page = self._call("ReadRange", request, pb.ReadRangeResponse)
                self._token = page.token
                found |= {entry.key: entry_of(entry.key, entry) for entry in page.entries}
                if not page.cursor:
                    break
                request.cursor = page.cursor
        return found

    def _commit(self, id: str | None, *, has_failed: bool) -> pb.CommitResponse:
        writes = [] if has_failed else [*self._writes.values(), *(w for w, _ in self._appends)]
        if not self._token:
            self._read([])
        request = pb.CommitRequest(
            namespace=self._namespace, token=self._token, writes=writes, id=id
        )
        reply = self._call("Commit", request, pb.CommitResponse)
        if not reply.result.serial.repeated:
            keys = reply.result.serial.appended_keys
            for (_, appended), key in zip(self._appends, keys, strict=False):
                appended._key = key
        return reply


def run_transaction[T](
    begin: Callable[[bytes], Transaction],
    function: Callable[[Transaction], T],
    id: str | None,
    timeout: float,
) -> T | None:
    deadline = time.monotonic() + timeout
    token = b""
    while True:
        run = begin(token)
        try:
            result = _result_of(function, run)
        except UnavailableError:
            raise
        except Exception:
            # Its reads may be from different moments, and show a state that never existed.
            reply = run._commit(id, has_failed=True)
            if not reply.run_again and not reply.result.serial.repeated:
                raise
        else:
            reply = run._commit(id, has_failed=False)
        if not reply.run_again:
            return None if reply.result.serial.repeated else result
        if time.monotonic() >= deadline:
            message = "the transaction conflicted with other writes until it timed out"
            raise ContendedError("KV_CONTENDED", message)
        token = reply.token


def _result_of[T](function: Callable[[Transaction], T], run: Transaction) -> T:
    try:
        result = function(run)
    finally:
        run._is_over = True
    if inspect.iscoroutine(result):
        result.close()
    if inspect.iscoroutine(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError("the function of a transaction must not be async, or return a generator")
    return result
