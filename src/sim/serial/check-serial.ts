import { linearize } from '../check/linearizability/linearize.js';
import type { Model } from '../check/linearizability/model.js';
import type { Violation } from '../workload/history.js';

/** The keys of a partition or group: a register whose values are all different, and two counters. */
export const CELLS = ['note', 'a', 'b'] as const;
export type Cell = (typeof CELLS)[number];

export type Test = { readonly cell: Cell } &
  /** An empty value means absent. With `version`, the client tests that instead of the value. */
  ({ readonly is: string; readonly version?: string | undefined } | { readonly atLeast: number });

export type Change = { readonly cell: Cell } &
  /** An empty value deletes the key. */
  ({ readonly set: string; readonly ttlMs?: number | undefined } | { readonly add: number });

/** A read of one cell, a scan of all, or a transaction. */
export interface SerialIntent {
  readonly get?: Cell | undefined;
  readonly isScan?: boolean | undefined;
  readonly reverse?: boolean | undefined;
  readonly tests?: readonly Test[] | undefined;
  readonly changes?: readonly Change[] | undefined;
}

export type SerialOutcome =
  /** A read, or a failed condition, which shows its key. */
  | { readonly kind: 'saw'; readonly cell: Cell; readonly value: string; readonly version: string }
  /** Cells at one instant. A scan skips the register, because it stores no expiry. */
  | ({ readonly kind: 'scanned'; readonly version: '' } & Readonly<Partial<Record<Cell, string>>>)
  | { readonly kind: 'applied'; readonly sums: readonly number[]; readonly version: string }
  | { readonly kind: 'not_applied' | 'unknown'; readonly code: string };

/** One operation on a partition, in virtual time. */
export interface SerialCall extends SerialIntent {
  readonly client: string;
  readonly startMs: number;
  endMs: number;
  /** The lowest node clock since the start, and the highest until the end. They bound expiry. */
  readonly lowestWallMs?: number;
  readonly setBackMs?: number;
  highestWallMs?: number;
  outcome: SerialOutcome;
}

type Step = SerialIntent & {
  readonly outcome?: SerialOutcome;
  /** Set for an expiry: the value's TTL. */
  readonly afterMs?: number;
};

const STEPS_MAX = 300_000;
/** Less than the time between any two events. */
const TICK_MS = 1e-6;

/** The sequential specification. It shares no code with the node, so that it can check it. */
const PARTITION: Model<string, Step> = {
  initial: ',,',
  isRead: ({ outcome, changes = [] }) => outcome?.kind === 'saw' || changes.length === 0,
  step: (state, { get, tests = [], changes = [], outcome }) => {
    const values = state.split(',');
    const valueOf = (cell: Cell): string => values[CELLS.indexOf(cell)]!;
    if (outcome?.kind === 'scanned')
      return CELLS.every((cell) => valueOf(cell) === (outcome[cell] ?? valueOf(cell)))
        ? state
        : undefined;
    const failed = tests.find((test) => !holds(test, valueOf(test.cell)));
    if (outcome?.kind === 'saw')
      return (get ?? failed?.cell) === outcome.cell && valueOf(outcome.cell) === outcome.value
        ? state
        : undefined;
    if (failed !== undefined) return undefined;
    const sums: string[] = [];
    for (const change of changes) {
      const value = 'set' in change ? change.set : `${Number(valueOf(change.cell)) + change.add}`;
      if ('add' in change) sums.push(value);
      values[CELLS.indexOf(change.cell)] = value;
    }
    return outcome?.kind === 'applied' && outcome.sums.join() !== sums.join()
      ? undefined
      : values.join();
  },
};

function holds(test: Test, value: string): boolean {
  return 'is' in test ? value === test.is : value !== '' && Number(value) >= test.atLeast;
}

/**
 * Checks that a partition's calls, in start order, are linearizable, and that a value never changes
 * its version. A write with an unknown outcome takes effect once or never. Returns `undecided` if
 * the search hits its step limit. For keys of several partitions, this is strict serializability.
 */
