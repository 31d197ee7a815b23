from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class OpKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OP_KIND_UNSPECIFIED: _ClassVar[OpKind]
    OP_KIND_GET: _ClassVar[OpKind]
    OP_KIND_EXISTS: _ClassVar[OpKind]
    OP_KIND_PUT: _ClassVar[OpKind]
    OP_KIND_DELETE: _ClassVar[OpKind]
    OP_KIND_TRANSACT: _ClassVar[OpKind]
    OP_KIND_SNAPSHOT: _ClassVar[OpKind]

class ResultKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    RESULT_KIND_UNSPECIFIED: _ClassVar[ResultKind]
    RESULT_KIND_READ: _ClassVar[ResultKind]
    RESULT_KIND_WRITTEN: _ClassVar[ResultKind]
    RESULT_KIND_FAILED: _ClassVar[ResultKind]

class Outcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OUTCOME_UNSPECIFIED: _ClassVar[Outcome]
    OUTCOME_APPLIED: _ClassVar[Outcome]
    OUTCOME_NOT_APPLIED: _ClassVar[Outcome]
    OUTCOME_UNKNOWN: _ClassVar[Outcome]
OP_KIND_UNSPECIFIED: OpKind
OP_KIND_GET: OpKind
OP_KIND_EXISTS: OpKind
OP_KIND_PUT: OpKind
OP_KIND_DELETE: OpKind
OP_KIND_TRANSACT: OpKind
OP_KIND_SNAPSHOT: OpKind
RESULT_KIND_UNSPECIFIED: ResultKind
RESULT_KIND_READ: ResultKind
RESULT_KIND_WRITTEN: ResultKind
RESULT_KIND_FAILED: ResultKind
OUTCOME_UNSPECIFIED: Outcome
OUTCOME_APPLIED: Outcome
OUTCOME_NOT_APPLIED: Outcome
OUTCOME_UNKNOWN: Outcome

class GetRequest(_message.Message):
    __slots__ = ("namespace", "key", "level", "trace", "max_stale_ms", "etag")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    TRACE_FIELD_NUMBER: _ClassVar[int]
    MAX_STALE_MS_FIELD_NUMBER: _ClassVar[int]
    ETAG_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    key: bytes
    level: str
    trace: bool
    max_stale_ms: int
    etag: bytes
    def __init__(self, namespace: _Optional[str] = ..., key: _Optional[bytes] = ..., level: _Optional[str] = ..., trace: _Optional[bool] = ..., max_stale_ms: _Optional[int] = ..., etag: _Optional[bytes] = ...) -> None: ...

class PutRequest(_message.Message):
    __slots__ = ("namespace", "key", "level", "trace", "value", "ttl_ms", "version", "context")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    TRACE_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    CONTEXT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    key: bytes
    level: str
    trace: bool
    value: bytes
    ttl_ms: int
    version: bytes
    context: bytes
    def __init__(self, namespace: _Optional[str] = ..., key: _Optional[bytes] = ..., level: _Optional[str] = ..., trace: _Optional[bool] = ..., value: _Optional[bytes] = ..., ttl_ms: _Optional[int] = ..., version: _Optional[bytes] = ..., context: _Optional[bytes] = ...) -> None: ...

class DeleteRequest(_message.Message):
    __slots__ = ("namespace", "key", "level", "trace", "version", "context")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    TRACE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    CONTEXT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    key: bytes
    level: str
    trace: bool
    version: bytes
    context: bytes
    def __init__(self, namespace: _Optional[str] = ..., key: _Optional[bytes] = ..., level: _Optional[str] = ..., trace: _Optional[bool] = ..., version: _Optional[bytes] = ..., context: _Optional[bytes] = ...) -> None: ...

class TransactRequest(_message.Message):
    __slots__ = ("namespace", "transaction", "level", "trace", "version")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    TRANSACTION_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    TRACE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    transaction: Transaction
    level: str
    trace: bool
    version: bytes
    def __init__(self, namespace: _Optional[str] = ..., transaction: _Optional[_Union[Transaction, _Mapping]] = ..., level: _Optional[str] = ..., trace: _Optional[bool] = ..., version: _Optional[bytes] = ...) -> None: ...

class Transaction(_message.Message):
    __slots__ = ("conditions", "writes", "id", "retry", "id_key", "turn", "optimistic")
    CONDITIONS_FIELD_NUMBER: _ClassVar[int]
    WRITES_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    RETRY_FIELD_NUMBER: _ClassVar[int]
    ID_KEY_FIELD_NUMBER: _ClassVar[int]
    TURN_FIELD_NUMBER: _ClassVar[int]
    OPTIMISTIC_FIELD_NUMBER: _ClassVar[int]
    conditions: _containers.RepeatedCompositeFieldContainer[Condition]
    writes: _containers.RepeatedCompositeFieldContainer[Write]
    id: str
    retry: bool
    id_key: bytes
    turn: bytes
    optimistic: bool
    def __init__(self, conditions: _Optional[_Iterable[_Union[Condition, _Mapping]]] = ..., writes: _Optional[_Iterable[_Union[Write, _Mapping]]] = ..., id: _Optional[str] = ..., retry: _Optional[bool] = ..., id_key: _Optional[bytes] = ..., turn: _Optional[bytes] = ..., optimistic: _Optional[bool] = ...) -> None: ...

