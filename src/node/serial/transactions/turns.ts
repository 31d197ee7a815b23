import type { SnapshotRequest } from '../../../core/operations.js';
import type { PartitionSnapshot } from '../../../core/snapshot.js';
import { assert } from '../../../stdx/assert.js';
import { hasFeature } from '../../routing/operation-context.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import { stepDeadlineMs, type AttemptParts, type CallTask } from './attempt.js';
import type { Participant } from './participants.js';
import { eachPartition } from './resolver.js';
import type { TransactionCoordinator } from './transaction-coordinator.js';

interface TurnParts extends Pick<AttemptParts, 'context' | 'step'> {
  readonly transactions: TransactionCoordinator;
}

interface TurnQuery extends Pick<SnapshotRequest, 'keysOnly'> {
  readonly turn: NonNullable<SnapshotRequest['turn']>;
  readonly participants: readonly Participant[];
  /** Receives what each reservation has read. @throws KvError */
  readonly onRead: (participant: Participant, snapshot: PartitionSnapshot) => void;
}

/**
 * Reserves and reads the keys of a turn. The busiest partition comes first, so that the rivals for these keys
 * stand in one line, and hold nothing meanwhile. A key that the turn only tests is reserved too: a plain read
 * could wait for an intent whose call waits for this turn.
 * @throws KvError
 */
export async function takeTurn(
  { context, step, transactions }: TurnParts,
  task: CallTask,
  { turn, participants, keysOnly, onRead }: TurnQuery,
): Promise<void> {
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
  const first = transactions.roles.busiestOf({ namespace: task.namespace, participants: wanted });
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
        mayWound: participant !== first,
        isShared: !exclusive.has(participant),
        ...holder,
      },
    );
    assert(result.kind === 'held' && result.snapshot !== undefined, 'a reservation reads its keys');
    onRead(participant, result.snapshot);
  };
  await transactions.checkQuorums(task, participants);
  await reserve(first);
  await eachPartition(
    participants.filter((one) => one !== first),
    reserve,
  );
}
