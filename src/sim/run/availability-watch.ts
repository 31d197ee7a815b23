import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { TimedOperation } from '../data-centres/ended-operation.js';
import { destroysRecords, machinesOf } from '../faults/fault-parts.js';
import type { Fault, ScheduledFault } from '../faults/fault.js';
import { isDc } from '../faults/machine-list.js';
import { isRejectedBy } from './failing-repairs.js';
import type { Excuse } from './findings.js';
import { LockExcuses } from './lock-excuses.js';
import { EVERYWHERE, MachineStates, NOTICE_MS, SAMPLE_MS, type Sample } from './machine-states.js';
import type { World } from './world.js';

/** A call must succeed if a quorum is reachable for this share of its timeout. */
const MOST = 0.75;
/** Clients do not wait for replicas that have been away this long. */
const LONG_OUTAGE_MS = 25_000;
/** After a cut this long, nodes must dial each other and hear two heartbeats, which takes seconds. */
const LONG_CUT_MS = 10_000;

/** How many operations had to succeed, and how many of those ran while data centres were cut. */
export interface Available {
  readonly operations: number;
  readonly duringCuts: number;
}

/** Receives each call that fails although a quorum was reachable. */
interface Verdicts {
  readonly report: (operation: TimedOperation, text: string) => void;
  readonly excuse: (excuse: Excuse) => void;
}

/** Checks that a call fails only if its own keys had no quorum for much of its time. */
export class AvailabilityWatch {
  /** Clients of routers, whose faults are not in the schedule. */
  readonly exempt = new Set<string>();
  /** Whether the run delays some syncs or steps, each for as long as dozens of them take. */
  hasDelays = false;
  /** The times of the additional callers. They make those delays add up, for all keys. */
  readonly rushes: Pick<TimedOperation, 'startMs' | 'endMs'>[] = [];
  readonly #world: World;
  readonly #dcs: number;
  readonly #states: MachineStates;
  readonly #locks: LockExcuses;
  readonly #ended: TimedOperation[] = [];
  /** When the first fault destroys records. */
  #damagedMs = Infinity;

  constructor(world: World, dcs: number) {
    this.#world = world;
    this.#dcs = dcs;
    this.#states = new MachineStates(world, dcs);
    this.#locks = new LockExcuses(this.#states);
  }

  /** Learns the faults, which are timed from now. */
  start(schedule: readonly ScheduledFault[]): void {
    const damage = schedule.filter(destroysRecords).map(({ atMs }) => atMs);
    this.#damagedMs = this.#world.cluster.scheduler.nowMs() + Math.min(...damage);
    this.#states.start(schedule);
  }

  stop(): void {
    this.#states.stop();
  }

  ended(operation: TimedOperation): void {
    this.#locks.ended(operation, clustersFaultOf(operation) !== undefined);
    if (!this.exempt.has(operation.client)) this.#ended.push(operation);
  }

  /** Judges each operation by its whole timeout, so one that gave up early is found too. */
  check({ report, excuse }: Verdicts): Available {
    const available = { operations: 0, duringCuts: 0 };
    for (const operation of this.#ended) {
      const { client, startMs } = operation;
      // A call may take longer. Each read of a function has its own timeout, and time in a queue does not count.
      const untilMs = Math.max(operation.endMs, startMs + LIMITS.clientTotalMs);
      const samples = this.#states.between(startMs, untilMs);
      if (samples.length * SAMPLE_MS < LIMITS.clientTotalMs) continue;
      if (!samples.every(({ working }) => working.includes(client))) continue;
      const error = clustersFaultOf(operation);
      const share = this.#states.reachableShare(operation, samples);
      if (share < MOST) {
        const general = error && this.#generalExcuse(operation, samples);
        if (general !== undefined) excuse(general);
        continue;
      }
      available.operations += 1;
      if (samples[0]?.faults.some(cutsDataCentres) === true) available.duringCuts += 1;
      if (error === undefined) continue;
      const own = this.#excuseOf(operation, error, samples);
      const time = `${Math.round(100 * share)} % of its time, from ${Math.round(startMs)} ms`;
      const text = `fails although a quorum was reachable for ${time}: ${error.code}, ${error.message}`;
      if (own === undefined) report(operation, text);
      else excuse(own);
    }
    return available;
  }

  /** The excuse of the samples, if the call would have had to succeed without it. */
  #generalExcuse(operation: TimedOperation, samples: readonly Sample[]): Excuse | undefined {
    const reachable = samples.filter((sample) => this.#states.isReachable(operation, sample));
    if (reachable.length < MOST * samples.length) return undefined;
    return reachable.find(({ excuse }) => excuse !== undefined)?.excuse;
  }

