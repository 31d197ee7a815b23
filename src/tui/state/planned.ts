import type { PlanNodeView, TopologyView } from '../../core/rebalance/topology-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { shownFacts, type State } from './state.js';

/** Whether a node becomes a new owner or gives up all its ranges. */
export type Planned = 'joins' | 'leaves';

/** Returns the nodes that join or leave in the running plan or the staged changes. */
export function plannedNodes({ plan, staged }: StatusView): ReadonlyMap<string, Planned> {
  const planned = new Map<string, Planned>();
  for (const { kind, node, replaces } of [
    ...(plan?.changes ?? []),
    ...(plan?.interrupted?.changes ?? []),
    ...staged,
  ]) {
    if (kind === 'replication' || kind === 'rebalance') continue;
    planned.set(node, kind === 'join' || kind === 'replace' ? 'joins' : 'leaves');
    if (kind === 'replace') planned.set(replaces, 'leaves');
  }
  return planned;
}

/** Whether a plan is running or changes are staged. */
export function isChanging({ plan, staged }: StatusView): boolean {
  return plan !== undefined || staged.length > 0;
}

/** Returns the fetched topology if it matches the current plan or staged changes. */
export function topologyOf(state: State): TopologyView | undefined {
  const { tick, jobs } = shownFacts(state);
  const { topology } = jobs;
  if (tick === undefined || topology === undefined) return undefined;
  const { plan, staged } = tick.status;
  if (topology.plan?.id !== plan?.id) return undefined;
  // Staged changes do not matter while a plan is running.
  const isSame = plan !== undefined || textsOf(topology.staged) === textsOf(staged);
  return isSame ? topology : undefined;
}

function textsOf(changes: StatusView['staged']): string {
  return changes.map(({ text }) => text).join();
}

/** Returns each node's part in the topology change, by name. Empty until fetched. */
export function planNodes(state: State): ReadonlyMap<string, PlanNodeView> {
  const nodes = topologyOf(state)?.preview?.nodes ?? [];
  return new Map(nodes.map((node) => [node.node, node]));
}
