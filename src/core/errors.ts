import { abridge, LOGGED_KEY_BYTES } from '../stdx/abridge.js';
import { errorMessage } from '../stdx/as-error.js';
import { boundedText } from '../stdx/nearest.js';
import { shareClass } from '../stdx/share-class.js';
import type { ErrorFacts, ErrorReason, OpenFacts } from './error-reasons.js';
import type { Version } from './version/version.js';
import type { TraceView } from './views/trace-views.js';

/** Whether the operation took effect, as far as the responder knows. */
export type Outcome = 'applied' | 'not_applied' | 'unknown';

/** What a rate limit counts: all operations in a namespace, or the writes to one key or hash tag. */
export type LimitScope = 'namespace' | 'key';

/** The fixed properties of an error code. */
export interface ErrorRow {
  /** Exit status of the CLI. Follows sysexits.h where that defines one. */
  readonly exit: number;
  /** Canonical gRPC status name. The client identifies errors by their code, not by this status. */
  readonly grpc:
    | 'ABORTED'
    | 'CANCELLED'
    | 'INVALID_ARGUMENT'
    | 'FAILED_PRECONDITION'
    | 'UNAVAILABLE'
    | 'DEADLINE_EXCEEDED'
    | 'RESOURCE_EXHAUSTED'
    | 'PERMISSION_DENIED'
    | 'ALREADY_EXISTS'
    | 'NOT_FOUND'
    | 'DATA_LOSS'
    | 'UNKNOWN'
    | 'INTERNAL';
  /** True if a retry is safe and may succeed. */
  readonly retryable: boolean;
  /** The meaning of the code, in one sentence. */
  readonly means: string;
  /** What the reader should do next, one sentence. */
  readonly next: string;
}

type Facts = readonly [exit: number, grpc: ErrorRow['grpc'], retryable: boolean];

function row([exit, grpc, retryable]: Facts, means: string, next: string): ErrorRow {
  return { exit, grpc, retryable, means, next };
}

