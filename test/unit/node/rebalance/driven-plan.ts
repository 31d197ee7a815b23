import type { MetadataChange, NodeId } from '../../../../src/core/metadata/cluster-metadata.js';
import type { PlanReport } from '../../../../src/core/rebalance/plan-views.js';
import type { LivenessState } from '../../../../src/core/views/node-views.js';
import { pause } from '../../../../src/env/pause.js';
import { TaskGroup } from '../../../../src/env/task-group.js';
import { EMPTY_LOG } from '../../../../src/core/metadata/metadata-log.js';
import { PlanDriver, type DriverReport } from '../../../../src/node/rebalance/plan-driver.js';
import { PlanFollower } from '../../../../src/node/rebalance/plan-follower.js';
import type { MetadataService } from '../../../../src/node/services.js';
import { idOf } from '../../../support/metadata/states.js';
import { StoreUnderTest } from '../../../support/store/store-harness.js';
import { fourNodes, ViewsUnderTest } from '../cleanup/views-under-test.js';

/**
 * Runs the plan driver and follower of node 2 of 4 in virtual time. The test controls the other
 * nodes' reports.
 */
export class DrivenPlan {
  readonly views = new ViewsUnderTest(fourNodes());
  readonly states = new Map<NodeId, LivenessState>();
  /** Nodes that are up but can no longer store records (`data`) or apply epochs (`log`). */
  readonly failed = { data: new Set<NodeId>(), log: new Set<NodeId>() };
  /** Number of hints stored on each node. */
  readonly hints = new Map<NodeId, number>();
  /** Whether the hints are paused. All of them are for node 1. */
  areHintsPaused = false;
  /** Nodes that have just started and have not loaded their hints yet. */
  readonly recovering = new Set<NodeId>();
  /**
   * Ranges moved so far by each other node that is still working. A node without an entry is done.
   */
  readonly ranges = new Map<NodeId, number>();
  /** Nodes that do not respond. */
  readonly silent = new Set<NodeId>();
  /** Groups that node 2 has moved. */
  moved = 0;
  /** How long a group takes, and the most that have moved at once. */
  groupMs = 0;
  maxMoving = 0;
  redisConnections = 0;
  readonly driver: PlanDriver;
  readonly #follower: PlanFollower;
  readonly #under: StoreUnderTest;
  readonly #tasks: TaskGroup;

  private constructor(under: StoreUnderTest) {
    this.#under = under;
    const { clock } = under;
    const log = under.log.logger('topology');
    const metadata: MetadataService = {
      syncWithVoters: () => Promise.resolve(),
      current: () => this.views.current(),
      subscribe: (listener) => this.views.subscribe(listener),
      catchUp: async () => this.views.now,
      open: async () => this.views.now,
      change: async (decide) => {
        const change = await decide(this.views.now);
        if (change !== undefined) this.views.change(change);
        return this.views.now;
      },
    };
    const common = {
      ...{ ownId: idOf(2), clock, log, metadata, tasks: (this.#tasks = new TaskGroup(clock)) },
      liveness: {
        stateOf: (nodeId: NodeId) => this.states.get(nodeId) ?? 'up',
        hasFailed: (nodeId: NodeId) => this.failed.data.has(nodeId) || this.failed.log.has(nodeId),
        hasFailedLog: (nodeId: NodeId) => this.failed.log.has(nodeId),
      },
      peers: { nameOf: (nodeId: NodeId) => `n${Number.parseInt(nodeId, 16)}` },
      epochOf: () => this.views.now.metadata.epoch,
    };
    let started = 0;
    this.#follower = new PlanFollower({
      tracker: { add: () => undefined, report: () => ({ movedBytes: 0 }) },
      ...common,
      repairs: {
        pace: { slowness: () => '' },
        copyLogs: async () => undefined,
        run: async () => {
          this.maxMoving = Math.max(this.maxMoving, ++started - this.moved);
          if (this.groupMs > 0) await pause(clock, this.groupMs, this.#tasks.signal);
          this.moved += 1;
          return 'alone';
        },
      },
      events: { emit: () => undefined },
      clear: async () => undefined,
      fetch: async () => new Map(),
    });
    this.driver = new PlanDriver({
      ...common,
      fetch: async () => {
        const queried = [1, 2, 3, 4].map(idOf).filter((nodeId) => !this.silent.has(nodeId));
        return new Map(queried.map((nodeId) => [nodeId, this.#reportOf(nodeId)]));
      },
      metadataLog: () => EMPTY_LOG,
      hasDriven: (plan) => this.#follower.hasDriven(plan),
    });
  }

  static async open(...changes: readonly MetadataChange[]): Promise<DrivenPlan> {
    const plan = new DrivenPlan(await StoreUnderTest.open());
    plan.views.change(...changes);
    return plan;
  }

  start(): void {
    this.#follower.start();
    this.driver.start();
  }

  async advance(ms: number): Promise<void> {
    await this.#under.scheduler.advance(ms);
  }

  get step(): string | undefined {
    return this.views.now.metadata.plan?.step;
  }

  async stop(): Promise<void> {
    await this.#tasks.stop();
  }

  #reportOf(nodeId: NodeId): DriverReport {
    const done: PlanReport = {
      plan: this.views.now.metadata.plan?.id ?? 0,
      stepEpoch: this.views.now.metadata.plan?.stepEpoch ?? 0,
      ...{ isDone: !this.ranges.has(nodeId), ranges: 9, movedBytes: 0 },
      rangesDone: this.ranges.get(nodeId) ?? 0,
      ...{ waitsFor: '', streams: [], slowedBy: '' },
    };
    const count = this.hints.get(nodeId) ?? 0;
    const planReport = nodeId === idOf(2) ? this.#follower.report() : done;
    const hintsRecovered = !this.recovering.has(nodeId);
    const state = this.areHintsPaused ? 'paused' : 'waiting';
    const hints = hintsRecovered ? [{ target: idOf(1), count, state } as const] : [];
    const redis = { address: '', connections: this.redisConnections, commandsPerSecond: 0 };
    return { planReport, hintsRecovered, hints, redis: nodeId === idOf(4) ? redis : undefined };
  }
}