class Condition(_message.Message):
    __slots__ = ("key", "kind", "version", "value", "operand", "origin_until_ms", "range")
    KEY_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    OPERAND_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    kind: str
    version: bytes
    value: bytes
    operand: str
    origin_until_ms: int
    range: KeyRange
    def __init__(self, key: _Optional[bytes] = ..., kind: _Optional[str] = ..., version: _Optional[bytes] = ..., value: _Optional[bytes] = ..., operand: _Optional[str] = ..., origin_until_ms: _Optional[int] = ..., range: _Optional[_Union[KeyRange, _Mapping]] = ...) -> None: ...

class KeyRange(_message.Message):
    __slots__ = ("to", "keys", "prefix")
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    to: bytes
    keys: _containers.RepeatedCompositeFieldContainer[ListedKey]
    prefix: bytes
    def __init__(self, to: _Optional[bytes] = ..., keys: _Optional[_Iterable[_Union[ListedKey, _Mapping]]] = ..., prefix: _Optional[bytes] = ..., **kwargs) -> None: ...

class ListedKey(_message.Message):
    __slots__ = ("key", "version")
    KEY_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    version: bytes
    def __init__(self, key: _Optional[bytes] = ..., version: _Optional[bytes] = ...) -> None: ...

class Write(_message.Message):
    __slots__ = ("key", "kind", "value", "amount", "ttl_ms", "expires_at_ms", "never_expires", "strict", "origin_ms")
    KEY_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    NEVER_EXPIRES_FIELD_NUMBER: _ClassVar[int]
    STRICT_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_MS_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    kind: str
    value: bytes
    amount: str
    ttl_ms: int
    expires_at_ms: int
    never_expires: bool
    strict: bool
    origin_ms: int
    def __init__(self, key: _Optional[bytes] = ..., kind: _Optional[str] = ..., value: _Optional[bytes] = ..., amount: _Optional[str] = ..., ttl_ms: _Optional[int] = ..., expires_at_ms: _Optional[int] = ..., never_expires: _Optional[bool] = ..., strict: _Optional[bool] = ..., origin_ms: _Optional[int] = ...) -> None: ...

class ReadKeysRequest(_message.Message):
    __slots__ = ("namespace", "token", "keys")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    token: bytes
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, namespace: _Optional[str] = ..., token: _Optional[bytes] = ..., keys: _Optional[_Iterable[bytes]] = ...) -> None: ...

class ReadKeysResponse(_message.Message):
    __slots__ = ("token", "entries")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    token: bytes
    entries: _containers.RepeatedCompositeFieldContainer[ReadKey]
    def __init__(self, token: _Optional[bytes] = ..., entries: _Optional[_Iterable[_Union[ReadKey, _Mapping]]] = ...) -> None: ...

class ReadKey(_message.Message):
    __slots__ = ("key", "state")
    KEY_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    state: KeyState
    def __init__(self, key: _Optional[bytes] = ..., state: _Optional[_Union[KeyState, _Mapping]] = ...) -> None: ...

class ReadRangeRequest(_message.Message):
    __slots__ = ("namespace", "token", "prefix", "to", "reverse", "cursor", "limit")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    REVERSE_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    token: bytes
    prefix: bytes
    to: bytes
    reverse: bool
    cursor: str
    limit: int
    def __init__(self, namespace: _Optional[str] = ..., token: _Optional[bytes] = ..., prefix: _Optional[bytes] = ..., to: _Optional[bytes] = ..., reverse: _Optional[bool] = ..., cursor: _Optional[str] = ..., limit: _Optional[int] = ..., **kwargs) -> None: ...

class ReadRangeResponse(_message.Message):
    __slots__ = ("token", "entries", "cursor")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    token: bytes
    entries: _containers.RepeatedCompositeFieldContainer[ScanEntry]
    cursor: str
    def __init__(self, token: _Optional[bytes] = ..., entries: _Optional[_Iterable[_Union[ScanEntry, _Mapping]]] = ..., cursor: _Optional[str] = ...) -> None: ...

class CommitRequest(_message.Message):
    __slots__ = ("namespace", "token", "writes", "id")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    WRITES_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    token: bytes
    writes: _containers.RepeatedCompositeFieldContainer[Write]
    id: str
    def __init__(self, namespace: _Optional[str] = ..., token: _Optional[bytes] = ..., writes: _Optional[_Iterable[_Union[Write, _Mapping]]] = ..., id: _Optional[str] = ...) -> None: ...

