import { ERRORS, isErrorCode, type ReplicaReport } from '../errors.js';

/** The attempts of client operations that ended with one error on one node. */
export interface ErrorCount {
  readonly code: string;
  readonly count: number;
  readonly perSecond: number;
  /** The time since the latest of them. */
  readonly ageMs: number;
  /** The replicas that failed the latest of them. */
  readonly replicas: readonly string[];
}

/** The attempts that several nodes failed, or rejected. A call that retries makes several. */
export interface FailureView {
  readonly count: number;
  readonly perSecond: number;
  /** Their part of all attempts, from 0 to 1. */
  readonly share: number;
  /** The time since the latest of them. */
  readonly ageMs: number;
  /** The commonest error, and how many ended with it. */
  readonly code: string;
  readonly codeCount: number;
  /** The nodes that answered with that error, and the replicas that they blamed. Commonest first. */
  readonly nodes: readonly string[];
  readonly replicas: readonly string[];
}

export interface Failures {
  /** Absent if no attempt failed. */
  readonly failures?: FailureView | undefined;
  /** Absent unless a large part of the attempts was rejected. */
  readonly rejections?: FailureView | undefined;
}

/** One node's errors, beside its rate of reads and writes. */
interface NodeAttempts {
  readonly node: string;
  readonly perSecond: number;
  readonly errors: readonly ErrorCount[];
}

interface MeasuredAttempts extends Readonly<Record<'reads' | 'writes' | 'spanMs', number>> {
  readonly errors?: readonly ErrorCount[];
}

/** The part of a node's report that tells how its attempts ended. */
interface RecentAttempts extends Readonly<
  Record<'reads' | 'writes', { readonly perSecond: number }>
> {
  readonly name: string;
  readonly errors?: { readonly counts: readonly ErrorCount[] } | undefined;
}

/** The exit codes of errors that the request itself caused. */
const REQUEST_EXITS = [2, 4, 6, 77];
/** A client causes these too, or gets them from a healthy cluster and continues. */
const ROUTINE_CODES = [
  'KV_SUPERSEDED',
  'KV_NOT_READY',
  'KV_CANCELLED',
  'KV_CLOCK_SKEW',
  'KV_RATE_LIMITED',
];
const REJECTIONS: ReadonlySet<string> = new Set([
  ...Object.keys(ERRORS).filter(
    (code) => isErrorCode(code) && REQUEST_EXITS.includes(ERRORS[code].exit),
  ),
  ...ROUTINE_CODES,
]);
const ANSWERS: ReadonlySet<string> = new Set([
  ...['KV_CONDITION_FAILED', 'KV_NOT_A_COUNTER', 'KV_COUNTER_OVERFLOW', 'KV_ID_REUSED'],
  ...['KV_SIBLINGS', 'KV_TOO_MANY_SIBLINGS', 'KV_SUPERSEDED'],
]);
const FAULTY_STATES = ['down', 'unreachable', 'no answer', 'overloaded', 'disk full', 'failed'];
/** Fewer rejections are a typing mistake, or the moment in which a node stops. */
const REJECTED_MIN = { count: 10, share: 0.1 };
const NAMES_MAX = 32;

/** Whether an error is the caller's own, or one that a healthy cluster gives too. */
export function isRejection(code: string): boolean {
  return REJECTIONS.has(code);
}

/** Whether an error only tells what the key holds, so that the operation was served. */
export function isAnswer(code: string): boolean {
  return ANSWERS.has(code);
}

/**
 * Whether an attempt with this outcome counts in rates and percentiles. A refusal does not: it takes
 * no time and is retried at once, so an outage would look like fast and heavy traffic.
 */
export function isTraffic(outcome: string): boolean {
  if (outcome === 'ok') return true;
  return outcome === 'KV_READ_TIMEOUT' || outcome === 'KV_WRITE_TIMEOUT' || isAnswer(outcome);
}

export function faultyReplicas(replicas: readonly ReplicaReport[]): readonly string[] {
  return replicas.filter(({ state }) => FAULTY_STATES.includes(state)).map(({ node }) => node);
}

/** Adds up the errors of some nodes. */
function failuresOf(nodes: readonly NodeAttempts[]): Failures {
  const all = nodes.flatMap(({ node, errors }) => errors.map((one) => ({ node, ...one })));
  const refused = all.filter(({ code }) => !isTraffic(code));
  const attemptsPerSecond = [...nodes, ...refused].reduce((sum, one) => sum + one.perSecond, 0);
  const viewOf = (isRejected: boolean): FailureView | undefined => {
    const errors = all.filter(({ code }) => isRejection(code) === isRejected);
    const [code] = commonest(errors, (one) => [one.code]);
    if (code === undefined) return undefined;
    const alike = errors.filter((one) => one.code === code);
    const perSecond = errors.reduce((sum, one) => sum + one.perSecond, 0);
    return {
      count: errors.reduce((sum, one) => sum + one.count, 0),
      perSecond,
      share: perSecond < attemptsPerSecond ? perSecond / attemptsPerSecond : 1,
      ageMs: errors.reduce((min, one) => Math.min(min, one.ageMs), Infinity),
      code,
      codeCount: alike.reduce((sum, one) => sum + one.count, 0),
      nodes: commonest(alike, (one) => [one.node]),
      replicas: commonest(alike, (one) => one.replicas),
    };
  };
  const rejections = viewOf(true);
  const { count = 0, share = 0 } = rejections ?? {};
  const areMany = count >= REJECTED_MIN.count && share >= REJECTED_MIN.share;
  return { failures: viewOf(false), rejections: areMany ? rejections : undefined };
}

/** Adds up the errors in the nodes' measurements of latency. */
export function measuredFailures(
  nodes: readonly { readonly node: string; readonly figures: MeasuredAttempts }[],
): Failures {
  return failuresOf(
    nodes.map(({ node, figures: { reads, writes, spanMs, errors = [] } }) => ({
      node,
      perSecond: (1000 * (reads + writes)) / Math.max(1, spanMs),
      errors,
    })),
  );
}

/** Adds up the errors of the last 5 seconds. */
export function reportedFailures(reports: readonly RecentAttempts[]): Failures {
  return failuresOf(
    reports.map(({ name, reads, writes, errors }) => ({
      node: name,
      perSecond: reads.perSecond + writes.perSecond,
      errors: errors?.counts ?? [],
    })),
  );
}

function commonest<T extends ErrorCount>(
  errors: readonly T[],
  namesOf: (error: T) => readonly string[],
): readonly string[] {
  const counts = new Map<string, number>();
  for (const one of errors)
    for (const name of namesOf(one)) counts.set(name, (counts.get(name) ?? 0) + one.count);
  const ranked = [...counts].sort((a, b) => b[1] - a[1]);
  return ranked.slice(0, NAMES_MAX).map(([name]) => name);
}
