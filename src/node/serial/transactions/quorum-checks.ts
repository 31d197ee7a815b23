import { KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { tokenOf } from '../../../core/ring/token.js';
import type { Intent } from '../../../core/serial/lock-table.js';
import type { PartitionId } from '../../../core/serial/state-format.js';
import { within } from '../../../env/within.js';
import { assert } from '../../../stdx/assert.js';
import { equalBytes, hex32 } from '../../../stdx/bytes.js';
import { describeReports, findUnavailable, unavailable } from '../../routing/explain.js';
import type { OperationContext } from '../../routing/operation-context.js';
import { votersOf, type Voters } from '../paxos/voters.js';
import { SERIAL_LIMITS } from '../serial-limits.js';

/** Returns KV_UNAVAILABLE if too few of a partition's voters are alive. @throws KvError */
export function missingQuorumOf(
  context: OperationContext,
  place: PartitionId,
): KvError | undefined {
  const { router } = context;
  const { plan, requirement } = votersAt(context, place);
  const short = findUnavailable(requirement, router.aliveOf(plan));
  return short && unavailable('write', short, router.replicaLiveness(plan));
}

/**
 * Returns how many of a partition's voters answer this node now. A frozen node counts as alive for
 * seconds, but it stops answering at once.
 * @param graceMs how long a voter may have been silent, and still count
 * @throws KvError
 */
export function answeringVotersOf(
  context: OperationContext,
  place: PartitionId,
  graceMs = 0,
): 'all' | 'quorum' | 'too few' {
  const { router, clock } = context;
  const { plan, isVoter, isQuorum } = votersAt(context, place);
  const nowMs = clock.monotonicMs();
  const answers = (replica: number): boolean => {
    const { nodeId } = plan.replicas[replica]!;
    return router.livenessOf(nodeId).state === 'up' && router.silentAtMs(nodeId) + graceMs > nowMs;
  };
  if (isVoter.every((votes, replica) => !votes || answers(replica))) return 'all';
  return isQuorum(answers) ? 'quorum' : 'too few';
}

/**
 * Waits for a read or a step of one partition, but not for frozen voters. A call may have many seconds
 * for its work, and would otherwise spend them here.
 * @throws KvError
 */
export function unlessFrozen<T>(
  context: OperationContext,
  task: PartitionId & { readonly deadlineMs?: number | undefined },
  work: Promise<T>,
): Promise<T> {
  const { clock } = context;
  if ((task.deadlineMs ?? 0) <= clock.monotonicMs() + LIMITS.requestMs) return work;
  const { pollMs, silentMs } = SERIAL_LIMITS.frozen;
  const watch = async (): Promise<T> => {
    for (;;) {
      const result = await within(clock, pollMs, work);
      if (result !== undefined) return result;
      if (answeringVotersOf(context, task, silentMs) !== 'too few') continue;
      const message = 'unavailable: too many replicas of a key have stopped answering';
      throw (
        missingQuorumOf(context, task) ??
        new KvError('KV_UNAVAILABLE', message, { hints: ['kv status'] })
      );
    }
  };
  return watch();
}

/**
 * Returns the error for forwarded work if this node is cut off from the partition's voters. The sender may
 * still reach them, and would otherwise wait here until its deadline.
 * @throws KvError
 */
export function cutOffFrom(context: OperationContext, place: PartitionId): KvError | undefined {
  if (answeringVotersOf(context, place) !== 'too few') return undefined;
  const { router } = context;
  const { plan, isQuorum } = votersAt(context, place);
  // Slow disks, or a pause of this node, also make voters seem silent. But such voters answer a new read.
  const read = { namespace: place.namespace, key: place.partition };
  const waitsMs = plan.replicas.map(({ nodeId }) =>
    router.isAlive(nodeId) ? router.probe(nodeId, read) : Infinity,
  );
  if (isQuorum((replica) => waitsMs[replica]! < SERIAL_LIMITS.cutOff.silentMs)) return undefined;
  const message = 'unavailable: an owner of a key cannot reach enough of its replicas';
  return new KvError('KV_UNAVAILABLE', message, { reason: 'cut-off', hints: ['kv status'] });
}

/** Runs a forwarded step, and waits for it only while this node is not cut off. @throws KvError */
export async function unlessCutOff<T>(
  context: OperationContext,
  place: PartitionId,
  start: () => Promise<T>,
): Promise<T> {
  const { pollMs } = SERIAL_LIMITS.cutOff;
  let work: Promise<T> | undefined;
  for (;;) {
    const error = cutOffFrom(context, place);
    if (error !== undefined) throw error;
    const result = await within(context.clock, pollMs, (work ??= start()));
    if (result !== undefined) return result;
  }
}

/** Returns the error for the waiters of an intent whose decider has no quorum. @throws KvError */
export function lostDeciderOf(
  context: OperationContext,
  { namespace, partition }: PartitionId,
  { decider }: Intent,
): KvError | undefined {
  if (decider === undefined || equalBytes(decider, partition)) return undefined;
  const missing = missingQuorumOf(context, { namespace, partition: decider });
  if (missing === undefined) return undefined;
  const plans = context.plans();
  assert(plans !== undefined, 'a node that knows voters has a ring');
  const { start, end } = plans.view.ring.rangeOf(tokenOf(decider));
  const range = `0x${hex32(start)}..0x${hex32(end)}`;
  const { code, replicas, hints } = missing;
  const brief = `a transaction has locked the key, and waits for the range ${range}, which has no quorum`;
  const message = `unavailable: ${brief} (${describeReports(replicas)})`;
  return new KvError(code, message, { brief, replicas, hints });
}

function votersAt({ plans }: OperationContext, { namespace, partition }: PartitionId): Voters {
  return votersOf(plans(), { namespace, token: tokenOf(partition) });
}