class CommitResponse(_message.Message):
    __slots__ = ("run_again", "token", "result")
    RUN_AGAIN_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    run_again: bool
    token: bytes
    result: WriteResponse
    def __init__(self, run_again: _Optional[bool] = ..., token: _Optional[bytes] = ..., result: _Optional[_Union[WriteResponse, _Mapping]] = ...) -> None: ...

class SnapshotQuery(_message.Message):
    __slots__ = ("keys", "keys_only", "turn", "hold_ms", "reserved_keys", "token", "allows_failures")
    KEYS_FIELD_NUMBER: _ClassVar[int]
    KEYS_ONLY_FIELD_NUMBER: _ClassVar[int]
    TURN_FIELD_NUMBER: _ClassVar[int]
    HOLD_MS_FIELD_NUMBER: _ClassVar[int]
    RESERVED_KEYS_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    ALLOWS_FAILURES_FIELD_NUMBER: _ClassVar[int]
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    keys_only: bool
    turn: bytes
    hold_ms: int
    reserved_keys: int
    token: str
    allows_failures: bool
    def __init__(self, keys: _Optional[_Iterable[bytes]] = ..., keys_only: _Optional[bool] = ..., turn: _Optional[bytes] = ..., hold_ms: _Optional[int] = ..., reserved_keys: _Optional[int] = ..., token: _Optional[str] = ..., allows_failures: _Optional[bool] = ...) -> None: ...

class GetManyRequest(_message.Message):
    __slots__ = ("namespace", "keys", "keys_only", "snapshot")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    KEYS_ONLY_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    keys_only: bool
    snapshot: str
    def __init__(self, namespace: _Optional[str] = ..., keys: _Optional[_Iterable[bytes]] = ..., keys_only: _Optional[bool] = ..., snapshot: _Optional[str] = ...) -> None: ...

class SnapshotLeaseRequest(_message.Message):
    __slots__ = ("namespace", "token", "lease_ms")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    LEASE_MS_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    token: str
    lease_ms: int
    def __init__(self, namespace: _Optional[str] = ..., token: _Optional[str] = ..., lease_ms: _Optional[int] = ...) -> None: ...

