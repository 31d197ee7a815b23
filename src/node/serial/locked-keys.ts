import { decodeLedger } from '../../core/serial/ledger.js';
import type { OperationContext } from '../routing/operation-context.js';
import type { Lane, Lanes } from './lanes.js';
import { missingQuorumOf } from './quorum-checks.js';
import { votersOf } from './voters.js';

/**
 * Counts the keys that would be available, if a transaction whose decider has no quorum had not
 * locked them. Each partition is counted by its first live voter, so the nodes' counts add up.
 */
export function countLockedKeys(context: OperationContext, lanes: Lanes): number {
  const { members = [], namespaces = [] } = context.metadata.current()?.metadata ?? {};
  if (members.every(({ nodeId }) => context.router.isAlive(nodeId))) return 0;
  let count = 0;
  for (const lane of lanes.unfinished()) {
    const { namespace } = lane.address;
    const { intents } = decodeLedger(lane.lastLedger);
    if (intents.length === 0 || !namespaces.some(({ id }) => id === namespace)) continue;
    if (!isCountedHere(context, lane)) continue;
    for (const { decider: partition, reads, writes } of intents)
      if (partition && missingQuorumOf(context, { namespace, partition }) !== undefined)
        count += reads.length + writes.length;
  }
  return count;
}

function isCountedHere({ plans, router }: OperationContext, { address }: Lane): boolean {
  const { plan, isVoter, isQuorum } = votersOf(plans(), address);
  const alive = router.aliveOf(plan);
  const first = plan.replicas.find((_, replica) => isVoter[replica] && alive[replica]);
  return first?.nodeId === router.ownId && isQuorum((replica) => alive[replica] === true);
}