/** Every coded error of `kv`; `docs/reference/errors.md` is tested against this table. */
export const ERRORS = {
  KV_USAGE: row(
    [2, 'INVALID_ARGUMENT', false],
    'The command line or request is malformed.',
    'Correct what the message names; nothing was done.',
  ),
  KV_KEY_INVALID: row(
    [2, 'INVALID_ARGUMENT', false],
    'A key is empty or longer than 2 KiB.',
    'Use a key of 1 to 2048 bytes.',
  ),
  KV_VALUE_TOO_LARGE: row(
    [2, 'INVALID_ARGUMENT', false],
    'A value is longer than the cluster setting allows (1 MiB by default).',
    'Split the value over several keys, or raise the value limit in the cluster settings.',
  ),
  KV_LEVEL_UNKNOWN: row(
    [2, 'INVALID_ARGUMENT', false],
    'The consistency level is unknown.',
    'Use one of: one two three quorum all any local-one local-quorum each-quorum serial local-serial.',
  ),
  KV_LEVEL_NOT_HERE: row(
    [2, 'INVALID_ARGUMENT', false],
    'This operation or namespace does not support the level.',
    'Use the level that the message suggests, or leave the level out.',
  ),
  KV_LEVEL_UNREACHABLE: row(
    [2, 'INVALID_ARGUMENT', false],
    'The level needs more replicas than the namespace has.',
    'Use a lower level, or raise the replication factor.',
  ),
  KV_NAMESPACE_UNKNOWN: row(
    [2, 'NOT_FOUND', false],
    'The namespace does not exist, or was dropped.',
    'Use an existing namespace, or create this one.',
  ),
  KV_NAMESPACE_EXISTS: row(
    [6, 'ALREADY_EXISTS', false],
    'A namespace with that name already exists.',
    'Use the existing namespace, or choose another name.',
  ),
  KV_CHANGES_OFF: row(
    [2, 'FAILED_PRECONDITION', false],
    "The namespace's change feed is off.",
    'Turn it on with the option --changes of the namespace; it records changes from then on.',
  ),
  KV_CHANGES_GAP: row(
    [65, 'DATA_LOSS', false],
    'The change feed cannot continue from the cursor: it is too old, or its history is lost.',
    'If the cluster has lost data, first bring it back from the copy. Then repeat a mirror with --mend; other consumers fill a new copy from a snapshot.',
  ),
  KV_SNAPSHOT_ENDED: row(
    [65, 'FAILED_PRECONDITION', false],
    'The snapshot has ended, so its moment can no longer be read. The message says why.',
    'Open a new snapshot, and read from the start.',
  ),
  KV_WRONG_MODE: row(
    [2, 'FAILED_PRECONDITION', false],
    "The namespace's mode does not support this operation.",
    'Use a namespace with the mode named in the message; a mode is chosen at creation.',
  ),
  KV_CONDITION_FAILED: row(
    [4, 'FAILED_PRECONDITION', false],
    'A condition does not hold, so nothing was written.',
    'Check the current value and version in the error, then decide whether to write again.',
  ),
  KV_NOT_A_COUNTER: row(
    [2, 'FAILED_PRECONDITION', false],
    'An addition or comparison found a value that is not a decimal 64-bit integer.',
    'Put a number in the key, or use another key; nothing was written.',
  ),
  KV_COUNTER_OVERFLOW: row(
    [2, 'FAILED_PRECONDITION', false],
    'The result of an addition does not fit a signed 64-bit integer.',
    'Add a smaller amount, or count in a larger unit; nothing was written.',
  ),
  KV_ID_REUSED: row(
    [2, 'ALREADY_EXISTS', false],
    'The id belongs to an earlier request with different content, so this one wrote nothing.',
    'The earlier request has applied, unless the message says that it was refused. Use a new id only if this request is meant to apply as well.',
  ),
  KV_CONTEXT_INVALID: row(
    [2, 'INVALID_ARGUMENT', false],
    'The context is missing or damaged, or belongs to another key.',
    'Read the key and pass its context unchanged; nothing was written.',
  ),
  KV_SIBLINGS: row(
    [4, 'FAILED_PRECONDITION', false],
    'The key has several concurrent values where one was expected.',
    'Merge the values and write the result with the context of the read.',
  ),
  KV_TOO_MANY_SIBLINGS: row(
    [6, 'FAILED_PRECONDITION', false],
    'The key has reached the limit on the number or total size of its siblings.',
    'Merge the values and write the result with the context of the read; nothing was written.',
  ),
  KV_NO_TERMINAL: row(
    [2, 'INVALID_ARGUMENT', false],
    'The dashboard needs a terminal for input and output.',
    'Without a terminal, watch the status instead.',
  ),
  KV_JOIN_REFUSED: row(
    [6, 'FAILED_PRECONDITION', false],
    'The cluster cannot admit this node now.',
    'Read the reason in the message.',
  ),
  KV_PLAN_REFUSED: row(
    [6, 'FAILED_PRECONDITION', false],
    'This topology change is not possible now.',
    'Read the reason in the message; check the staged changes and the running plan.',
  ),
  KV_SETTING_REFUSED: row(
    [6, 'FAILED_PRECONDITION', false],
    'The cluster settings would conflict, or the change could lose or revive data.',
    'Correct what the message names, and try again.',
  ),
  KV_STAGE_REFUSED: row(
    [6, 'FAILED_PRECONDITION', false],
    'The cluster is not ready for this security stage.',
    'Correct the problems listed and try again; the stage has not changed.',
  ),
  KV_RESTART_REFUSED: row(
    [6, 'FAILED_PRECONDITION', false],
    'A rolling restart would lose a quorum however long it waited, or another one holds the lock.',
    'Read the reason in the message.',
  ),
  KV_RESTORE_REFUSED: row(
    [6, 'FAILED_PRECONDITION', false],
    'The target of a restore holds other data, or belongs to another restore.',
    'Repeat the options of the unfinished restore, or use an empty cluster or a new name with --as.',
  ),
  KV_BACKUP_HELD: row(
    [6, 'FAILED_PRECONDITION', false],
    "An unfinished restore, or the schedule's history, needs the backup.",
    'Finish that restore first, or let retention delete the backup. If a restore has lost its backup, restore another one under new names, and only then drop the unfinished namespaces.',
  ),
  KV_NOT_CONFIRMED: row(
    [7, 'FAILED_PRECONDITION', false],
    'The command needs confirmation and did not get it.',
    'Answer the prompt, or pass --yes or --confirm NAME, whichever the command takes; nothing was done.',
  ),
  KV_NO_WAY_BACK: row(
    [7, 'FAILED_PRECONDITION', false],
    'The change needs a format that an earlier release cannot read. Commands warn of that, and then go on.',
    'Make the change only if you will not go back.',
  ),
  KV_INPUT_INVALID: row(
    [65, 'INVALID_ARGUMENT', false],
    'A file or pipe given as input is malformed, or is not in a supported format.',
    'Correct the input as the message says, then run the command again.',
  ),
  KV_UNREACHABLE: row(
    [69, 'UNAVAILABLE', true],
    'No endpoint responded.',
    'Check the endpoints, and that the nodes are running.',
  ),
  KV_NOT_A_KV_NODE: row(
    [69, 'UNAVAILABLE', false],
    'The endpoint responded, but it is not a kv node.',
    "Use the node's client address, not its peer or HTTP port.",
  ),
  KV_DATA_DIR_UNUSABLE: row(
    [73, 'FAILED_PRECONDITION', false],
    'The data directory cannot be created, read or written.',
    'Choose a writable directory on a disk with free space.',
  ),
  KV_DATA_DIR_LOCKED: row(
    [73, 'FAILED_PRECONDITION', false],
    'Another process is using the data directory.',
    'Stop that process, or give this node its own directory.',
  ),
  KV_ADDRESS_IN_USE: row(
    [73, 'FAILED_PRECONDITION', false],
    'A port that the node needs is already in use.',
    'Stop the process that uses the port, or give the node or router another address.',
  ),
  KV_STORE_FAILED: row(
    [74, 'DATA_LOSS', false],
    "The node's disk or store failed, so it stopped acknowledging writes.",
    "Check the node's log and disk, then restart or replace it.",
  ),
  KV_IO_FAILED: row(
    [74, 'INTERNAL', false],
    'A local file, or standard input or output, could not be read or written.',
    'Check the file named in the message and the free space on its disk.',
  ),
  KV_CORRUPT: row(
    [74, 'DATA_LOSS', false],
    'A record fails its checksum, and too few intact replicas are left for the level.',
    "Retry at quorum so that an intact replica heals it; check the named node's disk.",
  ),
  KV_BACKUP_DAMAGED: row(
    [74, 'DATA_LOSS', false],
    "A backup is damaged or unfinished, or a node's part of it is missing.",
    "Gather all nodes' folders in one directory, or use another backup.",
  ),
  KV_UNAVAILABLE: row(
    [75, 'UNAVAILABLE', true],
    'Too few replicas are alive for the level, or a new cluster still waits for nodes; nothing was sent.',
    'Retry, or use a lower level if the data allows it.',
  ),
  KV_OVERLOADED: row(
    [75, 'RESOURCE_EXHAUSTED', true],
    'A queue is full, or a node has too many clients; the request was rejected before it had any effect.',
    'Slow down and retry with backoff, or raise the limit if the message names one.',
  ),
  KV_RATE_LIMITED: row(
    [75, 'RESOURCE_EXHAUSTED', true],
    "The namespace's limit on operations, or on writes to one key, is reached; the request had no effect.",
    'Retry after the time in the message, or raise the limit of the namespace.',
  ),
  KV_CONTENDED: row(
    [75, 'ABORTED', true],
    'Other transactions used the same keys until this one timed out; nothing was written.',
    'Retry, allow more time, or spread the writes over more keys.',
  ),
  KV_CANCELLED: row(
    [75, 'CANCELLED', true],
    'The program cancelled the operation with its `signal`.',
    'Check `outcome`: a write in flight may still apply.',
  ),
  KV_DISK_FULL: row(
    [75, 'RESOURCE_EXHAUSTED', true],
    'A replica has less free disk space than --disk-reserve, or no inodes: it rejects new values, but still serves reads and deletes.',
    'Enlarge the volume of the named node, delete keys, namespaces or backups, free other space on it, or restart it with a smaller --disk-reserve; levels that do not need this replica still work.',
  ),
  KV_READ_TIMEOUT: row(
    [75, 'DEADLINE_EXCEEDED', true],
    'Too few replicas replied to a read in time.',
    'Retry; check the named replicas.',
  ),
  KV_NOT_READY: row(
    [75, 'UNAVAILABLE', true],
    'The node is starting, draining, or has stopped serving.',
    'Use another node, or wait until /readyz returns 200.',
  ),
  KV_NO_VOTER_MAJORITY: row(
    [75, 'UNAVAILABLE', true],
    'A metadata change needs a majority of the voters, and too few are available.',
    'Bring the named voters back; ranges with a quorum still serve meanwhile. If they are permanently lost, choose new voters.',
  ),
  KV_EPOCH_CHANGED: row(
    [75, 'UNAVAILABLE', true],
    'The cluster metadata changed while the request ran.',
    'Retry; the next attempt uses the new metadata.',
  ),
  KV_RESTART_STOPPED: row(
    [75, 'FAILED_PRECONDITION', false],
    'A step of a rolling restart failed or timed out, so no further node was stopped.',
    'Correct the cause, then run the command again to continue; --skip leaves out a node that is lost.',
  ),
  KV_SUPERSEDED: row(
    [75, 'FAILED_PRECONDITION', false],
    "The key already has a newer version, or the write's version is too old.",
    'Write again with a higher version, or let the node choose one.',
  ),
  KV_WRITE_TIMEOUT: row(
    [76, 'DEADLINE_EXCEEDED', true],
    'Too few replicas acknowledged the write in time; it may still apply.',
    'Read the key, or write it again; a retry is safe, but an addition or transaction needs the same id.',
  ),
  KV_ANSWER_LOST: row(
    [76, 'UNKNOWN', false],
    'A command was sent to a node, but the response was lost; it may have taken effect.',
    'Check whether the command took effect before you repeat it.',
  ),
  KV_FORBIDDEN: row(
    [77, 'PERMISSION_DENIED', false],
    'The node does not accept the login, or the user lacks a role for this operation.',
    'Check your login, or ask an admin for access.',
  ),
  KV_TLS_FAILED: row(
    [77, 'FAILED_PRECONDITION', false],
    "The node's certificate was not accepted, or the node does not speak TLS.",
    'Follow the advice in the message; nothing was sent.',
  ),
  KV_CONFIG_INVALID: row(
    [78, 'INVALID_ARGUMENT', false],
    'A setting, context, certificate or key file is invalid.',
    'Correct the setting or file named in the message.',
  ),
  KV_CLUSTER_MISMATCH: row(
    [78, 'FAILED_PRECONDITION', false],
    'A data directory, node or endpoint belongs to a different cluster, or to a diverged history of this one.',
    'Compare the cluster ids in the message, then correct the address or directory; two clusters can share a name. If the cluster has split, keep one side and stop the other.',
  ),
  KV_ALREADY_INITIALIZED: row(
    [78, 'ALREADY_EXISTS', false],
    'The data directory belongs to a different cluster than --init names, or its node has not finished joining.',
    'Correct --cluster-name or --data-dir as the message advises; when they match, --init restarts the node.',
  ),
  KV_IDENTITY_REMOVED: row(
    [78, 'FAILED_PRECONDITION', false],
    'This node was removed from the cluster; its identity cannot be reused.',
    'Start a new node with a new directory and --join. If this one was removed while down, keep its directory: it may hold the only copy of a write.',
  ),
  KV_ROLLED_BACK: row(
    [78, 'FAILED_PRECONDITION', false],
    "This node's disk is older than the state its peers have seen, or the tail of its log is lost.",
    'Start from the newest data directory; if that is lost, start once with --accept-rollback --confirm NAME.',
  ),
  KV_CLONE: row(
    [78, 'FAILED_PRECONDITION', false],
    'This data directory is a copy: another process runs, or has run, with the same node identity.',
    'Keep the original, and give a new node an empty directory; if the original is lost, start once with --accept-rollback --confirm NAME.',
  ),
  KV_FORMAT_UNKNOWN: row(
    [78, 'FAILED_PRECONDITION', false],
    'This version of kv does not support the format of the data or cluster metadata, or the release of a node or router.',
    'Use the version of kv that wrote the data, or a newer one; upgrade an old node or router as the message says.',
  ),
  KV_CLOCK_SKEW: row(
    [78, 'FAILED_PRECONDITION', false],
    "Clock skew exceeds the cluster's limit.",
    'Synchronise the clock (NTP, chrony) of the named node or client.',
  ),
  KV_INTERNAL: row(
    [1, 'INTERNAL', false],
    'This is a bug in kv.',
    'Report the error with its stack trace.',
  ),
} as const satisfies Readonly<Record<string, ErrorRow>>;