class SnapshotLease(_message.Message):
    __slots__ = ("token", "id", "cut_ms", "time_ms", "cluster_id")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    CUT_MS_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    token: str
    id: str
    cut_ms: int
    time_ms: int
    cluster_id: str
    def __init__(self, token: _Optional[str] = ..., id: _Optional[str] = ..., cut_ms: _Optional[int] = ..., time_ms: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class Snapshot(_message.Message):
    __slots__ = ("now_ms", "entries", "default_ttl_ms", "purged_until_ms")
    NOW_MS_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_TTL_MS_FIELD_NUMBER: _ClassVar[int]
    PURGED_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    now_ms: int
    entries: _containers.RepeatedCompositeFieldContainer[KeyState]
    default_ttl_ms: int
    purged_until_ms: int
    def __init__(self, now_ms: _Optional[int] = ..., entries: _Optional[_Iterable[_Union[KeyState, _Mapping]]] = ..., default_ttl_ms: _Optional[int] = ..., purged_until_ms: _Optional[int] = ...) -> None: ...

class KeyState(_message.Message):
    __slots__ = ("found", "value", "version", "expires_at_ms", "error")
    FOUND_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    found: bool
    value: bytes
    version: bytes
    expires_at_ms: int
    error: Error
    def __init__(self, found: _Optional[bool] = ..., value: _Optional[bytes] = ..., version: _Optional[bytes] = ..., expires_at_ms: _Optional[int] = ..., error: _Optional[_Union[Error, _Mapping]] = ...) -> None: ...

class ReadResponse(_message.Message):
    __slots__ = ("found", "value", "version", "expires_at_ms", "coordinator", "took_ms", "trace", "context", "siblings", "etag", "not_modified", "age_ms", "life_ms", "hot")
    FOUND_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    COORDINATOR_FIELD_NUMBER: _ClassVar[int]
    TOOK_MS_FIELD_NUMBER: _ClassVar[int]
    TRACE_FIELD_NUMBER: _ClassVar[int]
    CONTEXT_FIELD_NUMBER: _ClassVar[int]
    SIBLINGS_FIELD_NUMBER: _ClassVar[int]
    ETAG_FIELD_NUMBER: _ClassVar[int]
    NOT_MODIFIED_FIELD_NUMBER: _ClassVar[int]
    AGE_MS_FIELD_NUMBER: _ClassVar[int]
    LIFE_MS_FIELD_NUMBER: _ClassVar[int]
    HOT_FIELD_NUMBER: _ClassVar[int]
    found: bool
    value: bytes
    version: bytes
    expires_at_ms: int
    coordinator: str
    took_ms: float
    trace: Trace
    context: bytes
    siblings: Siblings
    etag: bytes
    not_modified: bool
    age_ms: int
    life_ms: int
    hot: bool
    def __init__(self, found: _Optional[bool] = ..., value: _Optional[bytes] = ..., version: _Optional[bytes] = ..., expires_at_ms: _Optional[int] = ..., coordinator: _Optional[str] = ..., took_ms: _Optional[float] = ..., trace: _Optional[_Union[Trace, _Mapping]] = ..., context: _Optional[bytes] = ..., siblings: _Optional[_Union[Siblings, _Mapping]] = ..., etag: _Optional[bytes] = ..., not_modified: _Optional[bool] = ..., age_ms: _Optional[int] = ..., life_ms: _Optional[int] = ..., hot: _Optional[bool] = ...) -> None: ...

class Siblings(_message.Message):
    __slots__ = ("older",)
    OLDER_FIELD_NUMBER: _ClassVar[int]
    older: _containers.RepeatedCompositeFieldContainer[Sibling]
    def __init__(self, older: _Optional[_Iterable[_Union[Sibling, _Mapping]]] = ...) -> None: ...

class Sibling(_message.Message):
    __slots__ = ("value", "version", "expires_at_ms")
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    value: bytes
    version: bytes
    expires_at_ms: int
    def __init__(self, value: _Optional[bytes] = ..., version: _Optional[bytes] = ..., expires_at_ms: _Optional[int] = ...) -> None: ...

class WriteResponse(_message.Message):
    __slots__ = ("version", "acks", "coordinator", "took_ms", "warnings", "trace", "context", "serial", "overwritten_by", "warning_codes")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ACKS_FIELD_NUMBER: _ClassVar[int]
    COORDINATOR_FIELD_NUMBER: _ClassVar[int]
    TOOK_MS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    TRACE_FIELD_NUMBER: _ClassVar[int]
    CONTEXT_FIELD_NUMBER: _ClassVar[int]
    SERIAL_FIELD_NUMBER: _ClassVar[int]
    OVERWRITTEN_BY_FIELD_NUMBER: _ClassVar[int]
    WARNING_CODES_FIELD_NUMBER: _ClassVar[int]
    version: bytes
    acks: _containers.RepeatedScalarFieldContainer[str]
    coordinator: str
    took_ms: float
    warnings: _containers.RepeatedScalarFieldContainer[str]
    trace: Trace
    context: bytes
    serial: SerialResult
    overwritten_by: bytes
    warning_codes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, version: _Optional[bytes] = ..., acks: _Optional[_Iterable[str]] = ..., coordinator: _Optional[str] = ..., took_ms: _Optional[float] = ..., warnings: _Optional[_Iterable[str]] = ..., trace: _Optional[_Union[Trace, _Mapping]] = ..., context: _Optional[bytes] = ..., serial: _Optional[_Union[SerialResult, _Mapping]] = ..., overwritten_by: _Optional[bytes] = ..., warning_codes: _Optional[_Iterable[str]] = ...) -> None: ...

class SerialResult(_message.Message):
    __slots__ = ("sums", "repeated", "id_expires_at_ms", "appended_keys")
    SUMS_FIELD_NUMBER: _ClassVar[int]
    REPEATED_FIELD_NUMBER: _ClassVar[int]
    ID_EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    APPENDED_KEYS_FIELD_NUMBER: _ClassVar[int]
    sums: _containers.RepeatedScalarFieldContainer[str]
    repeated: bool
    id_expires_at_ms: int
    appended_keys: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, sums: _Optional[_Iterable[str]] = ..., repeated: _Optional[bool] = ..., id_expires_at_ms: _Optional[int] = ..., appended_keys: _Optional[_Iterable[bytes]] = ...) -> None: ...

class ClientFrame(_message.Message):
    __slots__ = ("ops", "chunk", "sent_at")
    OPS_FIELD_NUMBER: _ClassVar[int]
    CHUNK_FIELD_NUMBER: _ClassVar[int]
    SENT_AT_FIELD_NUMBER: _ClassVar[int]
    ops: _containers.RepeatedCompositeFieldContainer[Op]
    chunk: Chunk
    sent_at: bytes
    def __init__(self, ops: _Optional[_Iterable[_Union[Op, _Mapping]]] = ..., chunk: _Optional[_Union[Chunk, _Mapping]] = ..., sent_at: _Optional[bytes] = ...) -> None: ...

class ServerFrame(_message.Message):
    __slots__ = ("results", "chunk", "leave", "idle")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    CHUNK_FIELD_NUMBER: _ClassVar[int]
    LEAVE_FIELD_NUMBER: _ClassVar[int]
    IDLE_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[OpResult]
    chunk: Chunk
    leave: bool
    idle: bool
    def __init__(self, results: _Optional[_Iterable[_Union[OpResult, _Mapping]]] = ..., chunk: _Optional[_Union[Chunk, _Mapping]] = ..., leave: _Optional[bool] = ..., idle: _Optional[bool] = ...) -> None: ...

