import { LEAF_COUNT } from '../../../src/core/hash-tree/leaf.js';
import type {
  ClusterMetadata,
  MetadataChange,
  NodeId,
} from '../../../src/core/metadata/cluster-metadata.js';
import { clusterViewOf, type ClusterView } from '../../../src/core/metadata/cluster-view.js';
import type { RepairRequest } from '../../../src/core/repair/repair-messages.js';
import type { HlcService } from '../../../src/core/version/hlc.js';
import { TaskGroup } from '../../../src/env/task-group.js';
import type { PeerLink } from '../../../src/env/transport.js';
import { DirtySlots } from '../../../src/node/hints/dirty-slots.js';
import { DirtySlotRepair } from '../../../src/node/repair/dirty-slot-repair.js';
import { GroupRepairs } from '../../../src/node/repair/group-repair.js';
import { PurgeRuns } from '../../../src/node/repair/purge-run.js';
import { Recovery } from '../../../src/node/repair/recovery.js';
import { RepairCycle } from '../../../src/node/repair/repair-cycle.js';
import { driverOf, repairGroups } from '../../../src/node/repair/repair-groups.js';
import { repairMetrics } from '../../../src/node/repair/repair-metrics.js';
import { RepairReplica } from '../../../src/node/repair/repair-replica.js';
import { RepairTimes } from '../../../src/node/repair/repair-times.js';
import type {
  LivenessService,
  MetadataService,
  PeerDirectory,
} from '../../../src/node/services.js';
import { assert } from '../../../src/stdx/assert.js';
import { Prng } from '../../../src/stdx/prng.js';
import { after, clusterOfSize } from '../metadata/states.js';
import { TreeUnderTest } from '../store/tree-harness.js';

const DAY_MS = 24 * 3_600_000;

/** The period in which the node repairs each range once. */
export const CYCLE_MS = 3_600_000;

/**
 * The node that drives repairs in a small cluster, in virtual time. The other nodes are up and hold
 * the same data.
 */
export class RepairingNode {
  readonly under: TreeUnderTest;
  readonly times: RepairTimes;
  readonly marks: DirtySlots;
  readonly cycle: RepairCycle;
  readonly marked: DirtySlotRepair;
  readonly events: string[] = [];
  /** Requests sent to the other nodes, in order. */
  readonly requests: RepairRequest[] = [];
  /** Sees each request before its recipient does. */
  before: (request: RepairRequest) => void = () => undefined;
  /** How long the other nodes have been up. */
  upMs = Infinity;
  /** Whether the node has compared its clock with a peer's. */
  isCompared = true;
  #view: ReturnType<typeof clusterViewOf>;

