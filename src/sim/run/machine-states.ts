import { isLocal } from '../../client/policies/route-policy.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import type { EndedOperation } from '../data-centres/ended-operation.js';
import { groupsOf, place, type LevelGroup } from '../data-centres/level-groups.js';
import { endOf, machinesOf } from '../faults/fault-parts.js';
import type { Fault, ScheduledFault } from '../faults/fault.js';
import { dcOf } from '../faults/machine-list.js';
import { MachineClock } from '../machine-clock.js';
import { newestViewOf } from '../newest-view.js';
import type { Excuse } from './findings.js';
import type { World } from './world.js';

export const SAMPLE_MS = 250;
/** A node needs this long to see free space again, or a replica that has long been away. */
export const NOTICE_MS = 5_000;
/** A call on the whole namespace is judged by these keys, which lie on all sets of owners. */
export const EVERYWHERE = Array.from({ length: 128 }, (_, i) => `probe-${i}`);
/** Nodes refuse to work with clocks that are twice this far apart. */
const CLOCK_MS = 4_000;
/** A client is served until its clock is 10 s from a node's. */
const CLIENT_CLOCK_MS = 7_000;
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

/** The true state of the machines at one time, whatever they think of each other. */
export interface Sample {
  readonly view: ClusterView | undefined;
  /** Why no call has to succeed, although its replicas may work. */
  readonly excuse: Excuse | undefined;
  /** The nodes and clients that surely work. */
  readonly working: readonly string[];
  /** The nodes that may work, because their process runs. */
  readonly alive: readonly string[];
  readonly faults: readonly Fault[];
}

/** Records the state of the machines, and says when a call's replicas were within reach. */
export class MachineStates {
  readonly #world: World;
  readonly #dcs: number;
  readonly #trueClock: MachineClock;
  /** While nothing changes, the same object repeats. */
  readonly #samples: Sample[] = [];
  #startMs = 0;
  #isStopped = false;

  constructor(world: World, dcs: number) {
    this.#world = world;
    this.#dcs = dcs;
    this.#trueClock = new MachineClock(() => world.cluster.scheduler.nowMs());
  }

  /** Learns the faults, which are timed from now. */
  start(schedule: readonly ScheduledFault[]): void {
    this.#startMs = this.#world.cluster.scheduler.nowMs();
    this.#sample(schedule);
  }

  stop(): void {
    this.#isStopped = true;
  }

  between(fromMs: number, toMs: number): readonly Sample[] {
    const indexOf = (ms: number): number => Math.floor((ms - this.#startMs) / SAMPLE_MS);
    return this.#samples.slice(Math.max(0, indexOf(fromMs)), Math.max(1, indexOf(toMs) + 1));
  }

  /** For each sample, whether the operation has its quorums and no excuse. */
  reachability(operation: EndedOperation, samples: readonly Sample[]): readonly boolean[] {
    let isReachable = false;
    return samples.map((sample, i) => {
      if (sample !== samples[i - 1])
        isReachable = sample.excuse === undefined && this.isReachable(operation, sample);
      return isReachable;
    });
  }

  reachableShare(operation: EndedOperation, samples: readonly Sample[]): number {
    return this.reachability(operation, samples).filter(Boolean).length / samples.length;
  }

  /** Whether enough working replicas reach each other and the client. */
  isReachable(operation: EndedOperation, { view, working, faults }: Sample): boolean {
    const groups = this.#groupsOf(operation, view);
    const usable = [...new Set(groups.flatMap(({ names }) => names))].filter(
      (name) => working.includes(name) && this.#areLinked(operation.client, name, faults),
    );
    return usable.some((first) => {
      const linked = [first];
      for (const name of usable)
        if (name !== first && linked.every((one) => this.#areLinked(one, name, faults)))
          linked.push(name);
      return hasQuorums(linked, groups);
    });
  }

  /** Whether the same replicas, on the same ring, make the operation reachable in all samples. */
  isReachableThroughout(operation: EndedOperation, samples: readonly Sample[]): boolean {
    const [first] = samples;
    const ringOf = ({ view }: Sample) => view?.metadata.placementEpoch;
    if (
      first === undefined ||
      samples.some((one) => one.excuse !== undefined || ringOf(one) !== ringOf(first))
    )
      return false;
    const faults = [...new Set(samples.flatMap((one) => one.faults))];
    // A node may restart between two samples.
    const working = first.working.filter(
      (name) =>
        samples.every((one) => one.working.includes(name)) &&
        !faults.some((one) => 'node' in one && one.node === name),
    );
    return this.isReachable(operation, { ...first, working, faults });
  }

  /**
   * Whether no node can have reached all quorums of the operation, even through other nodes.
   * @param needsReplies whether a cut in one direction separates nodes too
   */
  isOutOfReach(
    operation: EndedOperation,
    { view, alive, faults }: Sample,
    needsReplies = false,
  ): boolean {
    const groups = this.#groupsOf(operation, view);
    const cuts = faults.filter(
      (one) => one.kind === 'partition' && (needsReplies || one.direction === 'both'),
    );
    return !alive.some((first) => {
      const connected = new Set([first]);
      for (const one of connected)
        for (const name of alive) if (this.#areLinked(one, name, cuts)) connected.add(name);
      return hasQuorums([...connected], groups);
    });
  }

  #groupsOf(operation: EndedOperation, view: ClusterView | undefined): readonly LevelGroup[] {
    const { client, namespace, needs = [operation.key] } = operation;
    const level = levelOf(operation);
    const placed = needs.flatMap((key) => (view && place(view, { namespace, key })) ?? []);
    const dc = dcOf(client, this.#dcs);
    return placed.flatMap(({ sets, home }) =>
      sets.flatMap((owners) => groupsOf(level, owners, isLocal(level) ? dc : home)),
    );
  }

  #areLinked(a: string, b: string, faults: readonly Fault[]): boolean {
    const dcs = this.#dcs;
    return !faults.some((fault) => separates(fault, [a, dcOf(a, dcs)], [b, dcOf(b, dcs)]));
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
    const working = [...nodes.map(({ process }) => process), ...clients.values()]
      .filter((one) => !one.paused() && this.#isRight(one.clock, clients.has(one.name)))
      .map(({ name }) => name)
      .filter((name) => !impaired.includes(name));
    const alive = cluster
      .processes()
      .filter(({ process }) => !process.paused())
      .map(({ machine }) => machine.name);
    const excuse = this.#excuseDuring(faults);
    const view = newestViewOf(cluster);
    const last = this.#samples.at(-1);
    const isSame =
      last !== undefined &&
      last.view === view &&
      last.excuse === excuse &&
      areSame(last.working, working) &&
      areSame(last.alive, alive) &&
      areSame(last.faults, faults);
    this.#samples.push(isSame ? last : { view, excuse, working, alive, faults });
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

  #isRight(clock: MachineClock, isClient = false): boolean {
    const offMs = Math.abs(clock.wallMs() - this.#trueClock.wallMs());
    return offMs < (isClient ? CLIENT_CLOCK_MS : CLOCK_MS);
  }
}

function hasQuorums(nodes: readonly string[], groups: readonly LevelGroup[]): boolean {
  return groups.every(
    ({ names, needed }) => names.filter((name) => nodes.includes(name)).length >= needed,
  );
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