class Chunk(_message.Message):
    __slots__ = ("id", "index", "last", "part")
    ID_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    PART_FIELD_NUMBER: _ClassVar[int]
    id: int
    index: int
    last: bool
    part: bytes
    def __init__(self, id: _Optional[int] = ..., index: _Optional[int] = ..., last: _Optional[bool] = ..., part: _Optional[bytes] = ...) -> None: ...

class Op(_message.Message):
    __slots__ = ("id", "kind", "remaining_ms", "namespace", "key", "level", "trace", "value", "ttl_ms", "version", "context", "transaction", "caller_proof", "caller_address", "expires_at_ms", "never_expires", "snapshot", "max_stale_ms", "etag", "direct", "fallback")
    ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    REMAINING_MS_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    TRACE_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    CONTEXT_FIELD_NUMBER: _ClassVar[int]
    TRANSACTION_FIELD_NUMBER: _ClassVar[int]
    CALLER_PROOF_FIELD_NUMBER: _ClassVar[int]
    CALLER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    NEVER_EXPIRES_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    MAX_STALE_MS_FIELD_NUMBER: _ClassVar[int]
    ETAG_FIELD_NUMBER: _ClassVar[int]
    DIRECT_FIELD_NUMBER: _ClassVar[int]
    FALLBACK_FIELD_NUMBER: _ClassVar[int]
    id: int
    kind: OpKind
    remaining_ms: int
    namespace: str
    key: bytes
    level: str
    trace: bool
    value: bytes
    ttl_ms: int
    version: bytes
    context: bytes
    transaction: Transaction
    caller_proof: str
    caller_address: str
    expires_at_ms: int
    never_expires: bool
    snapshot: SnapshotQuery
    max_stale_ms: int
    etag: bytes
    direct: DirectPart
    fallback: Fallback
    def __init__(self, id: _Optional[int] = ..., kind: _Optional[_Union[OpKind, str]] = ..., remaining_ms: _Optional[int] = ..., namespace: _Optional[str] = ..., key: _Optional[bytes] = ..., level: _Optional[str] = ..., trace: _Optional[bool] = ..., value: _Optional[bytes] = ..., ttl_ms: _Optional[int] = ..., version: _Optional[bytes] = ..., context: _Optional[bytes] = ..., transaction: _Optional[_Union[Transaction, _Mapping]] = ..., caller_proof: _Optional[str] = ..., caller_address: _Optional[str] = ..., expires_at_ms: _Optional[int] = ..., never_expires: _Optional[bool] = ..., snapshot: _Optional[_Union[SnapshotQuery, _Mapping]] = ..., max_stale_ms: _Optional[int] = ..., etag: _Optional[bytes] = ..., direct: _Optional[_Union[DirectPart, _Mapping]] = ..., fallback: _Optional[_Union[Fallback, _Mapping]] = ...) -> None: ...

class DirectPart(_message.Message):
    __slots__ = ("role", "epoch", "replicas", "needed", "waited_us", "missed", "now_ms", "replicas_took_us")
    ROLE_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    NEEDED_FIELD_NUMBER: _ClassVar[int]
    WAITED_US_FIELD_NUMBER: _ClassVar[int]
    MISSED_FIELD_NUMBER: _ClassVar[int]
    NOW_MS_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_TOOK_US_FIELD_NUMBER: _ClassVar[int]
    role: int
    epoch: int
    replicas: int
    needed: int
    waited_us: int
    missed: str
    now_ms: int
    replicas_took_us: int
    def __init__(self, role: _Optional[int] = ..., epoch: _Optional[int] = ..., replicas: _Optional[int] = ..., needed: _Optional[int] = ..., waited_us: _Optional[int] = ..., missed: _Optional[str] = ..., now_ms: _Optional[int] = ..., replicas_took_us: _Optional[int] = ...) -> None: ...

class DirectReply(_message.Message):
    __slots__ = ("declined", "checksum", "needed", "now_ms", "stalled_us", "vote")
    DECLINED_FIELD_NUMBER: _ClassVar[int]
    CHECKSUM_FIELD_NUMBER: _ClassVar[int]
    NEEDED_FIELD_NUMBER: _ClassVar[int]
    NOW_MS_FIELD_NUMBER: _ClassVar[int]
    STALLED_US_FIELD_NUMBER: _ClassVar[int]
    VOTE_FIELD_NUMBER: _ClassVar[int]
    declined: int
    checksum: int
    needed: int
    now_ms: int
    stalled_us: int
    vote: bytes
    def __init__(self, declined: _Optional[int] = ..., checksum: _Optional[int] = ..., needed: _Optional[int] = ..., now_ms: _Optional[int] = ..., stalled_us: _Optional[int] = ..., vote: _Optional[bytes] = ...) -> None: ...

