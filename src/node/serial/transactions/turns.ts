import type { SnapshotRequest } from '../../../core/operations.js';
import type { PartitionSnapshot } from '../../../core/snapshot.js';
import { assert } from '../../../stdx/assert.js';
import { hasFeature } from '../../routing/operation-context.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import { stepDeadlineMs, type AttemptParts, type CallTask } from './attempt.js';
import type { Participant } from './participants.js';
import { eachPartition } from './resolver.js';
import type { TransactionCoordinator } from './transaction-coordinator.js';

interface TurnParts extends Pick<AttemptParts, 'context' | 'step' | 'resolver'> {
  readonly transactions: TransactionCoordinator;
}

interface TurnQuery extends Pick<SnapshotRequest, 'keysOnly'> {
  readonly turn: NonNullable<SnapshotRequest['turn']>;
  readonly participants: readonly Participant[];
  /** Receives what each reservation has read. @throws KvError */
  readonly onRead: (participant: Participant, snapshot: PartitionSnapshot) => void;
}

/**
 * Reserves and reads the keys of a turn. Like a commit, it takes its quiet partitions first, then the busiest,
 * and then the rest. So rivals stand in one line, and hold no busy key meanwhile. A key that the turn only tests is reserved too: a plain read
 * could wait for an intent whose call waits for this turn.
 * @returns the partition that was read after all others, if there is one
 * @throws KvError
 */
export async function takeTurn(
  { context, step, resolver, transactions }: TurnParts,
  task: CallTask,
  { turn, participants, keysOnly, onRead }: TurnQuery,
): Promise<Participant | undefined> {
  const { hlc, router, clock } = context;
  const holder = {
    attempt: hlc.issue('order'),
    age: turn.age,
    holdMs: Math.min(turn.holdMs, SERIAL_LIMITS.turnMs),
    coordinator: router.ownId,
    decider: undefined,
  };
  const reserved = (hasFeature(context, 'sharedLocks') ? turn.reserved : undefined) ?? Infinity;
  const wanted = participants.filter(({ ranks }) => ranks[0]! < Math.max(1, reserved));
  const { namespace } = task;
  const { busiest, quiet } = transactions.roles.rankingOf({ namespace, participants: wanted });
  const held = new Set<Participant>();
  const exclusive = new Set(wanted);
  const none = { conditions: [], writes: [], ranks: [], call: undefined, fromMs: undefined };
  const reserve = async (participant: Participant): Promise<void> => {
    const { partition, reads } = participant;
    const part = { reads, keysOnly, turn: turn.age, passedMs: 0, ...none };
    const result = await step(
      { ...task, partition, deadlineMs: stepDeadlineMs(task, clock.monotonicMs()) },
      {
        kind: 'intend',
        part,
        mayWound: participant !== busiest || quiet.length > 0,
        isShared: !exclusive.has(participant),
        ...holder,
      },
    );
    assert(result.kind === 'held' && result.snapshot !== undefined, 'a reservation reads its keys');
    held.add(participant);
    onRead(participant, result.snapshot);
  };
  await transactions.checkQuorums(task, participants);
  try {
    await eachPartition(quiet, reserve);
    await reserve(busiest);
    const rest = participants.filter((one) => !held.has(one));
    await eachPartition(rest, reserve);
    return rest.length > 1 ? undefined : (rest[0] ?? busiest);
  } catch (error) {
    resolver.giveUp(namespace, holder.attempt, [...held]);
    throw error;
  }
}
