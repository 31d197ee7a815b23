"""Converts between Python's values and those of the protocol."""

import json
import math
from collections.abc import Buffer, Iterable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any

from ._errors import KvError, error_of
from ._generated import kv_pb2 as pb

type Data = str | Buffer
"""A key or value. A string is stored as UTF-8."""

type Duration = float | timedelta
"""A number counts seconds."""

# An expiry can be later than the last `datetime`.
_LAST_SECOND = datetime(9999, 12, 31, tzinfo=UTC).timestamp()


@dataclass(frozen=True, slots=True)
class Entry:
    """A key and what it holds. `int(entry)` reads a counter."""

    key: bytes
    values: tuple[bytes, ...]
    """Oldest first. Only in `siblings` mode can there be several."""
    version: bytes = field(default=b"", repr=False)
    """Empty for a transaction's own write."""
    expires_at: datetime | None = None
    context: bytes | None = field(default=None, repr=False)
    """In `siblings` mode, pass this to `put` or `delete` to replace `values`."""

    @property
    def value(self) -> bytes:
        if len(self.values) > 1:
            advice = "merge entry.values, and put the result with context=entry.context"
            raise KvError("KV_SIBLINGS", f"{self.key!r} has {len(self.values)} values: {advice}")
        return self.values[0]

    def text(self) -> str:
        return self.value.decode()

    def json(self) -> Any:
        return json.loads(self.value)

    def __int__(self) -> int:
        return int(self.value)


def entry_of(key: bytes, found: pb.ReadResponse | pb.ScanEntry | pb.Change | pb.KeyState) -> Entry:
    expires_at = None
    if found.expires_at_ms:
        expires_at = datetime.fromtimestamp(min(found.expires_at_ms / 1000, _LAST_SECOND), UTC)
    if isinstance(found, pb.KeyState) or not found.context:
        return Entry(key, (found.value,), found.version, expires_at)
    values = (*(sibling.value for sibling in found.siblings.older), found.value)
    return Entry(key, values, found.version, expires_at, found.context)


def entry_in(key: bytes, state: pb.KeyState) -> Entry | None:
    if state.HasField("error"):
        raise error_of(state.error)
    return entry_of(key, state) if state.found else None


def to_bytes(data: Data) -> bytes:
    if isinstance(data, str):
        return data.encode()
    if isinstance(data, Buffer):
        return bytes(data)
    raise TypeError(
        f"a key or value must be str or bytes, not {type(data).__name__}: use str() or json.dumps()"
    )


def to_keys(keys: Iterable[Data]) -> list[bytes]:
    if isinstance(keys, str | Buffer):
        raise TypeError("get_many takes a list of keys: use get for one key")
    return [to_bytes(key) for key in keys]


def to_seconds(duration: Duration) -> float:
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if not 0 < seconds < math.inf:
        raise ValueError(f"a duration must be finite and above 0, not {duration!r}")
    return seconds


def to_ms(duration: Duration | None) -> int | None:
    return None if duration is None else math.ceil(to_seconds(duration) * 1000)


def to_limit(limit: int | None) -> float:
    if limit is not None and limit < 0:
        raise ValueError(f"a limit must not be negative, but is {limit}")
    return math.inf if limit is None else limit
