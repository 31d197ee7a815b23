import type {
  HistoryOperation,
  HistoryResult,
  HistoryVersion,
} from '../../../src/sim/workload/history.js';

/**
 * Start and end positions, which also serve as milliseconds. An operation without an end is still
 * running.
 */
export type Span = readonly [from: number, to?: number];

/** Overrides for an operation's defaults. */
export interface Details {
  /** The version in the response. A write without one has failed. */
  readonly version?: number;
  /** The outcome of a failed write. Defaults to `unknown`. */
  readonly failed?: 'unknown' | 'not_applied';
  /** A write's first version, if it differs from the version in the response. */
  readonly stamped?: number;
  /** A write's last version, if it is neither the first nor the one in the response. */
  readonly lastStamped?: number;
  readonly client?: string;
  readonly key?: string;
  readonly level?: string;
  readonly ttlMs?: number;
  readonly lowestWallMs?: number;
  readonly highestWallMs?: number;
  /** Tombstones up to this time may have been purged. Defaults to none. */
  readonly forgottenMs?: number;
  readonly expiresAtMs?: number;
}

type Operation = Omit<HistoryOperation, 'id'>;

/** Builds a history, numbering the operations in start order. */
export function historyOf(...operations: readonly Operation[]): readonly HistoryOperation[] {
  return [...operations]
    .sort((a, b) => a.startAt - b.startAt)
    .map((operation, id) => ({ ...operation, id }));
}

/** A version with this time and all other fields zero. */
export function versionAt(ms: number): HistoryVersion {
  return { ms, logical: 0, writerHi: 0, writerLo: 0 };
}

export function put(span: Span, value: string, details: Details): Operation {
  return { ...write('put', span, details), value };
}

export function del(span: Span, details: Details): Operation {
  return write('delete', span, details);
}

/** A read that found a value, or nothing. */
export function get(span: Span, value: string | undefined, details: Details): Operation {
  const found = value !== undefined;
  return operationOf('get', span, { ...details, result: responseOf({ found, value }, details) });
}

/** An existence check with the given result. */
export function exists(span: Span, found: boolean, details: Details): Operation {
  const result = responseOf({ found, value: undefined }, details);
  return operationOf('exists', span, { ...details, result });
}

function write(kind: 'put' | 'delete', span: Span, details: Details): Operation {
  const { version, failed = 'unknown', stamped = version ?? span[0], lastStamped } = details;
  const result: HistoryResult =
    version === undefined
      ? { kind: 'failed', outcome: failed, code: 'KV_WRITE_TIMEOUT' }
      : { kind: 'written', version: versionAt(version) };
  const operation = operationOf(kind, span, { ...details, result });
  const last = versionAt(lastStamped ?? version ?? stamped);
  return { ...operation, stamped: versionAt(stamped), lastStamped: last };
}

function responseOf(
  response: { readonly found: boolean; readonly value: string | undefined },
  { version, expiresAtMs }: Details,
): HistoryResult {
  const at = version === undefined ? undefined : versionAt(version);
  return { kind: 'read', ...response, version: at, expiresAtMs };
}

function operationOf(
  kind: HistoryOperation['kind'],
  [from, to]: Span,
  { result, ...details }: Details & { readonly result: HistoryResult },
): Operation {
  const { client = 'c1', key = 'k', level = 'quorum', ttlMs } = details;
  const { lowestWallMs = from, highestWallMs = to ?? from, forgottenMs = -Infinity } = details;
  const clocks = { highestWallMs, forgottenMs };
  const end = to === undefined ? undefined : { at: to, ms: to, ...clocks, result };
  const common = { client, kind, key, level, ttlMs, lowestWallMs, end };
  const unknown = { value: undefined, stamped: undefined, lastStamped: undefined };
  return { ...common, ...unknown, startAt: from, startMs: from };
}