class Fallback(_message.Message):
    __slots__ = ("reason", "lost_us", "counted", "replicas_took_us")
    REASON_FIELD_NUMBER: _ClassVar[int]
    LOST_US_FIELD_NUMBER: _ClassVar[int]
    COUNTED_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_TOOK_US_FIELD_NUMBER: _ClassVar[int]
    reason: int
    lost_us: int
    counted: bool
    replicas_took_us: int
    def __init__(self, reason: _Optional[int] = ..., lost_us: _Optional[int] = ..., counted: _Optional[bool] = ..., replicas_took_us: _Optional[int] = ...) -> None: ...

class OpResult(_message.Message):
    __slots__ = ("id", "kind", "found", "value", "version", "expires_at_ms", "coordinator", "took_ms", "acks", "warnings", "warning_codes", "trace", "error", "context", "siblings", "serial", "snapshot", "etag", "not_modified", "age_ms", "life_ms", "overwritten_by", "hot", "direct")
    ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    FOUND_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    COORDINATOR_FIELD_NUMBER: _ClassVar[int]
    TOOK_MS_FIELD_NUMBER: _ClassVar[int]
    ACKS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    WARNING_CODES_FIELD_NUMBER: _ClassVar[int]
    TRACE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    CONTEXT_FIELD_NUMBER: _ClassVar[int]
    SIBLINGS_FIELD_NUMBER: _ClassVar[int]
    SERIAL_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    ETAG_FIELD_NUMBER: _ClassVar[int]
    NOT_MODIFIED_FIELD_NUMBER: _ClassVar[int]
    AGE_MS_FIELD_NUMBER: _ClassVar[int]
    LIFE_MS_FIELD_NUMBER: _ClassVar[int]
    OVERWRITTEN_BY_FIELD_NUMBER: _ClassVar[int]
    HOT_FIELD_NUMBER: _ClassVar[int]
    DIRECT_FIELD_NUMBER: _ClassVar[int]
    id: int
    kind: ResultKind
    found: bool
    value: bytes
    version: bytes
    expires_at_ms: int
    coordinator: str
    took_ms: float
    acks: _containers.RepeatedScalarFieldContainer[str]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    warning_codes: _containers.RepeatedScalarFieldContainer[str]
    trace: Trace
    error: Error
    context: bytes
    siblings: Siblings
    serial: SerialResult
    snapshot: Snapshot
    etag: bytes
    not_modified: bool
    age_ms: int
    life_ms: int
    overwritten_by: bytes
    hot: bool
    direct: DirectReply
    def __init__(self, id: _Optional[int] = ..., kind: _Optional[_Union[ResultKind, str]] = ..., found: _Optional[bool] = ..., value: _Optional[bytes] = ..., version: _Optional[bytes] = ..., expires_at_ms: _Optional[int] = ..., coordinator: _Optional[str] = ..., took_ms: _Optional[float] = ..., acks: _Optional[_Iterable[str]] = ..., warnings: _Optional[_Iterable[str]] = ..., warning_codes: _Optional[_Iterable[str]] = ..., trace: _Optional[_Union[Trace, _Mapping]] = ..., error: _Optional[_Union[Error, _Mapping]] = ..., context: _Optional[bytes] = ..., siblings: _Optional[_Union[Siblings, _Mapping]] = ..., serial: _Optional[_Union[SerialResult, _Mapping]] = ..., snapshot: _Optional[_Union[Snapshot, _Mapping]] = ..., etag: _Optional[bytes] = ..., not_modified: _Optional[bool] = ..., age_ms: _Optional[int] = ..., life_ms: _Optional[int] = ..., overwritten_by: _Optional[bytes] = ..., hot: _Optional[bool] = ..., direct: _Optional[_Union[DirectReply, _Mapping]] = ...) -> None: ...

