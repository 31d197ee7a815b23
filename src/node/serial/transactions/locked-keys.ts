import { decodeLockTable } from '../../../core/serial/lock-table.js';
import type { OperationContext } from '../../routing/operation-context.js';
import type { Register, Registers } from '../paxos/registers.js';
import { missingQuorumOf } from './quorum-checks.js';
import { votersOf } from '../paxos/voters.js';

/**
 * Counts the keys that would be available, if a transaction whose decider has no quorum had not
 * locked them. Each partition is counted by its first live voter, so the nodes' counts add up.
 */
export function countLockedKeys(context: OperationContext, registers: Registers): number {
  const { members = [], namespaces = [] } = context.metadata.current()?.metadata ?? {};
  if (members.every(({ nodeId }) => context.router.isAlive(nodeId))) return 0;
  let count = 0;
  for (const register of registers.unfinished()) {
    const { namespace } = register.address;
    const { intents } = decodeLockTable(register.lastLockTable);
    if (intents.length === 0 || !namespaces.some(({ id }) => id === namespace)) continue;
    if (!isCountedHere(context, register)) continue;
    for (const { decider: partition, reads, writes } of intents)
      if (partition && missingQuorumOf(context, { namespace, partition }) !== undefined)
        count += reads.length + writes.length;
  }
  return count;
}

function isCountedHere({ plans, router }: OperationContext, { address }: Register): boolean {
  const { plan, isVoter, isQuorum } = votersOf(plans(), address);
  const alive = router.aliveOf(plan);
  const first = plan.replicas.find((_, replica) => isVoter[replica] && alive[replica]);
  return first?.nodeId === router.ownId && isQuorum((replica) => alive[replica] === true);
}
