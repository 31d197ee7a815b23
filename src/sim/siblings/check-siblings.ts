import { RECEIPTS_KEPT } from '../../core/siblings/sibling-set.js';
import type { Scope } from '../check/scopes.js';
import type { RuleName, Violation } from '../workload/history.js';

/** A value as a client saw it. Each put writes a unique name. */
export interface SeenValue {
  readonly name: string;
  readonly dot: string;
  readonly expiresAtMs: number | undefined;
}

/** One operation on a key of a `siblings` namespace. */
export interface SiblingOperation {
  readonly client: string;
  readonly kind: 'get' | 'put' | 'delete';
  readonly key: string;
  readonly level: string;
  /** A read of all replicas of a healed cluster that lost no disk. It sees weak writes too. */
  readonly isFinal: boolean;
  /** A put's value. */
  readonly name: string | undefined;
  readonly ttlMs: number | undefined;
  /** The operation whose context a write carries. */
  readonly basis: SiblingOperation | undefined;
  /** Virtual times. A pending operation ends at infinity, with outcome `unknown`. */
  readonly startMs: number;
  endMs: number;
  /** Bounds on the times that nodes used during the operation. */
  lowestWallMs: number;
  readonly setBackMs?: number;
  highestWallMs: number;
  outcome: 'ok' | 'not_applied' | 'unknown';
  /** What a read returned, or what an acknowledged put wrote. */
  values: readonly SeenValue[];
}

type Problem = readonly [rule: RuleName, read: SiblingOperation, text: string];

/**
 * Checks the history of one key, in start order. It uses only what clients saw, and never looks
 * into a context.
 *
 * - A value is missing only if it has expired, or if a write that had seen it may have applied.
 * - A value that is gone stays gone.
 * - A read returns no value twice, none that has expired, and none that was refused.
 */
export function checkSiblings(
  history: readonly SiblingOperation[],
  graceMs: number,
  isStrong: Scope,
): Violation[] {
  const reads = history.filter(({ kind, outcome }) => kind === 'get' && outcome === 'ok');
  const puts = history.filter(({ kind, outcome }) => kind === 'put' && outcome !== 'not_applied');
  const problems = [
    ...reads.flatMap((read) => wrongValues(read, puts)),
    ...puts.flatMap((put) => checkValue(put, { history, reads, puts, graceMs, isStrong })),
  ];
  return problems.map(([rule, { client, key, endMs }, text]) => ({
    rule,
    message: `${client} reads ${key} ${text}`,
    key,
    operations: [],
    atMs: endMs,
  }));
}

function wrongValues(read: SiblingOperation, puts: readonly SiblingOperation[]): Problem[] {
  return read.values.flatMap((value): Problem[] => {
    const { name, expiresAtMs = Infinity } = value;
    if (!puts.some((put) => put.name === name && put.startMs <= read.endMs))
      return [['value-never-written', read, `with ${name}, which was refused or never written`]];
    if (seenIn(read, name) !== value) return [['value-never-written', read, `with ${name} twice`]];
    if (expiresAtMs > read.lowestWallMs) return [];
    return [['expired-value-returned', read, `with ${name}, which has expired on every clock`]];
  });
}

interface KeyHistory {
  readonly history: readonly SiblingOperation[];
  readonly reads: readonly SiblingOperation[];
  readonly puts: readonly SiblingOperation[];
  readonly graceMs: number;
  readonly isStrong: Scope;
}

/** Follows one value through the strong reads, and returns the first problem. */
function checkValue(put: SiblingOperation, key: KeyHistory): Problem[] {
  const { name = '', ttlMs = Infinity } = put;
  const { isStrong } = key;
  const replacers = key.history.filter(
    ({ basis, outcome }) => outcome !== 'not_applied' && seenIn(basis, name) !== undefined,
  );
  const witnesses = key.history.filter((one) => seenIn(one, name) !== undefined);
  const storedMs = Math.min(...witnesses.filter(isStrong).map(({ endMs }) => endMs));
  const removals = replacers.filter((one) => one.outcome === 'ok' && isStrong(one));
  for (const read of key.reads.filter(isStrong)) {
    const seen = seenIn(read, name);
    if (seen !== undefined) {
      const isRemembered = remembers(put, read, key);
      // A retry on another owner has a dot of its own, which only the receipt of the first exposes.
      const removal = removals.find(
        ({ endMs, basis }) =>
          endMs < read.startMs &&
          (seenIn(basis, name)?.dot === seen.dot ||
            (isRemembered && (basis === undefined || isStrong(basis)))),
      );
      if (removal === undefined) continue;
      const since = `the ${removal.kind} of ${removal.client} at ${Math.round(removal.endMs)} ms`;
      return [['read-went-back', read, `with ${name}, which has been gone since ${since}`]];
    }
    if (storedMs >= read.startMs && !(read.isFinal && witnesses.length > 0)) continue;
    const mayHaveExpired = put.lowestWallMs + (put.setBackMs ?? 0) + ttlMs <= read.highestWallMs;
    if (!mayHaveExpired && !replacers.some(({ startMs }) => startMs <= read.endMs))
      return [
        ttlMs === Infinity
          ? ['acknowledged-write-lost', read, `without ${name}, but no write had seen that value`]
          : ['expired-early', read, `without ${name}, which no write had seen and had not expired`],
      ];
    removals.push(read);
  }
  return [];
}

/** Whether the set must still have the put's receipt. Retries use up receipts too. */
function remembers(
  put: SiblingOperation,
  read: SiblingOperation,
  { puts, graceMs }: KeyHistory,
): boolean {
  const others = puts.filter(({ startMs, endMs }) => endMs >= put.startMs && startMs <= read.endMs);
  return others.length <= RECEIPTS_KEPT / 3 && read.endMs - put.startMs < graceMs;
}

function seenIn(operation: SiblingOperation | undefined, name: string): SeenValue | undefined {
  return operation?.values.find((value) => value.name === name);
}
