import { KvError } from '../../core/errors.js';
import type { SendTask } from '../../core/repair/compare-copies.js';
import { decodeSet, recordOfSet } from '../../core/siblings/set-codec.js';
import { covers, EMPTY_SET, type SiblingSet } from '../../core/siblings/sibling-set.js';
import { decodeRecord } from '../../core/version/record-codec.js';
import type { Version } from '../../core/version/version.js';

/** Fetches one key's record from the replica at an index. */
type FetchRecord = (replica: number) => Promise<Uint8Array | undefined>;

/**
 * Returns a fetched set without its dead values, or undefined if it has none. The result keeps its
 * clock, so it removes them from every replica that merges it.
 *
 * The rule of `compareCopies` holds for each value: it is dead if some replicas are complete up to its
 * dot, and none of them knows it. A key that was written again after its purge has forgotten such dots.
 * @throws KvError
 */
export async function withoutPurgedSiblings(
  { dataKey, holder, watermarksMs }: SendTask,
  record: Uint8Array,
  fetch: FetchRecord,
): Promise<Uint8Array | undefined> {
  if (watermarksMs === undefined) return undefined;
  const completeFor = ({ ms }: Version): readonly number[] =>
    [...watermarksMs.keys()].filter((replica) => ms <= watermarksMs[replica]!);
  const set = setIn(dataKey, record);
  const doubted = set.values.filter(({ dot }) => {
    const complete = completeFor(dot);
    return complete.length > 0 && !complete.includes(holder);
  });
  const knowing = new Map<number, SiblingSet>();
  for (const replica of new Set(doubted.flatMap(({ dot }) => completeFor(dot))))
    knowing.set(replica, setIn(dataKey, await fetch(replica)));
  const dead = doubted.filter(
    ({ dot }) =>
      !completeFor(dot).some((replica) => covers(knowing.get(replica)?.clock ?? [], dot)),
  );
  if (dead.length === 0) return undefined;
  const values = set.values.filter((value) => !dead.includes(value));
  return recordOfSet(dataKey, { ...set, values }).encoded;
}

/** Decodes a fetched set. @throws KvError KV_CORRUPT */
export function setIn(dataKey: Uint8Array, bytes: Uint8Array | undefined): SiblingSet {
  if (bytes === undefined) return EMPTY_SET;
  const record = decodeRecord(dataKey, bytes);
  const set = typeof record === 'object' ? decodeSet(record) : undefined;
  if (set === undefined) throw new KvError('KV_CORRUPT', 'a fetched sibling set is malformed');
  return set;
}