export type ErrorCode = keyof typeof ERRORS;

/** Whether the text, such as a code received over the wire, is in `ERRORS`. */
export function isErrorCode(text: string): text is ErrorCode {
  return Object.hasOwn(ERRORS, text);
}

/** Whether the process must stop because its identity is cloned, removed or rolled back. */
export function refusesIdentity(code: ErrorCode): boolean {
  return code === 'KV_CLONE' || code === 'KV_ROLLED_BACK' || code === 'KV_IDENTITY_REMOVED';
}

/** One replica's result in an operation, for display. */
export interface ReplicaReport {
  /** Name of the node. */
  readonly node: string;
  /** `ok`, `up`, `suspect`, `down`, `no answer`, `superseded`, `corrupt`, `overloaded`, `failed` ... */
  readonly state: string;
  /** Free text after the state: `1.2 ms`, `14 s`. */
  readonly detail?: string | undefined;
  /** For a replica that is down: for how long. */
  readonly downMs?: number | undefined;
}

/** A condition that did not hold, and the state of its key at that moment. */
export interface FailedCondition {
  /** Position in the request's conditions, from 0. */
  readonly index: number;
  readonly key: Uint8Array;
  readonly found: boolean;
  /** Undefined if the key has no value, or if the value is larger than 1 KiB. */
  readonly value: Uint8Array | undefined;
  readonly version: Version | undefined;
}

