import { setImmediate as nextTurn } from 'node:timers/promises';
import { RingCopy, type RingCopyParts } from '../../src/client/cluster/ring-copy.js';
import { LIMITS } from '../../src/core/limits.js';
import type { Member, MetadataChange } from '../../src/core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../src/core/metadata/cluster-view.js';
import { descriptorOf } from '../../src/core/metadata/member-of.js';
import { logFromSnapshot } from '../../src/core/metadata/metadata-log.js';
import { FRESH_ACCEPTOR } from '../../src/core/paxos/acceptor.js';
import type { TopologyChange } from '../../src/core/rebalance/topology-views.js';
import type { NodeReport } from '../../src/core/views/node-views.js';
import type { Clock } from '../../src/env/clock.js';
import { TaskGroup } from '../../src/env/task-group.js';
import { admitMember } from '../../src/node/metadata/admit-member.js';
import type { Decide } from '../../src/node/metadata/change-driver.js';
import { LogReplica, type LogReplicaOptions } from '../../src/node/metadata/log-replica.js';
import { obstacleOf } from '../../src/node/rebalance/heal-decision.js';
import { PlanFollower, type PlanFollowerParts } from '../../src/node/rebalance/plan-follower.js';
import { TopologyAdmin } from '../../src/node/rebalance/topology-admin.js';
import { RepairCycle } from '../../src/node/repair/repair-cycle.js';
import { ReplicaPlanCache } from '../../src/node/routing/replica-plan-cache.js';
import { inForeground } from '../../src/pacing/incremental.js';
import { withoutKnownParts } from '../../src/rpc/known-description.js';
import { idOf } from '../../src/sim/gossip/gossip-members.js';
import { MetricsRecorder } from '../../src/sim/recorders.js';
import { SeededRandom } from '../../src/sim/seeded-random.js';
import { assert } from '../../src/stdx/assert.js';
import { eachStep } from '../../src/stdx/steps.js';
import { largeCluster, VNODES } from './large-cluster.js';
import { StatusCluster } from './status-cluster.js';

/** Each data centre has three racks, and each host four members. */
export interface RingShape {
  readonly members: number;
  readonly dcs: number;
}

/** Takes a node through a join, and returns the most that `meter` rose in one turn of each part. */
export async function largestTurns(shape: RingShape, clock: Clock, meter: () => number) {
  let pending = 0;
  const awaited = (run: () => void) => {
    pending += 1;
    return (): void => {
      pending -= 1;
      run();
    };
  };
  const node = new ChangingNode(shape, {
    wallMs: () => clock.wallMs(),
    monotonicMs: () => clock.monotonicMs(),
    // The plan follower polls at once instead of after a second.
    after: (delayMs, run) => clock.after(0, delayMs > 0 ? run : awaited(run)),
    afterReads: (run) => setImmediate(awaited(run)),
  });
  await node.start();
  const rows = [];
  for (const [operation, work] of Object.entries(node.operations())) {
    await nextTurn();
    const startMs = clock.monotonicMs();
    let [last, largest] = [meter(), 0];
    pending += 1;
    const done = work().finally(() => (pending -= 1));
    while (pending > 0) {
      await nextTurn();
      const now = meter();
      [last, largest] = [now, Math.max(largest, now - last)];
    }
    await done;
    rows.push({ operation, largest, elapsedMs: clock.monotonicMs() - startMs });
  }
  return rows;
}

/** The services of a node that follow the ring, and a client. Disk, ballots and peers take no time. */
class ChangingNode {
  readonly #clock: Clock;
  readonly #cluster: StatusCluster;
  readonly #joiner: Member;
  readonly #log: LogReplica;
  readonly #reports: ReadonlyMap<string, NodeReport>;
  readonly #topology: TopologyAdmin;
  readonly #repair: RepairCycle;
  readonly #client: RingCopy;
  #onRing = (): void => undefined;
  #clientAheadMs = 0;

