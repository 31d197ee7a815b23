"""The errors of a call."""

from typing import Literal

from ._generated import kv_pb2 as pb

type Outcome = Literal["not_applied", "unknown"]


class KvError(Exception):
    """A failed call. Test its class or `code`, because the message can change."""

    outcome: Outcome = "not_applied"

    def __init__(self, code: str, message: str) -> None:
        super().__init__(code, message)
        self.code = code
        self.message = message

    def __str__(self) -> str:
        return f"{self.code}: {self.message}"


class OutcomeUnknownError(KvError):
    """The write may have applied, or may still. After any other error, it never will."""

    outcome: Outcome = "unknown"

    def __str__(self) -> str:
        return f"{super().__str__()} (the write may have applied)"


class UnavailableError(KvError):
    """No node could serve the call in time. It may succeed later."""


class ContendedError(UnavailableError):
    """Other writers kept the keys busy until the time ran out."""


class ConditionFailedError(KvError):
    """`if_absent` or `if_version` did not hold."""


class ForbiddenError(KvError):
    """The login is missing or wrong, or lacks a role."""


class UsageError(KvError):
    """The request is invalid, or does not suit its namespace."""


class SnapshotEndedError(KvError):
    """The snapshot is no longer open."""


class ChangesGapError(KvError):
    """The nodes no longer have the changes after the cursor."""


_CLASSES: dict[str, type[KvError]] = {
    "KV_CHANGES_GAP": ChangesGapError,
    "KV_CONDITION_FAILED": ConditionFailedError,
    "KV_CONTENDED": ContendedError,
    "KV_FORBIDDEN": ForbiddenError,
    "KV_SNAPSHOT_ENDED": SnapshotEndedError,
} | dict.fromkeys(
    [
        "KV_CHANGES_OFF",
        "KV_CONTEXT_INVALID",
        "KV_COUNTER_OVERFLOW",
        "KV_ID_REUSED",
        "KV_KEY_INVALID",
        "KV_LEVEL_NOT_HERE",
        "KV_LEVEL_UNKNOWN",
        "KV_NAMESPACE_UNKNOWN",
        "KV_NOT_A_COUNTER",
        "KV_USAGE",
        "KV_VALUE_TOO_LARGE",
        "KV_WRONG_MODE",
    ],
    UsageError,
)


def error_of(error: pb.Error, *, may_have_applied: bool = False) -> KvError:
    if may_have_applied:
        return OutcomeUnknownError(error.code, error.message)
    if error.reason == "contention":
        return ContendedError(error.code, error.message)
    default = UnavailableError if error.retryable else KvError
    return _CLASSES.get(error.code, default)(error.code, error.message)