export interface KvErrorOptions extends ErrorFacts {
  readonly outcome?: Outcome | undefined;
  readonly replicas?: readonly ReplicaReport[] | undefined;
  /** Suggested next commands, ready to paste. */
  readonly hints?: readonly string[] | undefined;
  readonly supersededBy?: Version | undefined;
  readonly condition?: FailedCondition | undefined;
  readonly trace?: TraceView | undefined;
  readonly retryAfterMs?: number | undefined;
  readonly limitScope?: LimitScope | undefined;
  /** Advice that replaces the code's, when repeating the request could apply it twice. */
  readonly unsafeRetry?: string | undefined;
  readonly cause?: unknown;
}

/** A message or suggested command may repeat any text of a caller's, so its length has a bound. */
const TEXT_MAX = 8192;

export interface KvError extends OpenFacts {}

/** An expected failure, with its code and the details needed to act on it. */
export class KvError extends Error {
  readonly code: ErrorCode;
  readonly outcome: Outcome;
  readonly replicas: readonly ReplicaReport[];
  readonly hints: readonly string[];
  /**
   * For KV_SUPERSEDED: the key's highest known version, or the lower bound that a new version must
   * exceed.
   */
  declare readonly supersededBy: Version | undefined;
  /** For KV_CONDITION_FAILED: the first condition that did not hold. */
  declare readonly condition: FailedCondition | undefined;
  /** For a traced serial write that a condition, counter or id refused. */
  declare readonly trace: TraceView | undefined;
  /** For KV_RATE_LIMITED, and KV_OVERLOADED from a starved node: how long to wait before a retry. */
  declare readonly retryAfterMs: number | undefined;
  /** For KV_RATE_LIMITED: which of the namespace's limits was reached. */
  declare readonly limitScope: LimitScope | undefined;
  /** If set, `row.retryable` is false whatever the code, and this says what to do instead. */
  declare readonly unsafeRetry: string | undefined;
  /** See `ErrorFacts`. An error that wraps one of the same code keeps its reason and subject. @internal */
  declare readonly reason: ErrorReason | undefined;
  /** @internal */
  declare readonly subject: string | undefined;
  /** @internal */
  declare readonly brief: string | undefined;
  /** @internal */
  declare readonly highestBoot: number | undefined;
  /** @internal */
  declare readonly isFinal: boolean | undefined;

