import { formatVersion, type Version } from '../../../src/core/version/version.js';
import { checkHistory } from '../../../src/sim/check/check-history.js';
import {
  checkPartition,
  type SerialCall,
  type SerialOutcome,
} from '../../../src/sim/serial/check-serial.js';
import { checkSiblings, type SiblingOperation } from '../../../src/sim/siblings/check-siblings.js';
import type {
  HistoryOperation,
  HistoryResult,
  Violation,
} from '../../../src/sim/workload/history.js';

export type Mode = 'lww' | 'serial' | 'siblings';
export type Path = 'library' | 'router' | 'redis';

/** A value that a call read or wrote. Deletes and tombstones have no text, and Redis has no versions. */
export interface Seen {
  readonly text: string | undefined;
  readonly version?: Version | undefined;
  readonly overwrittenBy?: Version | undefined;
}

/** One call. While it is pending, it ends at infinity with an unknown outcome. */
export interface Call {
  readonly path: Path;
  readonly kind: 'get' | 'put' | 'delete' | 'add' | 'transfer';
  /** A put's value, which is unique for its key. */
  readonly value: string | undefined;
  /** The read whose context a write of siblings carries. */
  readonly basis: Call | undefined;
  readonly startMs: number;
  endMs: number;
  outcome: 'ok' | 'not_applied' | 'unknown';
  seen: readonly Seen[];
}

export interface Key {
  readonly name: string;
  readonly mode: Mode;
  /** In start order. */
  readonly calls: Call[];
  /** The latest read of siblings. */
  lastRead?: { readonly call: Call; readonly context: Uint8Array };
}

/** Checks one key with the simulator's checker for its mode. A search can run out of steps. */
export function checkKey(key: Key): readonly Violation[] | 'undecided' {
  if (key.mode === 'siblings') return checkSiblings(siblingOperations(key), Infinity, () => true);
  if (key.mode === 'serial') {
    const verdict = checkPartition(key.name, key.calls.map(serialCall));
    return typeof verdict === 'object' ? [verdict] : (verdict ?? []);
  }
  const { violations, linearized } = checkHistory(lwwOperations(key));
  return violations.length === 0 && linearized.undecided > 0 ? 'undecided' : violations;
}

function plainKindOf({ kind }: Call): 'get' | 'put' | 'delete' {
  return kind === 'add' || kind === 'transfer' ? 'put' : kind;
}

function lwwOperations({ name, calls }: Key): HistoryOperation[] {
  return calls.map((call, id) => ({
    id,
    client: call.path,
    kind: plainKindOf(call),
    key: name,
    level: 'quorum',
    value: call.value,
    ttlMs: undefined,
    stamped: undefined,
    lastStamped: undefined,
    startAt: call.startMs,
    startMs: call.startMs,
    lowestWallMs: 0,
    end: {
      at: call.endMs,
      ms: call.endMs,
      highestWallMs: 0,
      forgottenMs: 0,
      result: lwwResult(call),
    },
  }));
}

function lwwResult({ kind, outcome, seen }: Call): HistoryResult {
  if (outcome !== 'ok') return { kind: 'failed', outcome, code: '' };
  const { text, version, overwrittenBy } = seen[0]!;
  if (kind !== 'get' && version !== undefined) return { kind: 'written', version, overwrittenBy };
  return { kind: 'read', found: text !== undefined, value: text, version, expiresAtMs: undefined };
}

/** Each key is a partition of its own, so it needs one cell of the checker's model. Its payer has another. */
function serialCall(call: Call): SerialCall {
  const { path, kind, value = '', startMs, endMs } = call;
  const common = { client: path, startMs, endMs, outcome: serialOutcome(call) };
  if (kind === 'get') return { get: 'a', ...common };
  if (kind === 'transfer')
    return {
      changes: [
        { cell: 'a', add: 1 },
        { cell: 'b', add: -1 },
      ],
      ...common,
    };
  return {
    changes: [kind === 'add' ? { cell: 'a', add: 1 } : { cell: 'a', set: value }],
    ...common,
  };
}

function serialOutcome({ kind, outcome, seen }: Call): SerialOutcome {
  if (outcome !== 'ok') return { kind: outcome, code: '' };
  const value = seen[0]?.text ?? '';
  if (kind === 'get') return { kind: 'saw', cell: 'a', value, version: '' };
  const sums = kind === 'add' || kind === 'transfer' ? seen.map(({ text }) => Number(text)) : [];
  return { kind: 'applied', sums, version: '' };
}

function siblingOperations({ name, calls }: Key): SiblingOperation[] {
  const operations = new Map<Call | undefined, SiblingOperation>();
  for (const call of calls)
    operations.set(call, {
      client: call.path,
      kind: plainKindOf(call),
      key: name,
      level: 'quorum',
      isFinal: false,
      name: call.value,
      ttlMs: undefined,
      basis: operations.get(call.basis),
      startMs: call.startMs,
      endMs: call.endMs,
      lowestWallMs: 0,
      highestWallMs: 0,
      outcome: call.outcome,
      values: call.seen.flatMap(({ text, version }) =>
        text === undefined || version === undefined
          ? []
          : { name: text, dot: formatVersion(version), expiresAtMs: undefined },
      ),
    });
  return [...operations.values()];
}
