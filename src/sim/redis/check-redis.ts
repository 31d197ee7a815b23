import { linearize } from '../check/linearizability/linearize.js';
import type { Model } from '../check/linearizability/model.js';
import type { Violation } from '../workload/history.js';

/** The keys of a group: a counter, a lock whose values are all different, and a hash of one field. */
export const CELLS = ['count', 'lock', 'hash'] as const;

/** A command whose keys are named by their cells. */
export type Words = readonly [name: string, cell: (typeof CELLS)[number], ...rest: string[]];

/** A command, or the commands between MULTI and EXEC. */
export interface RedisIntent {
  readonly commands: readonly Words[];
  readonly isTransaction?: boolean | undefined;
  /** Names a WATCH of the lock: on the WATCH itself, and on the transaction that it guards. */
  readonly watch?: string | undefined;
  /** The lock that it sets may expire during the run. */
  readonly expires?: boolean | undefined;
}

export type RedisOutcome =
  /** The replies, separated by spaces. A null is `nil`. */
  | { readonly kind: 'replied'; readonly text: string }
  | { readonly kind: 'not_applied' | 'unknown'; readonly text: string };

/** One operation on a group, in virtual time. */
export interface RedisCall extends RedisIntent {
  readonly client: string;
  /** Equal for calls that were sent together, and must take effect in their order. */
  readonly pipeline: number;
  readonly startMs: number;
  endMs: number;
  outcome: RedisOutcome;
}

interface Step extends RedisIntent {
  readonly replies?: string;
  /** Its place among the answered calls of a pipeline that has several. */
  readonly order?: { readonly pipeline: number; readonly at: number; readonly of: number };
}

/** An empty value is a missing key. */
type Values = Record<Words[1], string>;

interface State {
  readonly values: Values;
  /** The watches since the lock last changed. */
  watches: readonly string[];
  /** `PIPELINE.AT` for the next call of each pipeline that has begun. */
  next: readonly string[];
}

const STEPS_MAX = 200_000;

/** The sequential specification. It shares no code with the listener, so that it can check it. */
const GROUP: Model<string, Step> = {
  initial: '||||',
  isRead: ({ commands, order }) => order === undefined && commands.every(isRead),
  step: (text, { commands, watch, isTransaction, replies, order }) => {
    const state = parse(text);
    if (order !== undefined) {
      const own = `${order.pipeline}.${order.at}`;
      if (order.at > 0 && !state.next.includes(own)) return undefined;
      const after = order.at + 1 < order.of ? [`${order.pipeline}.${order.at + 1}`] : [];
      state.next = [...state.next.filter((one) => one !== own), ...after].sort();
    }
    if (watch !== undefined && isTransaction !== true)
      state.watches = [...state.watches, watch].sort();
    else if (watch !== undefined && !state.watches.includes(watch)) return undefined;
    const { values } = state;
    const actual = commands.map((words) => {
      const before = values.lock;
      const reply = run(values, words);
      if (values.lock !== before) state.watches = [];
      return reply;
    });
    if (replies !== undefined && replies !== actual.join(' ')) return undefined;
    return [values.count, values.lock, values.hash, state.watches.join(), state.next.join()].join(
      '|',
    );
  },
};

function parse(text: string): State {
  const [count = '', lock = '', hash = '', watches = '', next = ''] = text.split('|');
  const listOf = (list: string): string[] => (list === '' ? [] : list.split(','));
  return { values: { count, lock, hash }, watches: listOf(watches), next: listOf(next) };
}

function isRead([name]: Words): boolean {
  return ['GET', 'HGET', 'MGET', 'EXPIRE'].includes(name);
}

/** Runs a command, and returns its reply. */
function run(values: Values, [name, cell, ...rest]: Words): string {
  const old = values[cell];
  const shown = (value: string): string => (value === '' ? 'nil' : value);
  const write = (value: string, reply: string): string => {
    values[cell] = value;
    return reply;
  };
  const [first = '', second = ''] = rest;
  if (name === 'GET' || name === 'HGET') return shown(old);
  if (name === 'MGET') return `${shown(old)} ${shown(values.lock)}`;
  if (name === 'EXPIRE') return old === '' ? '0' : '1';
  if (name === 'SET') return second === 'NX' && old !== '' ? 'nil' : write(first, 'OK');
  if (name === 'MSET') values.lock = rest[2] ?? '';
  if (name === 'MSET') return write(first, 'OK');
  if (name === 'GETSET') return write(first, shown(old));
  if (name === 'DEL') return write('', old === '' ? '0' : '1');
  if (name === 'DELIFEQ') return old === first ? write('', '1') : '0';
  if (name === 'WATCH') return 'OK';
  const sum = `${Number(old) + Number(name === 'HINCRBY' ? second : first)}`;
  return write(sum, sum);
}

/**
 * Checks that a group's calls, in start order, are linearizable, and that each pipeline kept its
 * order. A call with an unknown outcome takes effect once or never. Returns `undecided` if the search
 * hits its step limit.
 */
export function checkGroup(
  key: string,
  history: readonly RedisCall[],
): Violation | 'undecided' | undefined {
  const known = history.filter(({ outcome }) => outcome.kind === 'replied');
  const calls = known.map((call) => {
    const { pipeline, outcome, startMs, endMs } = call;
    const together = known.filter((other) => other.pipeline === pipeline);
    const order = { pipeline, at: together.indexOf(call), of: together.length };
    const operation: Step = { ...call, replies: outcome.text, ...(order.of > 1 ? { order } : {}) };
    return { operation, startAt: startMs, endAt: endMs };
  });
  const effects = history.flatMap((call) =>
    possibleSteps(call).map((operation) => ({
      operation,
      startsAt: [call.startMs],
      endAt: Infinity,
    })),
  );
  const verdict = linearize(GROUP, { calls, effects }, STEPS_MAX);
  if (verdict.kind !== 'not-linearizable')
    return verdict.kind === 'undecided' ? 'undecided' : undefined;
  const stuck = known[verdict.stuck]!;
  const before = verdict.before.map((call) => describeCall(known[call]!)).join('; ');
  return {
    rule: 'not-linearizable',
    message: `${describeCall(stuck)}: no order of the commands on ${key} explains that after [${before}]`,
    key,
    operations: [],
    atMs: stuck.endMs,
  };
}

/** A call may cause an unknown write, and the expiry of the lock that it took. */
function possibleSteps(call: RedisCall): readonly Step[] {
  const { commands, outcome, expires } = call;
  const isWatch = commands[0]?.[0] === 'WATCH';
  const steps: Step[] =
    outcome.kind === 'unknown' && !isWatch && !commands.every(isRead) ? [call] : [];
  if (expires === true && outcome.kind !== 'not_applied' && outcome.text !== 'nil')
    steps.push({ commands: [['DELIFEQ', 'lock', commands[0]?.[2] ?? '']] });
  return steps;
}

/** Describes a call for a timeline: `c1 INCRBY count 5 (10-12 ms) -> 5`. */
export function describeCall(call: RedisCall): string {
  const { client, commands, isTransaction, startMs, endMs, outcome } = call;
  const text = commands.map((words) => words.join(' ')).join(', ');
  const result = outcome.kind === 'replied' ? outcome.text : `${outcome.kind} ${outcome.text}`;
  const times = `(${Math.floor(startMs)}-${Math.ceil(endMs)} ms)`;
  return `${client} ${isTransaction === true ? `MULTI ${text} EXEC` : text} ${times} -> ${result}`;
}
