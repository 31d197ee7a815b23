import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { majority } from '../../core/metadata/voters.js';
import { isFenced } from '../../core/rebalance/fencing.js';
import { forgottenBy } from '../../core/rebalance/forgotten.js';
import { ownerQuorums } from '../../core/rebalance/owner-quorums.js';
import { departingIn } from '../../core/rebalance/plan-entries.js';
import { isUrgent } from '../../core/rebalance/topology-plan.js';
import type { PlanCheck } from '../../core/rebalance/topology-views.js';
import { each, type Steps } from '../../stdx/steps.js';
import { namesText } from '../../stdx/wording.js';
import { movesOf, type CheckedPlan, type PlanInputs } from './plan-preview.js';

/** Why a plan may need a node. The first that applies is reported. */
const NEEDS = {
  leaver: 'must hand over data',
  receiver: 'would receive data',
  source: 'some moving ranges have no other complete source',
  quorum: 'some moving ranges would have no quorum',
  voter: 'the voters have no majority',
  partner: 'would take part in moving data',
} as const;

/** Checks that the plan needs no node that is down or silent. */
export function* upCheck(plan: CheckedPlan, inputs: PlanInputs): Steps<PlanCheck> {
  const { stateOf, reports, claimants = [] } = inputs;
  const exempt = new Set(departingIn(plan.changes.filter(isUrgent)));
  for (const { nodeId } of claimants) exempt.add(nodeId);
  const members = plan.view.metadata.members.filter(({ state }) => state !== 'removed');
  const absent = members.filter(
    ({ nodeId }) => !exempt.has(nodeId) && (stateOf(nodeId) !== 'up' || !reports.has(nodeId)),
  );
  if (absent.length === 0)
    return {
      name: 'up',
      passed: true,
      message: `all ${exempt.size === 0 ? '' : 'other '}nodes are up`,
    };
  const needed = yield* needsOf(plan, new Set(absent.map(({ nodeId }) => nodeId)), inputs);
  const textOf = (some: typeof absent): string => {
    const isSilent = some.some(({ nodeId }) => stateOf(nodeId) === 'up');
    const [one, many] = isSilent
      ? ['does not respond', 'do not respond']
      : ['is not up', 'are not up'];
    return `${namesText(some.map(({ name }) => name))} ${some.length === 1 ? one : many}`;
  };
  const all = Object.values(NEEDS);
  const reasons = all.flatMap((why) => {
    const some = absent.filter(({ nodeId }) => all.find((one) => needed.has(nodeId + one)) === why);
    return some.length === 0 ? [] : [`${textOf(some)}, and ${why}`];
  });
  const message = reasons.join('; ') || `${textOf(absent)}, which does not endanger the plan`;
  return { name: 'up', passed: reasons.length === 0, message };
}

/**
 * Returns why the plan needs absent nodes. Each item is a node id followed by a text of `NEEDS`.
 */
function* needsOf(
  { view, changes }: CheckedPlan,
  absent: ReadonlySet<NodeId>,
  { stateOf, reports }: PlanInputs,
): Steps<ReadonlySet<string>> {
  const { members, voters } = view.metadata;
  const needed = new Set<string>();
  const need = (why: keyof typeof NEEDS, nodeIds: readonly NodeId[]): void => {
    for (const nodeId of nodeIds) if (absent.has(nodeId)) needed.add(nodeId + NEEDS[why]);
  };
  const isUp = (id: NodeId): boolean => stateOf(id) === 'up' && !absent.has(id);
  const does = (id: NodeId): boolean =>
    isUp(id) && reports.get(id)?.ready !== false && reports.get(id)?.recovery === undefined;
  const dcs = new Map(members.map(({ nodeId, dc }) => [nodeId, dc]));
  const forgotten = forgottenBy(view.metadata, changes);
  const facts = {
    does,
    dcOf: (id: NodeId) => dcs.get(id) ?? '',
    isForgotten: (id: NodeId) => forgotten.has(id),
  };
  const quorumsOf = ownerQuorums(view.metadata);
  for (const one of changes)
    if (one.kind === 'join' || one.kind === 'leave')
      need(one.kind === 'join' ? 'receiver' : 'leaver', [one.nodeId]);
  if (voters.filter(isUp).length < majority(voters.length)) need('voter', voters);
  for (const { namespaces, pieces } of yield* movesOf(view))
    yield* each(pieces, ({ old, next }) => {
      const missing = [...old, ...next].filter((id) => absent.has(id));
      if (missing.length === 0) return;
      need(
        'receiver',
        missing.filter((id) => !old.includes(id)),
      );
      // A transfer leaves out an owner that is down, but waits for one that seems to be up.
      need(
        'partner',
        missing.filter((id) => stateOf(id) === 'up'),
      );
      if (!isFenced({ old, next, write: old, read: old }, facts)) need('source', missing);
      for (const quorum of namespaces.flatMap((one) => quorumsOf(one, { old, next })))
        if (quorum.nodeIds.filter(does).length < quorum.needed) need('quorum', quorum.nodeIds);
    });
  return needed;
}
