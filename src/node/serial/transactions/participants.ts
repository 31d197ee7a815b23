import { partitionOf } from '../../../core/ring/token.js';
import type { Condition, Transaction, TransactionWrite } from '../../../core/transaction.js';
import { byteText } from '../../../stdx/byte-text.js';

/** A partition that takes part in a call, with the call's keys in it. */
export interface Participant {
  readonly partition: Uint8Array;
  readonly conditions: Condition[];
  readonly writes: TransactionWrite[];
  /** The keys of a snapshot. */
  readonly reads: Uint8Array[];
  /** The positions of those conditions, writes or reads in the request. */
  readonly ranks: number[];
}

type ByName = Map<string, Participant>;

/** Groups a transaction by partition. The anchor comes first, even if it has none of the keys. */
export function participantsOf(
  { conditions, writes }: Transaction,
  anchor: Uint8Array,
): readonly Participant[] {
  const all: ByName = new Map();
  participantAt(all, anchor);
  for (const [rank, condition] of conditions.entries())
    addRank(all, condition.key, rank).conditions.push(condition);
  for (const [at, write] of writes.entries())
    addRank(all, write.key, conditions.length + at).writes.push(write);
  return [...all.values()];
}

/** Groups the keys of a snapshot by partition. */
export function readersOf(keys: readonly Uint8Array[]): readonly Participant[] {
  const all: ByName = new Map();
  for (const [rank, key] of keys.entries()) addRank(all, key, rank).reads.push(key);
  return [...all.values()];
}

function addRank(all: ByName, key: Uint8Array, rank: number): Participant {
  const participant = participantAt(all, partitionOf(key));
  participant.ranks.push(rank);
  return participant;
}

function participantAt(all: ByName, partition: Uint8Array): Participant {
  const empty = () => ({ partition, conditions: [], writes: [], reads: [], ranks: [] });
  return all.getOrInsertComputed(byteText(partition), empty);
}
