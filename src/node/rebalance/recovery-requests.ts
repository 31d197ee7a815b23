import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { majority, recoveryVoters } from '../../core/metadata/voters.js';
import { faultOf, linkFailureOf, remedyText } from '../../core/views/link-failures.js';
import { namesText } from '../../stdx/wording.js';
import type { ContextParts } from '../services.js';
import { nodesThatSee } from './plan-checks.js';
import type { PlanInputs } from './plan-preview.js';

/**
 * Refuses to continue without a node that rejects this node's connections. Such a node is running,
 * so the cluster would fork. The exceptions are a node whose own fault breaks the link, such as a
 * revoked certificate, and one that has already forked.
 */
export function refuseShutOut(
  nodeIds: readonly NodeId[],
  { peers, name }: ContextParts<'peers'> & { readonly name: string },
): void {
  for (const nodeId of nodeIds) {
    const error = peers.linkTo(nodeId)?.failure()?.error;
    const failure = error && linkFailureOf(error, name);
    if (failure === undefined || failure.cause === 'other-history') continue;
    if (faultOf(failure) !== 'own' && faultOf(failure) !== 'either') continue;
    const to = peers.nameOf(nodeId);
    throw refused(`${to} is alive, but ${remedyText(failure, { from: 'this node', to })}`);
  }
}

/**
 * Chooses the electorate and the new voters after a majority of voters is permanently lost.
 * @throws KvError KV_PLAN_REFUSED if the majority is not lost, if liveness is uncertain, or if at
 * most half of the members are up and `isMinorityMeant` is false
 */
export function afterLostVoters(
  { metadata }: ClusterView,
  { stateOf, reports, abstains }: PlanInputs & { readonly abstains: (id: NodeId) => boolean },
  isMinorityMeant: boolean,
): { readonly participants: readonly NodeId[]; readonly voters: readonly NodeId[] } {
  const present = metadata.members.filter(({ state }) => state !== 'removed');
  const nameOf = (id: NodeId): string => present.find(({ nodeId }) => nodeId === id)?.name ?? id;
  const total = metadata.voters.length;
  const alive = metadata.voters.filter((id) => stateOf(id) !== 'down');
  if (alive.filter((id) => !abstains(id)).length >= majority(total))
    throw refused(
      `${alive.length} of ${total} voters are alive (${alive.map(nameOf).join(' ')}) and a majority is ${majority(total)}: no recovery is needed`,
    );
  const unsure = present.filter(({ nodeId }) => stateOf(nodeId) === 'suspect');
  if (unsure.length > 0)
    throw refused(
      `${namesOf(unsure)} may still be alive: wait until every node is marked up or down`,
    );
  const live = present.filter(({ nodeId }) => stateOf(nodeId) === 'up');
  const silent = live.filter(({ nodeId }) => !reports.has(nodeId));
  if (silent.length > 0)
    throw refused(`${namesOf(silent)} did not respond, and all live nodes must agree`);
  for (const voter of metadata.voters.filter((id) => !alive.includes(id))) {
    const observers = nodesThatSee(voter, reports);
    if (observers.length > 0)
      throw refused(
        `${nameOf(voter)} is alive according to ${namesText(observers)}: its vote still counts`,
      );
  }
  if (live.length * 2 <= present.length && !isMinorityMeant)
    throw new KvError(
      'KV_PLAN_REFUSED',
      `only ${live.length} of ${present.length} nodes are up: the others may still be running behind a network partition`,
      { hints: ['kv status', '--minority'] },
    );
  return { participants: live.map(({ nodeId }) => nodeId), voters: recoveryVoters(live) };
}

function namesOf(nodes: readonly { readonly name: string }[]): string {
  return namesText(nodes.map(({ name }) => name));
}

function refused(message: string): KvError {
  return new KvError('KV_PLAN_REFUSED', message, { hints: ['kv status'] });
}