  constructor(code: ErrorCode, message: string, options: KvErrorOptions = {}) {
    const { cause } = options;
    super(boundedText(message, TEXT_MAX), cause === undefined ? undefined : { cause });
    this.name = 'KvError';
    this.code = code;
    this.outcome = options.outcome ?? 'not_applied';
    this.replicas = options.replicas ?? [];
    this.hints = options.hints?.filter((hint) => hint.length <= TEXT_MAX) ?? [];
    // Absent fields stay unset, so that they are not printed.
    if (options.supersededBy !== undefined) this.supersededBy = options.supersededBy;
    if (options.condition !== undefined) this.condition = options.condition;
    if (options.trace !== undefined) this.trace = options.trace;
    if (options.retryAfterMs !== undefined) this.retryAfterMs = options.retryAfterMs;
    if (options.limitScope !== undefined) this.limitScope = options.limitScope;
    if (options.unsafeRetry !== undefined) this.unsafeRetry = options.unsafeRetry;
    const wrapped =
      this.cause instanceof KvError && this.cause.code === code ? this.cause : options;
    const { reason, subject } = options.reason === undefined ? wrapped : options;
    const { brief, highestBoot, isFinal } = options;
    // A subclass may have its own accessor or method of such a name.
    const isFree = (name: keyof ErrorFacts): boolean => !(name in this);
    if (reason !== undefined && isFree('reason')) this.reason = reason;
    if (subject !== undefined && isFree('subject')) this.subject = subject;
    if (typeof brief === 'string' && isFree('brief')) this.brief = boundedText(brief, TEXT_MAX);
    if (highestBoot !== undefined && isFree('highestBoot')) this.highestBoot = highestBoot;
    if (isFinal !== undefined && isFree('isFinal')) this.isFinal = isFinal;
    if (this.replicas.length > 0) abridge(this, 'replicas');
    if (this.condition !== undefined) {
      const { key, value } = this.condition;
      abridge(this, 'condition', {
        isLogged: value === undefined && key.length <= LOGGED_KEY_BYTES,
      });
    }
    if (this.trace !== undefined) abridge(this, 'trace');
    if (this.cause instanceof KvError || Array.isArray(this.cause)) abridge(this, 'cause');
  }

