import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { PlanReport } from '../../core/rebalance/plan-views.js';
import type { EventSink } from '../../core/views/event-views.js';
import type { NodeReport } from '../../core/views/node-views.js';
import type { NodeEnv } from '../../env/env.js';
import type { TaskGroup } from '../../env/task-group.js';
import { clearOnce, type ClearedSlotsParts } from '../rebalance/cleared-slots.js';
import { Healer } from '../rebalance/healer.js';
import { PlanDriver, type PlanDriverParts } from '../rebalance/plan-driver.js';
import { PlanFollower } from '../rebalance/plan-follower.js';
import { PlanTracker, type PlanTrackerParts } from '../rebalance/plan-tracker.js';
import { TopologyAdmin, type TopologyAdminParts } from '../rebalance/topology-admin.js';
import { topologyMetrics } from '../rebalance/topology-metrics.js';
import type { GroupRepairs } from '../repair/group-repair.js';
import { ClusterReports, reportsIn } from '../reports/cluster-reports.js';
import type { LivenessService, MetadataService, PeerDirectory } from '../services.js';

/** The dependencies of the rebalance services. */
export interface TopologyResources {
  readonly env: NodeEnv;
  readonly ownId: NodeId;
  readonly metadata: MetadataService;
  readonly liveness: LivenessService &
    PlanDriverParts['liveness'] & { epochOf(nodeId: NodeId): number };
  readonly peers: PeerDirectory;
  readonly events: EventSink;
  readonly repairs: GroupRepairs;
  readonly store: ClearedSlotsParts['store'];
  readonly clear: ClearedSlotsParts['clear'];
  readonly recover: TopologyAdminParts['recover'];
  /** Builds this node's report. */
  readonly report: () => NodeReport;
  readonly tasks: TaskGroup;
}

/** The services that execute plans. */
export interface TopologyServices {
  /**
   * Returns this node's progress on the running plan and, if it is the driver, what blocks the next
   * step.
   */
  report(): {
    readonly report: PlanReport | undefined;
    readonly waitsFor: string;
    readonly stalledMs: number;
    readonly healing: NodeReport['healing'];
  };
  readonly admin: TopologyAdmin;
  start(): void;
}

/** Creates the plan follower and driver without starting them. */
export function wireTopology(resources: TopologyResources): TopologyServices {
  const { env, liveness, report } = resources;
  const { clock } = env;
  const log = env.log.child('topology');
  const epochOf = (nodeId: NodeId): number => liveness.epochOf(nodeId);
  const reports = new ClusterReports({ ...resources, clock });
  // Always query every member, because concurrent callers share the result.
  const fetchAll = async (): Promise<ReadonlyMap<NodeId, NodeReport>> => {
    const members = resources.metadata.current()?.metadata.members ?? [];
    const there = members.filter(({ state }) => state !== 'removed');
    return reportsIn(await reports.fetch(there.map(({ nodeId }) => nodeId)));
  };
  const fetch: PlanTrackerParts['fetch'] = async (nodeIds) =>
    reportsIn(await reports.fetch(nodeIds));
  const tracker = new PlanTracker({ ...resources, clock, log, fetch });
  const healer = new Healer({ ...resources, clock, log, reports });
  const follower = new PlanFollower({
    tracker,
    ...resources,
    clock,
    clients: env.clients,
    log,
    epochOf,
    clear: (slots, signal) => clearOnce({ ...resources, clock }, slots, signal),
  });
  const hasDriven = follower.hasDriven.bind(follower);
  const driver = new PlanDriver({ ...resources, clock, log, epochOf, fetch, hasDriven });
  const admin = new TopologyAdmin({
    ...resources,
    clock,
    fetch: fetchAll,
    tracker,
    name: () => report().name,
  });
  topologyMetrics(env.metrics, {
    plan: () => resources.metadata.current()?.metadata.plan,
    report: () => follower.report(),
    stalledMs: () => driver.stalledMs,
    healAfterMs: () => resources.metadata.current()?.metadata.healing?.afterMs ?? 0,
  });
  return {
    admin,
    report: () => ({
      report: follower.report(),
      waitsFor: driver.waitsFor,
      stalledMs: driver.stalledMs,
      healing: healer.report(),
    }),
    start: () => {
      follower.start();
      driver.start();
      tracker.start();
      healer.start();
    },
  };
}