class Error(_message.Message):
    __slots__ = ("code", "message", "outcome", "retryable", "replicas", "hints", "superseded_by", "condition", "trace", "retry_after_ms", "limit_scope", "reason", "subject", "brief", "highest_boot", "loading", "is_final")
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    RETRYABLE_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    HINTS_FIELD_NUMBER: _ClassVar[int]
    SUPERSEDED_BY_FIELD_NUMBER: _ClassVar[int]
    CONDITION_FIELD_NUMBER: _ClassVar[int]
    TRACE_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    LIMIT_SCOPE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    BRIEF_FIELD_NUMBER: _ClassVar[int]
    HIGHEST_BOOT_FIELD_NUMBER: _ClassVar[int]
    LOADING_FIELD_NUMBER: _ClassVar[int]
    IS_FINAL_FIELD_NUMBER: _ClassVar[int]
    code: str
    message: str
    outcome: Outcome
    retryable: bool
    replicas: _containers.RepeatedCompositeFieldContainer[ReplicaReply]
    hints: _containers.RepeatedScalarFieldContainer[str]
    superseded_by: bytes
    condition: FailedCondition
    trace: Trace
    retry_after_ms: int
    limit_scope: str
    reason: str
    subject: str
    brief: str
    highest_boot: int
    loading: LoadProgress
    is_final: bool
    def __init__(self, code: _Optional[str] = ..., message: _Optional[str] = ..., outcome: _Optional[_Union[Outcome, str]] = ..., retryable: _Optional[bool] = ..., replicas: _Optional[_Iterable[_Union[ReplicaReply, _Mapping]]] = ..., hints: _Optional[_Iterable[str]] = ..., superseded_by: _Optional[bytes] = ..., condition: _Optional[_Union[FailedCondition, _Mapping]] = ..., trace: _Optional[_Union[Trace, _Mapping]] = ..., retry_after_ms: _Optional[int] = ..., limit_scope: _Optional[str] = ..., reason: _Optional[str] = ..., subject: _Optional[str] = ..., brief: _Optional[str] = ..., highest_boot: _Optional[int] = ..., loading: _Optional[_Union[LoadProgress, _Mapping]] = ..., is_final: _Optional[bool] = ...) -> None: ...

