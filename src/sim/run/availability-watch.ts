import { isLocal } from '../../client/policies/route-policy.js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { partitionOf } from '../../core/ring/token.js';
import { byteText } from '../../stdx/byte-text.js';
import { utf8Encode } from '../../stdx/bytes.js';
import type { EndedOperation } from '../data-centres/ended-operation.js';
import { groupsOf, place } from '../data-centres/level-groups.js';
import { destroysRecords, endOf, machinesOf } from '../faults/fault-parts.js';
import type { Fault, ScheduledFault } from '../faults/fault.js';
import { dcOf, isDc } from '../faults/machine-list.js';
import { MachineClock } from '../machine-clock.js';
import { newestViewOf } from '../newest-view.js';
import type { Excuse } from './findings.js';
import type { World } from './world.js';

const SAMPLE_MS = 250;
/** A call must succeed if a quorum is reachable for this share of its timeout. */
const MOST = 0.75;
/** A node needs this long to see free space again, or a replica that has long been away. */
const NOTICE_MS = 5_000;
/** Clients do not wait for replicas that have been away this long. */
const LONG_OUTAGE_MS = 25_000;
/** After a cut this long, nodes must dial each other and hear two heartbeats, which takes seconds. */
const LONG_CUT_MS = 10_000;
/** Nodes refuse to work with clocks that are twice this far apart. */
const CLOCK_MS = 4_000;
/** Time for every node to learn of a step of a clock. */
const CLOCKS_SETTLE_MS = 20_000;
/** Faults that impair a running node, and that its readiness may not show. */
const IMPAIRING: readonly Fault['kind'][] = [
  'disk-slow',
  'disk-fail',
  'disk-full',
  'disk-hang',
  'rollback',
  'clone',
];

/** How many operations had to succeed, and how many of those ran while data centres were cut. */
export interface Available {
  readonly operations: number;
  readonly duringCuts: number;
}

/** The true state of the machines at one time, whatever they think of each other. */
interface Sample {
  readonly view: ClusterView | undefined;
  /** Why no call has to succeed, although its replicas may work. */
  readonly excuse: Excuse | undefined;
  /** The nodes and clients that work. */
  readonly working: ReadonlySet<string>;
  readonly faults: readonly Fault[];
}

/** Receives each call that fails although a quorum was reachable. */
interface Verdicts {
  readonly report: (operation: EndedOperation, text: string) => void;
  readonly excuse: (excuse: Excuse) => void;
}

/** Checks that a call fails only if no quorum was reachable for most of its time. */
export class AvailabilityWatch {
  /** Clients of routers, whose faults are not in the schedule. */
  readonly exempt = new Set<string>();
  readonly #world: World;
  readonly #dcs: number;
  readonly #trueClock: MachineClock;
  readonly #samples: Sample[] = [];
  readonly #ended: EndedOperation[] = [];
  #startMs = 0;
  /** When the first fault destroys records. */
  #damagedMs = Infinity;
  #isStopped = false;

  constructor(world: World, dcs: number) {
    this.#world = world;
    this.#dcs = dcs;
    this.#trueClock = new MachineClock(() => world.cluster.scheduler.nowMs());
  }

  /** Learns the faults, which are timed from now. */
  start(schedule: readonly ScheduledFault[]): void {
    this.#startMs = this.#world.cluster.scheduler.nowMs();
    const damage = schedule.filter(destroysRecords).map(({ atMs }) => atMs);
    this.#damagedMs = this.#startMs + Math.min(...damage);
    this.#sample(schedule);
  }

  stop(): void {
    this.#isStopped = true;
  }

  ended(operation: EndedOperation): void {
    if (!this.exempt.has(operation.client)) this.#ended.push(operation);
  }

  /** Judges each operation by its whole timeout, so one that gave up early is found too. */
  check({ report, excuse }: Verdicts): Available {
    const available = { operations: 0, duringCuts: 0 };
    for (const operation of this.#ended) {
      const { client, result, startMs } = operation;
      const samples = this.#between(startMs, startMs + LIMITS.clientTotalMs);
      if (samples.length * SAMPLE_MS < LIMITS.clientTotalMs) continue;
      if (!samples.every(({ working }) => working.has(client))) continue;
      const error = result instanceof KvError && isClustersFault(result) ? result : undefined;
      const share = this.#reachableShare(operation, samples);
      if (share < MOST) {
        const general = error && this.#generalExcuse(operation, samples);
        if (general !== undefined) excuse(general);
        continue;
      }
      available.operations += 1;
      if (samples[0]?.faults.some(cutsDataCentres) === true) available.duringCuts += 1;
      if (error === undefined) continue;
      const own = this.#excuseOf(operation, error);
      const time = `${Math.round(100 * share)} % of its time, from ${Math.round(startMs)} ms`;
      const text = `fails although a quorum was reachable for ${time}: ${error.code}, ${error.message}`;
      if (own === undefined) report(operation, text);
      else excuse(own);
    }
    return available;
  }

