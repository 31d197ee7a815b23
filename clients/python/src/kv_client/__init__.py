"""The Python client of kv. Start with `Client`."""

from ._client import Client, Level, Snapshot
from ._errors import (
    ChangesGapError,
    ConditionFailedError,
    ContendedError,
    ForbiddenError,
    KvError,
    Outcome,
    OutcomeUnknownError,
    SnapshotEndedError,
    UnavailableError,
    UsageError,
)
from ._feed import Change, Feed
from ._transaction import Appended, Transaction
from ._values import Entry

__all__ = [
    "Appended",
    "Change",
    "ChangesGapError",
    "Client",
    "ConditionFailedError",
    "ContendedError",
    "Entry",
    "Feed",
    "ForbiddenError",
    "KvError",
    "Level",
    "Outcome",
    "OutcomeUnknownError",
    "Snapshot",
    "SnapshotEndedError",
    "Transaction",
    "UnavailableError",
    "UsageError",
]