  get row(): ErrorRow {
    const { code, unsafeRetry: next } = this;
    return next === undefined ? ERRORS[code] : { ...ERRORS[code], retryable: false, next };
  }
}

// One program can hold both packages, `kv` and `kv-client`.
shareClass(KvError, 'kv.KvError');

/** Builds the error for a request, flag or argument that the caller must correct. */
export function badUsage(message: string, options?: KvErrorOptions): KvError {
  return new KvError('KV_USAGE', message, options);
}

/** Adds a clause to an error's message and brief. The result keeps the replicas and hints. */
export function withClause(
  error: KvError,
  clause: string,
  { code = error.code, ...options }: KvErrorOptions & { readonly code?: ErrorCode } = {},
): KvError {
  const { message, replicas, hints } = error;
  const brief = error.brief && `${error.brief}; ${clause}`;
  return new KvError(code, `${message}; ${clause}`, { replicas, hints, brief, ...options });
}

/** Returns a KvError unchanged. Any other thrown value is a bug and becomes KV_INTERNAL. */
export function asKvError(error: unknown): KvError {
  if (error instanceof KvError) return error;
  return new KvError('KV_INTERNAL', errorMessage(error), { cause: error });
}

/** Returns a caught KvError. Any other error is a bug and is rethrown. */
export function expected(error: unknown): KvError {
  if (error instanceof KvError) return error;
  throw error;
}