  /** The excuse of the samples, if the call would have had to succeed without it. */
  #generalExcuse(operation: EndedOperation, samples: readonly Sample[]): Excuse | undefined {
    const reachable = samples.filter((sample) => this.#isReachable(operation, sample));
    if (reachable.length < MOST * samples.length) return undefined;
    return reachable.find(({ excuse }) => excuse !== undefined)?.excuse;
  }

  #excuseOf(operation: EndedOperation, error: KvError): Excuse | undefined {
    const { startMs } = operation;
    const isCorrupt = error.replicas.some(({ state }) => state === 'corrupt');
    if (isCorrupt && this.#damagedMs <= startMs + LIMITS.clientTotalMs) return 'corrupt-record';
    if (this.#isContendedAcrossLinks(operation)) return 'far-contention';
    const before = this.#between(startMs - LONG_CUT_MS, startMs);
    const cutMs = SAMPLE_MS * before.filter(({ faults }) => faults.some(cutsLinks)).length;
    if (cutMs >= LONG_CUT_MS && this.#reachableShare(operation, before) === 0) return 'long-cut';
    const outage = this.#between(startMs - NOTICE_MS - LONG_OUTAGE_MS, startMs - NOTICE_MS);
    const isLong = outage.length * SAMPLE_MS >= LONG_OUTAGE_MS;
    return isLong && this.#reachableShare(operation, outage) === 0 ? 'long-outage' : undefined;
  }

  /** Without a home, a transaction locks its keys for several crossings, so a few calls make a long queue. */
  #isContendedAcrossLinks(operation: EndedOperation): boolean {
    const { namespace, needs = [], startMs } = operation;
    const view = this.#between(startMs, startMs)[0]?.view;
    const home = view?.metadata.namespaces.find(({ name }) => name === namespace)?.home;
    const partitions = new Set(needs.map((key) => byteText(partitionOf(utf8Encode(key)))));
    if (this.#dcs < 2 || home !== undefined || partitions.size < 2) return false;
    return this.#ended.some(
      (other) =>
        other !== operation &&
        other.needs?.[0] === needs[0] &&
        Math.abs(other.startMs - startMs) < LIMITS.clientTotalMs,
    );
  }

  #between(fromMs: number, toMs: number): readonly Sample[] {
    const indexOf = (ms: number): number => Math.floor((ms - this.#startMs) / SAMPLE_MS);
    return this.#samples.slice(Math.max(0, indexOf(fromMs)), Math.max(1, indexOf(toMs) + 1));
  }

  #reachableShare(operation: EndedOperation, samples: readonly Sample[]): number {
    let isReachable = false;
    const reachable = samples.filter((sample, i) => {
      if (sample !== samples[i - 1])
        isReachable = sample.excuse === undefined && this.#isReachable(operation, sample);
      return isReachable;
    });
    return reachable.length / samples.length;
  }

  /** Whether enough working replicas reach each other and the client. */
  #isReachable(operation: EndedOperation, { view, working, faults }: Sample): boolean {
    const { client, namespace, needs = [operation.key] } = operation;
    const level = levelOf(operation);
    const placed = needs.flatMap((key) => (view && place(view, { namespace, key })) ?? []);
    if (placed.length === 0) return false;
    const dc = dcOf(client, this.#dcs);
    const groups = placed.flatMap(({ sets, home }) =>
      sets.flatMap((owners) => groupsOf(level, owners, isLocal(level) ? dc : home)),
    );
    const areLinked = (a: string, b: string): boolean =>
      !faults.some((fault) => separates(fault, [a, dcOf(a, this.#dcs)], [b, dcOf(b, this.#dcs)]));
    const usable = [...new Set(groups.flatMap(({ names }) => names))].filter(
      (name) => working.has(name) && areLinked(client, name),
    );
    return usable.some((first) => {
      const linked = [first];
      for (const name of usable) if (linked.every((one) => areLinked(one, name))) linked.push(name);
      return groups.every(
        ({ names, needed }) => names.filter((name) => linked.includes(name)).length >= needed,
      );
    });
  }

  #sample(schedule: readonly ScheduledFault[]): void {
    if (this.#isStopped) return;
    const { cluster, clients } = this.#world;
    const ms = this.#samples.length * SAMPLE_MS;
    const faults = schedule
      .filter((one) => one.atMs < ms + SAMPLE_MS && endOf(one) + aftermathMs(one.fault) >= ms)
      .map(({ fault }) => fault);
    const impaired = faults.filter(({ kind }) => IMPAIRING.includes(kind)).flatMap(machinesOf);
    const nodes = cluster
      .running()
      .filter(
        ({ node, metrics }) =>
          node.readiness.notReady() === undefined &&
          metrics.value('kv_node_recovering_ranges') === 0,
      );
    const names = [...nodes.map(({ process }) => process), ...clients.values()]
      .filter((one) => !one.paused() && this.#isRight(one.clock))
      .map(({ name }) => name)
      .filter((name) => !impaired.includes(name));
    const excuse = this.#excuseDuring(faults);
    const view = newestViewOf(cluster);
    const last = this.#samples.at(-1);
    const isSame =
      last !== undefined &&
      last.view === view &&
      last.excuse === excuse &&
      areSame([...last.working], names) &&
      areSame(last.faults, faults);
    this.#samples.push(isSame ? last : { view, excuse, working: new Set(names), faults });
    cluster.scheduler.after(SAMPLE_MS, () => this.#sample(schedule));
  }

  #excuseDuring(faults: readonly Fault[]): Excuse | undefined {
    if (faults.some(({ kind }) => kind === 'network')) return 'network-fault';
    // Nodes go by the median of their clocks, so several wrong ones can make a right one stop.
    const isSkewed =
      faults.some((fault) => fault.kind === 'clock-jump' && aftermathMs(fault) > 0) ||
      this.#world.cluster.machines().filter(({ clock }) => !this.#isRight(clock)).length > 1;
    return isSkewed ? 'wrong-clocks' : undefined;
  }

  #isRight(clock: MachineClock): boolean {
    return Math.abs(clock.wallMs() - this.#trueClock.wallMs()) < CLOCK_MS;
  }
}

function isClustersFault(error: KvError): boolean {
  // After an unanswered attempt, a refusal of the retry is reported as the cause of a timeout.
  const isRetryRefused = error.cause instanceof KvError && isCallersFault(error.cause);
  return error.code !== 'KV_CANCELLED' && !isCallersFault(error) && !isRetryRefused;
}

/** Whether the key's state, the request or the caller's clock is at fault. */
function isCallersFault({ code, row, unsafeRetry }: KvError): boolean {
  return !row.retryable && unsafeRetry === undefined && code !== 'KV_SUPERSEDED';
}

function aftermathMs(fault: Fault): number {
  if (fault.kind === 'clock-jump') return Math.abs(fault.byMs) < CLOCK_MS ? 0 : CLOCKS_SETTLE_MS;
  return fault.kind === 'disk-full' ? NOTICE_MS : 0;
}

/** A restarted node assigns no dot until it has read a peer's clock, so one replica is not enough. */
function levelOf({ level, namespace, kind }: EndedOperation): string {
  return namespace === 'siblings' && kind !== 'get' ? level.replace(/one$/, 'quorum') : level;
}

function areSame<T>(a: readonly T[], b: readonly T[]): boolean {
  return a.length === b.length && a.every((one, i) => one === b[i]);
}

/** Whether a fault stops either direction between two machines, each named with its data centre. */
function separates(fault: Fault, a: readonly string[], b: readonly string[]): boolean {
  const isBetween = (sides: readonly (readonly string[])[]): boolean => {
    const has = (side: readonly string[], names: readonly string[]): boolean =>
      names.some((name) => side.includes(name));
    return sides.some(
      (one) => has(one, a) && sides.some((other) => other !== one && has(other, b)),
    );
  };
  if (fault.kind === 'clog') return fault.links.some(([from, to]) => isBetween([[from], [to]]));
  return fault.kind === 'partition' && isBetween(fault.sides);
}

function cutsDataCentres(fault: Fault): boolean {
  return fault.kind === 'partition' && machinesOf(fault).every(isDc);
}

function cutsLinks({ kind }: Fault): boolean {
  return kind === 'partition' || kind === 'clog';
}