  constructor({ members, dcs }: RingShape, clock: Clock) {
    const dcOf = (at: number): string => `dc${1 + ((at >> 2) % dcs)}`;
    this.#clock = clock;
    this.#cluster = new StatusCluster({ members: members + 1, nodesPerHost: 4, dcOf }, clock);
    const {
      parts,
      view: { metadata: all },
    } = this.#cluster;
    this.#joiner = all.members[members]!;
    const { namespaces } = largeCluster(1);
    const healing = { afterMs: 60_000, spared: [] };
    const state = { ...all, namespaces, healing, minFormat: 8, members: all.members.slice(0, -1) };
    const report = { ...parts.report([]), uptimeMs: 0, diskFreeBytes: 1e14 };
    this.#reports = new Map(
      all.members.map(({ nodeId, name }) => [nodeId, { ...report, nodeId, name }]),
    );
    this.#log = new LogReplica({
      ...{ clock, events: parts.events, metrics: new MetricsRecorder(), buggify: () => false },
      storage: { write: () => nextTurn() },
      stored: { log: logFromSnapshot(state), acceptor: FRESH_ACCEPTOR },
    } as unknown as LogReplicaOptions);
    this.#log.subscribe((view) => (this.#cluster.view = view));
    const fetch = () => Promise.resolve(this.#reports);
    this.#topology = new TopologyAdmin({ ...parts, fetch, recover: fetch });
    this.#repair = new RepairCycle({
      ...{ ...parts, times: { oldest: () => 0 }, hlc: { ownMs: () => 0 } },
      recovery: { isOver: () => true, report: () => undefined },
    } as unknown as ConstructorParameters<typeof RepairCycle>[0]);
    this.#client = new RingCopy({
      clock: { ...clock, monotonicMs: () => clock.monotonicMs() + this.#clientAheadMs },
      fetch: () => nextTurn({ by: { endpoint: {} }, view: this.#cluster.admin.describe() }),
      routesByToken: true,
      taken: () => this.#onRing(),
    } as unknown as RingCopyParts);
  }

  async start(): Promise<void> {
    await this.#update(1);
    await this.#serve();
    await this.#refreshClient();
  }

  operations(): Record<string, () => Promise<unknown>> {
    return {
      'checks for healing': () => this.#checkHealing(),
      'checks for maintenance': () => this.#dryRun({ action: 'maintain', node: 'n9' }),
      'token allocation': () => this.#admit(),
      'plan preview and checks': () => this.#dryRun({ action: 'commit' }),
      'ring change': () => this.#join(),
      'ring for clients': () =>
        eachStep(
          withoutKnownParts(this.#cluster.admin.describe(), { knownDigests: new Uint8Array(0) }),
          nextTurn,
        ),
      'new ring in a client': () => this.#refreshClient(),
      'storing a snapshot': () => this.#update(LIMITS.metadataEntriesKept),
      'preview that moves every range': () =>
        this.#dryRun({ action: 'replicate', namespace: 'default', replication: { dc1: 4 } }),
      'staging 1,000 vnode moves': () => this.#stageMoves(),
    };
  }

  #stageMoves(): Promise<unknown> {
    const { members } = this.#cluster.view.metadata;
    const moves = Array.from({ length: 1_000 }, (_, at) => ({
      token: members[at % members.length]!.tokens[Math.floor(at / members.length)]!,
      to: members[(at + 1) % members.length]!.nodeId,
    }));
    return this.#commit({ kind: 'stage-rebalance', moves });
  }

  async #commit(...changes: MetadataChange[]): Promise<ClusterView> {
    const first = this.#log.epoch() + 1;
    await this.#log.learn(
      changes.map((change, at) => ({ epoch: first + at, id: idOf(first + at), change })),
    );
    return this.#cluster.view;
  }

  async #update(times: number): Promise<void> {
    const member = descriptorOf(this.#cluster.view.metadata.members[0]!);
    for (let i = 0; i < times; i++) await this.#commit({ kind: 'update', member });
  }

  #dryRun(change: TopologyChange): Promise<unknown> {
    return this.#topology.change({ change, commit: false, dryRun: true, checks: 'strict' }, 60_000);
  }

  async #checkHealing(): Promise<void> {
    const { view } = this.#cluster;
    const down = view.metadata.members.slice(8, 12);
    const reports = new Map(this.#reports);
    for (const { nodeId } of down) reports.delete(nodeId);
    const times = { downMs: 0, steadyMs: 0, wallMs: 0 };
    const facts = { view, down, reports, works: () => true, refuses: () => false, ...times };
    const obstacle = await inForeground(this.#clock, obstacleOf(facts).steps());
    assert(obstacle === undefined, `all checks run, but ${String(obstacle)}`);
  }

  #admit(): Promise<unknown> {
    const change = async (decide: Decide) => {
      const join = await decide(this.#cluster.view);
      assert(join !== undefined, 'the node is new');
      return await this.#commit(await nextTurn(join));
    };
    const parts = { driver: { change }, clock: this.#clock, random: new SeededRandom(1) };
    return admitMember(parts, { member: descriptorOf(this.#joiner), vnodes: VNODES }, 60_000);
  }

  async #join(): Promise<void> {
    const plan = (await this.#commit({ kind: 'begin-plan' })).metadata.epoch;
    const tasks = new TaskGroup(this.#cluster.parts.clock);
    const follower = new PlanFollower({
      ...{ ...this.#cluster.parts, ownId: this.#joiner.nodeId, epochOf: () => Infinity },
      ...{ clear: () => nextTurn(), fetch: () => nextTurn(new Map()), tasks },
      metadata: { current: () => this.#log.view(), subscribe: this.#log.subscribe.bind(this.#log) },
      liveness: { ...this.#cluster.parts.liveness, hasFailedLog: () => false },
      repairs: { run: () => nextTurn(), copyLogs: () => nextTurn(), pace: { slowness: () => '' } },
      tracker: { report: () => ({}) },
    } as unknown as PlanFollowerParts);
    follower.start();
    for (const to of ['write-both', 'read-new', 'done'] as const) {
      await this.#serve();
      while (
        follower.report()?.stepEpoch !== this.#log.epoch() ||
        follower.report()?.isDone !== true
      )
        await nextTurn();
      await this.#commit({ kind: 'step-plan', plan, to });
    }
    await this.#serve();
    await tasks.stop();
  }

  /** Plans a request in each namespace, and then reports as the node does to its peers. */
  async #serve(): Promise<void> {
    const { view, parts } = this.#cluster;
    const plans = new ReplicaPlanCache(view, parts.ownId);
    for (const namespace of view.metadata.namespaces) plans.planFor(namespace, 0);
    await nextTurn();
    assert(view.ring.hash !== '', 'a ring has a hash');
    this.#repair.report();
  }

  async #refreshClient(): Promise<void> {
    this.#clientAheadMs += 60_000;
    await new Promise<void>((resolve) => {
      this.#onRing = resolve;
      this.#client.renew();
    });
    this.#client.map?.replicasOf(Uint8Array.of(1), 'default');
  }
}
