import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { NodeReport } from '../../core/views/node-views.js';
import type { Membership } from '../membership/membership.js';
import { clearOnce, type ClearedSlotsParts } from '../rebalance/cleared-slots.js';
import { Healer } from '../rebalance/healer.js';
import { PlanDriver, type PlanDriverParts } from '../rebalance/plan-driver.js';
import { PlanFollower } from '../rebalance/plan-follower.js';
import { PlanTracker, type PlanTrackerParts } from '../rebalance/plan-tracker.js';
import { TopologyAdmin, type TopologyAdminParts } from '../rebalance/topology-admin.js';
import { topologyMetrics } from '../rebalance/topology-metrics.js';
import type { GroupRepairs } from '../repair/group-repair.js';
import { ClusterReports, reportsIn } from '../reports/cluster-reports.js';
import type { NodeContext } from '../services.js';
import type { ReportParts } from '../views/node-report.js';
import type { OpenedNode } from './open-node.js';

interface TopologyParts {
  readonly liveness: Membership;
  readonly repairs: GroupRepairs;
  readonly clear: ClearedSlotsParts['clear'];
  readonly metadata: {
    readonly recover: TopologyAdminParts['recover'];
    readonly appliedLog: PlanDriverParts['metadataLog'];
  };
  /** Builds this node's report. */
  readonly report: () => NodeReport;
}

/** The services that execute plans. */
export interface TopologyServices {
  readonly tracker: Pick<PlanTracker, 'noteReported'>;
  /** Returns this node's progress on the plan and, on the driver, what blocks the next step. */
  readonly report: ReportParts['plan'];
  readonly admin: TopologyAdmin;
  start(): void;
}

/** Creates the plan follower and driver without starting them. */
export function wireTopology(
  base: NodeContext,
  { store }: OpenedNode,
  parts: TopologyParts,
): TopologyServices {
  const node = { ...base, log: base.log.child('topology') };
  const { clock, metadata } = node;
  const { liveness, repairs, clear, report } = parts;
  const recover = parts.metadata.recover.bind(parts.metadata);
  const metadataLog = parts.metadata.appliedLog.bind(parts.metadata);
  const epochOf = (nodeId: NodeId): number => liveness.epochOf(nodeId);
  const reports = new ClusterReports({ ...node, report });
  // Always query every member, because concurrent callers share the result.
  const fetchAll = async (): Promise<ReadonlyMap<NodeId, NodeReport>> => {
    const members = metadata.current()?.metadata.members ?? [];
    const present = members.filter(({ state }) => state !== 'removed');
    return reportsIn(await reports.fetch(present.map(({ nodeId }) => nodeId)));
  };
  const fetch: PlanTrackerParts['fetch'] = async (nodeIds) =>
    reportsIn(await reports.fetch(nodeIds));
  const tracker = new PlanTracker({ ...node, store, fetch });
  const healer = new Healer({ ...node, reports });
  const follower = new PlanFollower({
    ...node,
    liveness,
    repairs,
    tracker,
    epochOf,
    fetch,
    clear: (slots, signal) => clearOnce({ store, clock, clear }, slots, signal),
  });
  const hasDriven = follower.hasDriven.bind(follower);
  const driver = new PlanDriver({ ...node, liveness, epochOf, fetch, hasDriven, metadataLog });
  const admin = new TopologyAdmin({ ...node, fetch: fetchAll, tracker, recover });
  topologyMetrics(node.metrics, {
    plan: () => metadata.current()?.metadata.plan,
    report: () => follower.report(),
    stalledMs: () => driver.stalledMs,
    healAfterMs: () => metadata.current()?.metadata.healing?.afterMs ?? 0,
  });
  return {
    tracker,
    admin,
    report: () => ({
      report: follower.report(),
      waitsFor: driver.waitsFor,
      stalledMs: driver.stalledMs,
      measuredRate: tracker.measuredRate,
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
