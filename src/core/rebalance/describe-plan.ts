import { unreachable } from '../../stdx/unreachable.js';
import { namesText } from '../../stdx/wording.js';
import type { ClusterMetadata, PlanEnd } from '../metadata/cluster-metadata.js';
import type { PlannedChange, PlanStep } from './topology-plan.js';

/** Summarises the running plan in one line: `n4 joins, n2 leaves`. */
export function describePlan(state: ClusterMetadata): string {
  return summaryOf((state.plan?.changes ?? []).map((change) => describePlanned(state, change)));
}

/** Joins the summaries of a plan's changes, of which there may be one for each of many nodes. */
export function summaryOf(texts: readonly string[]): string {
  return texts.length === 0 ? 'no range moves' : namesText(texts, { separator: ', ' });
}

/**
 * Summarises one change: `n4 joins`. The text is stored in metadata snapshots and compared on
 * commit, so it must stay the same across releases.
 */
export function describePlanned(
  { members, namespaces }: Pick<ClusterMetadata, 'members' | 'namespaces'>,
  change: PlannedChange,
): string {
  const nameOf = (id: string): string => members.find(({ nodeId }) => nodeId === id)?.name ?? id;
  switch (change.kind) {
    case 'join':
      return change.replaces === undefined
        ? `${nameOf(change.nodeId)} joins`
        : `${nameOf(change.nodeId)} replaces ${nameOf(change.replaces)}`;
    case 'leave':
      if (change.isForgotten === true) return `${nameOf(change.nodeId)} is forgotten`;
      return `${nameOf(change.nodeId)} ${change.isDead ? 'is removed' : 'leaves'}`;
    case 'rack':
      return `${nameOf(change.nodeId)} moves to rack ${change.rack}`;
    case 'rebalance':
      return `${change.moves.length} ${change.moves.length === 1 ? 'vnode changes' : 'vnodes change'} hands`;
    case 'replication': {
      const name = namespaces.find(({ id }) => id === change.namespace)?.name ?? change.namespace;
      const copies = Object.entries(change.replication).map(([dc, count]) => `${dc}=${count}`);
      const home = change.home === undefined ? '' : ` and home ${change.home}`;
      return `namespace ${name} has ${copies.join(' ')} copies${home}`;
    }
    default:
      return unreachable(change);
  }
}

/** Explains a plan's step or outcome. */
export function describeStep(step: PlanStep | PlanEnd): string {
  switch (step) {
    case 'prepare':
      return 'new owners clear stale data';
    case 'write-both':
      return 'reads and writes go to old and new owners';
    case 'read-new':
      return 'reads go to the new owners';
    case 'done':
      return 'the ring has changed';
    case 'cancelled':
      return 'cancelled, the ring is unchanged';
    default:
      return unreachable(step);
  }
}