  #excuseOf(
    operation: TimedOperation,
    error: KvError,
    samples: readonly Sample[],
  ): Excuse | undefined {
    const states = this.#states;
    const { startMs } = operation;
    if (this.#needsCorruptCopy(operation, error, samples)) return 'corrupt-record';
    if (this.#needsAny(operation, samples, (name) => isRejectedBy(name, error)))
      return 'network-fault';
    const before = states.between(startMs - LONG_CUT_MS, startMs);
    const cutMs = SAMPLE_MS * before.filter(({ faults }) => faults.some(cutsLinks)).length;
    if (cutMs >= LONG_CUT_MS && states.reachableShare(operation, before) === 0) return 'long-cut';
    const outage = states.between(startMs - NOTICE_MS - LONG_OUTAGE_MS, startMs - NOTICE_MS);
    const isLong = outage.length * SAMPLE_MS >= LONG_OUTAGE_MS;
    if (isLong && states.reachableShare(operation, outage) === 0) return 'long-outage';
    if (this.#hasLostSnapshot(operation, error, samples)) return 'lost-snapshot';
    const needsHolder = (needs: readonly string[]): boolean =>
      states.reachableShare({ ...operation, needs }, samples) < MOST;
    if (this.#locks.strandedNeeds(operation).some(needsHolder)) return 'lost-decider';
    if (!this.#locks.isQueued(operation, error)) return undefined;
    if (this.#isFar(operation, samples)) return 'far-contention';
    const isInRush = this.rushes.some(
      (one) => one.startMs < operation.endMs && one.endMs > startMs,
    );
    const isSlow = this.hasDelays && isInRush && !this.#locks.hasStalled(operation);
    return isSlow ? 'slow-contention' : undefined;
  }

  /**
   * Whether the ring has changed since a snapshot was opened, or no quorum has worked throughout. If all
   * nodes have worked at its opening, and do now, the error must say that it has ended.
   */
  #hasLostSnapshot(operation: TimedOperation, { code }: KvError, now: readonly Sample[]): boolean {
    if (operation.opening === undefined) return false;
    const { startMs: sinceMs, endMs: openedMs } = operation.opening;
    const states = this.#states;
    // If no side of a partition has all ranges, the snapshot loses those of the other side.
    const isSplit = (sample: Sample): boolean =>
      sample.faults.some(cutsLinks) &&
      states.isOutOfReach({ ...operation, needs: EVERYWHERE }, sample, true);
    const opening = states.between(sinceMs, openedMs + SAMPLE_MS);
    if (code === 'KV_UNAVAILABLE' && opening.some(isSplit)) return true;
    const isCalm = ({ faults, view, working }: Sample): boolean =>
      faults.length === 0 &&
      view?.metadata.members.every(({ name }) => working.includes(name)) === true;
    const start = states.between(sinceMs, sinceMs + SAMPLE_MS);
    if (code !== 'KV_SNAPSHOT_ENDED' && [...start, ...now].every(isCalm)) return false;
    const since = states.between(sinceMs, operation.endMs + SAMPLE_MS);
    const stranded = this.#locks.strandedNeeds({ ...operation, startMs: sinceMs });
    return [operation.needs, ...stranded].some(
      (needs) => !states.isReachableThroughout({ ...operation, needs }, since),
    );
  }

  /** Whether the call has no quorum without the replicas that have reported a corrupt record. */
  #needsCorruptCopy(
    operation: TimedOperation,
    error: KvError,
    samples: readonly Sample[],
  ): boolean {
    if (this.#damagedMs > operation.startMs + LIMITS.clientTotalMs) return false;
    return this.#needsAny(operation, samples, (name) =>
      error.replicas.some(({ node, state }) => node === name && state === 'corrupt'),
    );
  }

  /** Whether the call has no quorum without the nodes that have failed it. */
  #needsAny(
    operation: TimedOperation,
    samples: readonly Sample[],
    hasFailed: (name: string) => boolean,
  ): boolean {
    const others = samples.map((one) => ({
      ...one,
      working: one.working.filter((name) => !hasFailed(name)),
    }));
    return this.#states.reachableShare(operation, others) < MOST;
  }

  /** Whether each decision of the namespace crosses a link between data centres. */
  #isFar({ namespace }: TimedOperation, [first]: readonly Sample[]): boolean {
    const home = first?.view?.metadata.namespaces.find(({ name }) => name === namespace)?.home;
    return this.#dcs > 1 && home === undefined;
  }
}

function clustersFaultOf({ result }: TimedOperation): KvError | undefined {
  return result instanceof KvError && isClustersFault(result) ? result : undefined;
}

export function isClustersFault(error: KvError): boolean {
  // After an unanswered attempt, a refusal of the retry is reported as the cause of a timeout.
  const isRetryRefused = error.cause instanceof KvError && isCallersFault(error.cause);
  return error.code !== 'KV_CANCELLED' && !isCallersFault(error) && !isRetryRefused;
}

/** Whether the key's state, the request or the caller's clock is at fault. */
function isCallersFault({ code, row, unsafeRetry }: KvError): boolean {
  if (['KV_SUPERSEDED', 'KV_INTERNAL', 'KV_SNAPSHOT_ENDED'].includes(code)) return false;
  return !row.retryable && unsafeRetry === undefined;
}

function cutsDataCentres(fault: Fault): boolean {
  return fault.kind === 'partition' && machinesOf(fault).every(isDc);
}

function cutsLinks({ kind }: Fault): boolean {
  return kind === 'partition' || kind === 'clog';
}