export function checkPartition(
  key: string,
  history: readonly SerialCall[],
): Violation | 'undecided' | undefined {
  const violation = (call: SerialCall, why: string): Violation => ({
    rule: 'not-linearizable',
    message: `${describeCall(call)}: ${why}`,
    key,
    operations: [],
    atMs: call.endMs,
  });
  const restamped = findRestamped(history);
  if (restamped !== undefined)
    return violation(restamped, `this value of ${key} had another version before`);
  const known = history.filter(({ outcome }) => 'version' in outcome);
  const calls = known.map((operation) => ({
    operation,
    startAt: operation.startMs,
    endAt: operation.endMs,
  }));
  const search = (
    startOf: (call: SerialCall, step: Step) => number,
  ): ReturnType<typeof linearize> => {
    const effects = history.flatMap((call) =>
      possibleSteps(call).map((operation) => ({
        operation,
        startsAt: [startOf(call, operation)],
        endAt: Infinity,
      })),
    );
    return linearize<string, Step>(PARTITION, { calls, effects }, STEPS_MAX);
  };
  const verdict = search((call, { afterMs }) =>
    afterMs === undefined ? call.startMs : earliestExpiryMs(history, call, afterMs),
  );
  if (verdict.kind !== 'not-linearizable')
    return verdict.kind === 'undecided' ? 'undecided' : undefined;
  if (search(({ startMs }) => startMs).kind === 'linearizable')
    return {
      ...violation(known[verdict.stuck]!, `a value of ${key} had not expired yet`),
      rule: 'expired-early',
    };
  const before = verdict.before.map((call) => describeCall(known[call]!)).join('; ');
  return violation(
    known[verdict.stuck]!,
    `no order of the operations on ${key} explains that after [${before}]`,
  );
}

/** A call may cause an unknown write, and the expiry of what it wrote. */
function possibleSteps({ tests, changes = [], outcome }: SerialCall): readonly Step[] {
  const steps: Step[] =
    outcome.kind === 'unknown' && changes.length > 0 ? [{ tests, changes }] : [];
  for (const change of changes)
    if ('set' in change && change.ttlMs !== undefined)
      steps.push({
        tests: [{ cell: change.cell, is: change.set }],
        changes: [{ cell: change.cell, set: '' }],
        afterMs: change.ttlMs,
      });
  return steps;
}

/** The last virtual time at which no node's clock is known to have reached the end of a TTL. */
function earliestExpiryMs(history: readonly SerialCall[], put: SerialCall, ttlMs: number): number {
  const expiresAtMs = (put.lowestWallMs ?? -Infinity) + (put.setBackMs ?? 0) + ttlMs;
  const before = history.filter(({ highestWallMs = Infinity }) => highestWallMs < expiresAtMs);
  return Math.max(put.startMs, ...before.map(({ endMs }) => endMs + TICK_MS));
}

function findRestamped(history: readonly SerialCall[]): SerialCall | undefined {
  const versions = new Map<string, string>();
  return history.find((call) => {
    const note = noteOf(call);
    if (note === undefined) return false;
    const before = versions.get(note.is) ?? note.version;
    versions.set(note.is, note.version);
    return before !== note.version;
  });
}

/** The value and version of the register that a call wrote or saw, if any. */
export function noteOf({
  outcome,
  changes = [],
}: SerialCall): { readonly is: string; readonly version: string } | undefined {
  if (!('version' in outcome)) return undefined;
  const change =
    outcome.kind === 'saw'
      ? { cell: outcome.cell, set: outcome.value }
      : changes.find(({ cell }) => cell === 'note');
  return change?.cell === 'note' && 'set' in change && change.set !== ''
    ? { is: change.set, version: outcome.version }
    : undefined;
}

/** Describes a call for a timeline: `c1 if a>=5 a+=-5 b+=5 (10-12 ms) -> applied 0 5`. */
export function describeCall({
  client,
  get,
  isScan = false,
  reverse = false,
  tests = [],
  changes = [],
  startMs,
  endMs,
  outcome,
}: SerialCall): string {
  const parts = [
    ...(get === undefined ? [] : [`get ${get}`]),
    ...(isScan ? [reverse ? 'reverse scan' : 'scan'] : []),
    ...tests.map(
      (test) => `if ${test.cell}${'is' in test ? `="${test.is}"` : `>=${test.atLeast}`}`,
    ),
    ...changes.map(
      (change) => `${change.cell}${'set' in change ? `:="${change.set}"` : `+=${change.add}`}`,
    ),
  ];
  return [
    client,
    ...parts,
    `(${Math.floor(startMs)}-${Math.ceil(endMs)} ms) ->`,
    outcome.kind,
    ...detailsOf(outcome),
  ].join(' ');
}

function detailsOf(outcome: SerialOutcome): readonly (string | number)[] {
  if (outcome.kind === 'saw') return [`${outcome.cell}="${outcome.value}"`];
  if (outcome.kind === 'scanned')
    return CELLS.filter((cell) => cell in outcome).map(
      (cell) => `${cell}="${outcome[cell] ?? ''}"`,
    );
  return outcome.kind === 'applied' ? outcome.sums : [outcome.code];
}
