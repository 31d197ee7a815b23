import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import { describePlanned } from '../../core/rebalance/describe-plan.js';
import { streamRateOf } from '../../core/rebalance/plan-entries.js';
import type { PlanProgress } from '../../core/rebalance/plan-views.js';
import type { PlannedChange } from '../../core/rebalance/topology-plan.js';
import type { PlannedChangeView, TopologyView } from '../../core/rebalance/topology-views.js';
import type { NodeReport } from '../../core/views/node-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { assert } from '../../stdx/assert.js';
import { replaceAdvice, type ReplaceAdvice } from '../../wording/replace-advice.js';
import type { LivenessService } from '../services.js';
import { driverOf } from './driver-choice.js';

/** The liveness and node reports needed to display a plan. */
export interface PlanWitness extends Pick<LivenessService, 'stateOf'> {
  readonly reportOf: (nodeId: NodeId) => NodeReport | undefined;
  readonly progress?: PlanProgress | undefined;
}

/** Returns the staged changes and the running plan in human-readable form. */
export function plannedViews(
  state: ClusterMetadata,
  witness: PlanWitness,
): Pick<TopologyView, 'staged' | 'plan' | 'streamBytesPerSecond'> {
  const { plan, staged = [] } = state;
  const viewsOf = (changes: readonly PlannedChange[]): readonly PlannedChangeView[] =>
    changes.map((change) => changeView(state, change));
  const driver = driverOf(state, {
    stateOf: (nodeId) => witness.stateOf(nodeId),
    // Use the node's own report.
    hasFailed: (nodeId) => witness.reportOf(nodeId)?.ready === false,
  });
  const driverReport = driver === undefined ? undefined : witness.reportOf(driver);
  const nameOf = (nodeId: NodeId | undefined): string =>
    state.members.find((member) => member.nodeId === nodeId)?.name ?? '';
  return {
    staged: viewsOf(staged),
    streamBytesPerSecond: streamRateOf(state),
    plan: plan && {
      id: plan.id,
      step: plan.step,
      paused: plan.paused,
      pausedFor: nameOf(plan.pausedFor),
      changes: viewsOf(plan.changes),
      waitsFor: driverReport?.planWaitsFor ?? '',
      driver: nameOf(driver),
      stalledMs: driverReport?.planStalledMs ?? 0,
      progress: witness.progress,
      isFinal: plan.isFinal,
      interrupted: plan.interrupted && {
        id: plan.interrupted.id,
        changes: viewsOf(plan.interrupted.changes),
      },
    },
  };
}

function changeView(state: ClusterMetadata, change: PlannedChange): PlannedChangeView {
  const nameOf = (nodeId: NodeId): string => {
    const member = state.members.find((one) => one.nodeId === nodeId);
    assert(member !== undefined, 'a planned change refers to a member');
    return member.name;
  };
  const nothing = { node: '', replaces: '', namespace: '', replication: {} };
  const text = describePlanned(state, change);
  if (change.kind === 'replication') {
    const namespace = state.namespaces.find(({ id }) => id === change.namespace)?.name ?? '';
    return {
      ...nothing,
      kind: 'replication',
      namespace,
      replication: change.replication,
      home: change.home,
      text,
    };
  }
  if (change.kind === 'rebalance') return { ...nothing, kind: 'rebalance', text };
  const node = nameOf(change.nodeId);
  if (change.kind === 'rack')
    return { ...nothing, kind: 'rebalance', node, rack: change.rack, text };
  if (change.kind === 'leave')
    return { ...nothing, kind: change.isDead ? 'remove' : 'leave', node, text };
  const replaces = change.replaces === undefined ? '' : nameOf(change.replaces);
  return { ...nothing, kind: replaces === '' ? 'join' : 'replace', node, replaces, text };
}

/** Gives the plan and each node's report on it the same progress. */
export function withProgress(status: StatusView, progress: PlanProgress | undefined): StatusView {
  const { plan } = status;
  if (plan === undefined || progress === undefined) return status;
  const nodes = status.nodes.map((node) => {
    const { report } = node;
    if (report?.planReport === undefined) return node;
    return { ...node, report: { ...report, planReport: { ...report.planReport, progress } } };
  });
  return { ...status, nodes, plan: { ...plan, progress } };
}

/** Suggests a replacement if nodes wait to join beside owners that are down, and no plan runs. */
export function replaceAdviceIn(
  state: ClusterMetadata,
  stateOf: PlanWitness['stateOf'],
): ReplaceAdvice | undefined {
  if (state.staged === undefined || state.plan !== undefined) return undefined;
  const nodes = state.members.map((member) => ({
    membership: member.state,
    liveness: stateOf(member.nodeId),
    maintenance: state.maintenance?.includes(member.nodeId) === true,
    ...member,
  }));
  return replaceAdvice(nodes, plannedViews(state, { stateOf, reportOf: () => undefined }).staged);
}