  private constructor(under: TreeUnderTest, nodes: number) {
    const { store, hashTree, clock, metrics } = under;
    this.under = under;
    this.#view = clusterViewOf(after(clusterOfSize(nodes), { kind: 'open' }));
    const log = under.log.logger('repair');
    const tasks = new TaskGroup(clock);
    const nowMs = (): number => 100 * DAY_MS + clock.monotonicMs();
    this.times = new RepairTimes({ store, clock, log });
    this.marks = new DirtySlots({ store, tasks, nowMs });
    const events = { emit: ({ message }: { message: string }) => void this.events.push(message) };
    const hlc: HlcService = {
      observe: () => undefined,
      read: () => ({ ms: nowMs(), logical: 0 }),
      ownMs: nowMs,
      versionMs: nowMs,
      leadMs: () => 0,
      follow: () => undefined,
      isCompared: () => this.isCompared,
      issue: () => ({ ms: nowMs(), logical: 0, writerHi: 0, writerLo: 1 }),
    };
    const shared = {
      ...{
        ownId: driverIn(this.#view),
        boot: 1,
        clock,
        log,
        store,
        hashTree,
        hlc,
        events,
        tasks,
      },
      ...{ metadata: this.#metadata(), liveness: liveness(() => this.upMs), peers: this.#peers() },
      ...{
        times: this.times,
        watermarks: store.watermarks,
        random: new Prng(1),
        cycleMs: CYCLE_MS,
      },
    };
    const replica = new RepairReplica({
      ...shared,
      purges: new PurgeRuns({ store, clock, limit: hashTree.readLimit }, tasks.signal),
      requestRepair: (namespace, runs, sinceMs) =>
        this.cycle.requestRepair(namespace, runs, sinceMs),
      heal: () => undefined,
      clients: () => ({ state: 'none', pressure: 0 }),
      hasLost: () => false,
      hasHints: () => false,
    });
    this.respond = replica.handle.bind(replica);
    const repairs = new GroupRepairs({ ...shared, replica });
    this.cycle = new RepairCycle({
      ...{ ...shared, repairs },
      counters: repairMetrics(metrics, {
        report: () => this.cycle.report(),
        slowest: () => undefined,
        limit: hashTree.readLimit,
      }),
      recovery: new Recovery({
        ...shared,
        store,
      }),
    });
    this.marked = new DirtySlotRepair({ ...shared, repairs, marks: () => this.marks });
  }

  /** The replica side, which stands in for every node. */
  readonly respond: RepairReplica['handle'];

  /** Creates the node in an open cluster of the given size, without starting it. */
  static async open(nodes: number): Promise<RepairingNode> {
    const under = await TreeUnderTest.open();
    await under.complete();
    const node = new RepairingNode(under, nodes);
    await node.marks.recover();
    return node;
  }

  get metadata(): ClusterMetadata {
    return this.#view.metadata;
  }

  /** Applies a change as the next epoch. */
  change(change: MetadataChange): void {
    this.#view = clusterViewOf(after(this.metadata, change), this.#view);
  }

  /** Creates a namespace and returns its id. */
  create(name: string): number {
    const replication = undefined;
    const namespace = { name, mode: 'lww', replication, defaultTtlMs: undefined } as const;
    this.change({
      kind: 'create-namespace',
      namespace: { ...namespace, defaultLevel: 'one' },
    });
    return this.metadata.epoch;
  }

  /** Returns the time in ms since the whole namespace was last in sync, or undefined if unknown. */
  ageOf(namespace: number): number | undefined {
    const atMs = this.times.oldest(namespace, [{ from: 0, to: LEAF_COUNT }]);
    return atMs === 0 ? undefined : 100 * DAY_MS + this.under.clock.monotonicMs() - atMs;
  }

  /** Counts the `complete` requests sent to other nodes for a namespace. */
  completed(namespace: number): number {
    return this.requests.filter(
      (one) => one.namespace === namespace && one.body.kind === 'complete',
    ).length;
  }

  #metadata(): MetadataService {
    return {
      current: () => this.#view,
      syncWithVoters: () => Promise.resolve(),
      catchUp: async () => this.#view,
      open: async () => this.#view,
      change: async () => this.#view,
      subscribe: () => () => undefined,
    };
  }

  #peers(): PeerDirectory {
    const nothing = (): never => {
      throw new Error('this link carries only repair requests');
    };
    const link: PeerLink = {
      address: { host: 'h', port: 1 },
      state: () => 'ready',
      failure: () => undefined,
      remote: () => undefined,
      roundTripMs: () => undefined,
      queuedBytes: () => 0,
      data: nothing,
      forward: nothing,
      control: nothing,
      meta: nothing,
      repair: async (request, remainingMs) => {
        this.requests.push(request);
        this.before(request);
        return await this.respond(request, remainingMs);
      },
      close: () => undefined,
    };
    return { linkTo: () => link, nameOf: (nodeId) => `n${Number(nodeId)}` };
  }
}

/** All ranges have the same owners, so they have one driver. */
function driverIn(view: ClusterView): NodeId {
  const groups = view.metadata.namespaces.flatMap((one) => repairGroups(view, one, {}));
  const [driver] = groups.map((group) => driverOf(group, () => true));
  assert(driver !== undefined, 'the ring has an owner');
  return driver;
}

/** Reports that every node has been up for `forMs`. */
function liveness(forMs: () => number): LivenessService {
  return {
    stateOf: () => 'up',
    hasFailed: () => false,
    addressesOf: () => undefined,
    linkFailure: () => undefined,
    livenessOf: (nodeId) => ({
      ...{ nodeId, name: nodeId, liveness: 'up', forMs: forMs(), reason: '', boot: 1 },
      ...{ heartbeat: 1, heartbeatAgeMs: 0, phi: 0, roundTripMs: 1, clockOffsetMs: 0, release: '' },
    }),
    peerLiveness: () => [],
    round: () => 1,
    intervalMs: () => 1000,
    clockOffsetMs: () => 0,
  };
}