class LoadProgress(_message.Message):
    __slots__ = ("job", "node", "backup", "step", "share", "left_ms", "cluster", "cluster_id")
    JOB_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    BACKUP_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    SHARE_FIELD_NUMBER: _ClassVar[int]
    LEFT_MS_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    job: str
    node: str
    backup: str
    step: str
    share: float
    left_ms: float
    cluster: str
    cluster_id: str
    def __init__(self, job: _Optional[str] = ..., node: _Optional[str] = ..., backup: _Optional[str] = ..., step: _Optional[str] = ..., share: _Optional[float] = ..., left_ms: _Optional[float] = ..., cluster: _Optional[str] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class FailedCondition(_message.Message):
    __slots__ = ("index", "key", "found", "value", "version")
    INDEX_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    FOUND_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    index: int
    key: bytes
    found: bool
    value: bytes
    version: bytes
    def __init__(self, index: _Optional[int] = ..., key: _Optional[bytes] = ..., found: _Optional[bool] = ..., value: _Optional[bytes] = ..., version: _Optional[bytes] = ...) -> None: ...

class ReplicaReply(_message.Message):
    __slots__ = ("node", "state", "detail", "down_ms")
    NODE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    DOWN_MS_FIELD_NUMBER: _ClassVar[int]
    node: str
    state: str
    detail: str
    down_ms: float
    def __init__(self, node: _Optional[str] = ..., state: _Optional[str] = ..., detail: _Optional[str] = ..., down_ms: _Optional[float] = ...) -> None: ...

class Trace(_message.Message):
    __slots__ = ("operation", "coordinator", "coordinator_is_replica", "level", "needed", "replicas", "took_ms", "outcome", "read_repair", "steps")
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    COORDINATOR_FIELD_NUMBER: _ClassVar[int]
    COORDINATOR_IS_REPLICA_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    NEEDED_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    TOOK_MS_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    READ_REPAIR_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    operation: str
    coordinator: str
    coordinator_is_replica: bool
    level: str
    needed: int
    replicas: int
    took_ms: float
    outcome: str
    read_repair: str
    steps: _containers.RepeatedCompositeFieldContainer[TraceStep]
    def __init__(self, operation: _Optional[str] = ..., coordinator: _Optional[str] = ..., coordinator_is_replica: _Optional[bool] = ..., level: _Optional[str] = ..., needed: _Optional[int] = ..., replicas: _Optional[int] = ..., took_ms: _Optional[float] = ..., outcome: _Optional[str] = ..., read_repair: _Optional[str] = ..., steps: _Optional[_Iterable[_Union[TraceStep, _Mapping]]] = ...) -> None: ...

class TraceStep(_message.Message):
    __slots__ = ("node", "what", "start_ms", "took_ms", "note", "unsent")
    NODE_FIELD_NUMBER: _ClassVar[int]
    WHAT_FIELD_NUMBER: _ClassVar[int]
    START_MS_FIELD_NUMBER: _ClassVar[int]
    TOOK_MS_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    UNSENT_FIELD_NUMBER: _ClassVar[int]
    node: str
    what: str
    start_ms: float
    took_ms: float
    note: str
    unsent: bool
    def __init__(self, node: _Optional[str] = ..., what: _Optional[str] = ..., start_ms: _Optional[float] = ..., took_ms: _Optional[float] = ..., note: _Optional[str] = ..., unsent: _Optional[bool] = ...) -> None: ...

class ChangesRequest(_message.Message):
    __slots__ = ("namespace", "prefix", "worker", "workers", "cursor", "start", "follow", "max_pages", "continues")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    FOLLOW_FIELD_NUMBER: _ClassVar[int]
    MAX_PAGES_FIELD_NUMBER: _ClassVar[int]
    CONTINUES_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    prefix: bytes
    worker: int
    workers: int
    cursor: str
    start: str
    follow: bool
    max_pages: int
    continues: bool
    def __init__(self, namespace: _Optional[str] = ..., prefix: _Optional[bytes] = ..., worker: _Optional[int] = ..., workers: _Optional[int] = ..., cursor: _Optional[str] = ..., start: _Optional[str] = ..., follow: _Optional[bool] = ..., max_pages: _Optional[int] = ..., continues: _Optional[bool] = ...) -> None: ...

class ChangesResponse(_message.Message):
    __slots__ = ("changes", "cursor", "caught_up", "cluster_id")
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    CAUGHT_UP_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    changes: _containers.RepeatedCompositeFieldContainer[Change]
    cursor: str
    caught_up: bool
    cluster_id: str
    def __init__(self, changes: _Optional[_Iterable[_Union[Change, _Mapping]]] = ..., cursor: _Optional[str] = ..., caught_up: _Optional[bool] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class Change(_message.Message):
    __slots__ = ("key", "deleted", "value", "version", "expires_at_ms", "siblings", "context")
    KEY_FIELD_NUMBER: _ClassVar[int]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    SIBLINGS_FIELD_NUMBER: _ClassVar[int]
    CONTEXT_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    deleted: bool
    value: bytes
    version: bytes
    expires_at_ms: int
    siblings: Siblings
    context: bytes
    def __init__(self, key: _Optional[bytes] = ..., deleted: _Optional[bool] = ..., value: _Optional[bytes] = ..., version: _Optional[bytes] = ..., expires_at_ms: _Optional[int] = ..., siblings: _Optional[_Union[Siblings, _Mapping]] = ..., context: _Optional[bytes] = ...) -> None: ...

class ScanRequest(_message.Message):
    __slots__ = ("namespace", "level", "prefix", "tag", "to", "newer_than_ms", "older_than_ms", "keys_only", "cursor", "page_size", "limit", "max_pages", "from_token", "reverse", "snapshot")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    TAG_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    NEWER_THAN_MS_FIELD_NUMBER: _ClassVar[int]
    OLDER_THAN_MS_FIELD_NUMBER: _ClassVar[int]
    KEYS_ONLY_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    MAX_PAGES_FIELD_NUMBER: _ClassVar[int]
    FROM_TOKEN_FIELD_NUMBER: _ClassVar[int]
    REVERSE_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    level: str
    prefix: bytes
    tag: bytes
    to: bytes
    newer_than_ms: int
    older_than_ms: int
    keys_only: bool
    cursor: str
    page_size: int
    limit: int
    max_pages: int
    from_token: int
    reverse: bool
    snapshot: str
    def __init__(self, namespace: _Optional[str] = ..., level: _Optional[str] = ..., prefix: _Optional[bytes] = ..., tag: _Optional[bytes] = ..., to: _Optional[bytes] = ..., newer_than_ms: _Optional[int] = ..., older_than_ms: _Optional[int] = ..., keys_only: _Optional[bool] = ..., cursor: _Optional[str] = ..., page_size: _Optional[int] = ..., limit: _Optional[int] = ..., max_pages: _Optional[int] = ..., from_token: _Optional[int] = ..., reverse: _Optional[bool] = ..., snapshot: _Optional[str] = ..., **kwargs) -> None: ...

class ScanResponse(_message.Message):
    __slots__ = ("entries", "cursor", "start_cursor", "progress", "cluster_id", "is_snapshot", "reverse", "cut_ms")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    START_CURSOR_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    IS_SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    REVERSE_FIELD_NUMBER: _ClassVar[int]
    CUT_MS_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[ScanEntry]
    cursor: str
    start_cursor: str
    progress: float
    cluster_id: str
    is_snapshot: bool
    reverse: bool
    cut_ms: int
    def __init__(self, entries: _Optional[_Iterable[_Union[ScanEntry, _Mapping]]] = ..., cursor: _Optional[str] = ..., start_cursor: _Optional[str] = ..., progress: _Optional[float] = ..., cluster_id: _Optional[str] = ..., is_snapshot: _Optional[bool] = ..., reverse: _Optional[bool] = ..., cut_ms: _Optional[int] = ...) -> None: ...

class ScanEntry(_message.Message):
    __slots__ = ("key", "value", "size_bytes", "version", "expires_at_ms", "siblings", "context")
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    SIBLINGS_FIELD_NUMBER: _ClassVar[int]
    CONTEXT_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    value: bytes
    size_bytes: int
    version: bytes
    expires_at_ms: int
    siblings: Siblings
    context: bytes
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., size_bytes: _Optional[int] = ..., version: _Optional[bytes] = ..., expires_at_ms: _Optional[int] = ..., siblings: _Optional[_Union[Siblings, _Mapping]] = ..., context: _Optional[bytes] = ...) -> None: ...
