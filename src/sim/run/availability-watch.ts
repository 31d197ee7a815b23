import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { TimedOperation } from '../data-centres/ended-operation.js';
import { destroysRecords, machinesOf } from '../faults/fault-parts.js';
import type { Fault, ScheduledFault } from '../faults/fault.js';
import { isDc } from '../faults/machine-list.js';
import type { Excuse } from './findings.js';
import { LockExcuses } from './lock-excuses.js';
import { MachineStates, NOTICE_MS, SAMPLE_MS, type Sample } from './machine-states.js';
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
      const samples = this.#states.between(startMs, startMs + LIMITS.clientTotalMs);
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
    const before = states.between(startMs - LONG_CUT_MS, startMs);
    const cutMs = SAMPLE_MS * before.filter(({ faults }) => faults.some(cutsLinks)).length;
    if (cutMs >= LONG_CUT_MS && states.reachableShare(operation, before) === 0) return 'long-cut';
    const outage = states.between(startMs - NOTICE_MS - LONG_OUTAGE_MS, startMs - NOTICE_MS);
    const isLong = outage.length * SAMPLE_MS >= LONG_OUTAGE_MS;
    if (isLong && states.reachableShare(operation, outage) === 0) return 'long-outage';
    const needsHolder = (needs: readonly string[]): boolean =>
      states.reachableShare({ ...operation, needs }, samples) < MOST;
    if (this.#locks.strandedNeeds(operation).some(needsHolder)) return 'lost-decider';
    const isQueued = this.#isFar(operation, samples) && this.#locks.isQueued(operation, error);
    return isQueued ? 'far-contention' : undefined;
  }

  /** Whether the call has no quorum without the replicas that have reported a corrupt record. */
  #needsCorruptCopy(
    operation: TimedOperation,
    error: KvError,
    samples: readonly Sample[],
  ): boolean {
    if (this.#damagedMs > operation.startMs + LIMITS.clientTotalMs) return false;
    const isIntact = (name: string): boolean =>
      !error.replicas.some(({ node, state }) => node === name && state === 'corrupt');
    const intact = samples.map((one) => ({ ...one, working: one.working.filter(isIntact) }));
    return this.#states.reachableShare(operation, intact) < MOST;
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
  if (code === 'KV_SUPERSEDED' || code === 'KV_INTERNAL') return false;
  return !row.retryable && unsafeRetry === undefined;
}

function cutsDataCentres(fault: Fault): boolean {
  return fault.kind === 'partition' && machinesOf(fault).every(isDc);
}

function cutsLinks({ kind }: Fault): boolean {
  return kind === 'partition' || kind === 'clog';
}
