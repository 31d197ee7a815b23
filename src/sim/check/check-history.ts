import type { HistoryOperation, Violation } from '../workload/history.js';
import { behindOwnHistory, withEarlierStarts } from './cached-reads.js';
import { byKey, type KeyHistory } from './key-history.js';
import { checkLinearizable } from './linearizability/linearizable.js';
import { lostWrites } from './lost-writes.js';
import { earlyExpiries, expiredValues, neverWritten } from './read-values.js';
import { distinct, scopesOf } from './scopes.js';
import { versionsBack } from './versions-back.js';

/** Maximum violations reported per rule and key. The first few are enough to show the problem. */
const MAX_REPORTED = 3;

export interface HistoryCheck {
  /** In order of detection. */
  readonly violations: readonly Violation[];
  /**
   * Linearizability coverage: keys checked, their operations, and keys whose search hit the step
   * limit.
   */
  readonly linearized: {
    readonly keys: number;
    readonly operations: number;
    readonly undecided: number;
  };
}

/** Per-key rules. Each yields its violations in order of operation start. */
const RULES: readonly ((key: KeyHistory) => Generator<Violation>)[] = [
  neverWritten,
  expiredValues,
  earlyExpiries,
  lostWrites,
  versionsBack,
  behindOwnHistory,
];

/** Checks a history against all read and write rules, in near-linear time. */
export function checkHistory(history: readonly HistoryOperation[], dcs = 1): HistoryCheck {
  const violations: Violation[] = [];
  const linearized = { keys: 0, operations: 0, undecided: 0 };
  const operations = withEarlierStarts(history);
  for (const key of scopesOf(dcs).flatMap((scope) => byKey(operations, scope))) {
    for (const rule of RULES) violations.push(...first(MAX_REPORTED, rule(key)));
    const check = checkLinearizable(key);
    if (check.kind === 'not-eligible') continue;
    linearized.keys += 1;
    linearized.operations += check.operations;
    if (!check.decided) linearized.undecided += 1;
    if (check.violation !== undefined) violations.push(check.violation);
  }
  return { violations: distinct(violations).sort((a, b) => a.atMs - b.atMs), linearized };
}

function first<T>(count: number, items: Generator<T>): readonly T[] {
  const taken: T[] = [];
  for (const item of items) {
    taken.push(item);
    if (taken.length === count) break;
  }
  return taken;
}
