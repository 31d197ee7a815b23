import { compareBytes } from '../../stdx/bytes.js';
import type { RecordDigest } from '../messages.js';
import { compareHeads } from '../version/reconcile.js';
import { isPurgeable, type CutOffs } from './cut-offs.js';

/** One record in a replica's listing. */
export interface ListedCopy {
  readonly dataKey: Uint8Array;
  readonly digest: RecordDigest;
}

/** A replica's records in slots that share a purge watermark, sorted by data key. */
export interface ReplicaList {
  readonly copies: readonly ListedCopy[];
  /**
   * Keys whose records the replica cannot read. Repair does not overwrite them, because they may be
   * newer than the other replicas' records. Replacing one requires a quorum of the others.
   */
  readonly unreadable: ReadonlySet<string>;
  /**
   * The purge watermark. The replica has received every record up to this timestamp that was not
   * later overwritten or deleted. Any such record that it lacks is therefore dead.
   */
  readonly watermarkMs: number;
  /** The watermark of a disk image that the replica was rolled back to. `watermarkMs` is then 0. */
  readonly imageMs?: number | undefined;
}

/** Sends the winning record from `holder` to the replicas in `to`. Replicas are identified by index. */
export interface SendTask {
  readonly kind: 'send';
  readonly dataKey: Uint8Array;
  readonly digest: RecordDigest;
  readonly holder: number;
  readonly to: readonly number[];
  /** The replicas' watermarks, if the record is a set and another replica's is above the holder's. */
  readonly watermarksMs?: readonly number[];
}

/** The action that makes the replicas agree on one key. */
export type CopyTask =
  | SendTask
  /**
   * Drops records that were deleted long ago and whose tombstone the other replicas have purged.
   */
  | {
      readonly kind: 'drop';
      readonly dataKey: Uint8Array;
      readonly from: readonly { readonly replica: number; readonly digest: RecordDigest }[];
    };

/**
 * Computes the tasks that reconcile replicas listed at the same time. Records that are purgeable by
 * `purged`, the highest cut-offs, count as absent: a replica may keep them indefinitely, but they are never
 * propagated.
 *
 * A record is dead if it is at or below the watermark of a replica that lacks the key. The
 * exception is when another replica whose watermark also covers the record still holds it; then the
 * first replica has lost it. Without this rule, a replica returning with an old value would
 * resurrect it on replicas that have purged its tombstone.
 *
 * With `merges` the records are sibling sets, and no single one wins.
 */
export function compareCopies(
  lists: readonly ReplicaList[],
  purged: CutOffs,
  merges = false,
): readonly CopyTask[] {
  const tasks: CopyTask[] = [];
  const cursors = lists.map(() => 0);
  for (;;) {
    const dataKey = lowestKey(lists, cursors);
    if (dataKey === undefined) return tasks;
    const held = lists.map(({ copies }, replica) => {
      const copy = copies[cursors[replica]!];
      if (copy === undefined || compareBytes(copy.dataKey, dataKey) !== 0) return undefined;
      cursors[replica]! += 1;
      return isPurgeable(copy.digest, purged) ? undefined : copy.digest;
    });
    const name = dataKey.toHex();
    const hidden = lists.map(({ unreadable }) => unreadable.has(name));
    const task = taskOf(dataKey, held, { lists, hidden });
    if (task === undefined) continue;
    // A newer set does not replace an older one, so any set on a complete replica keeps the key.
    const isLive =
      task.kind === 'send' ||
      held.some((copy, i) => copy !== undefined && copy.version.ms <= lists[i]!.watermarkMs);
    if (merges && isLive) tasks.push(...exchangesOf(dataKey, held, { lists, hidden }));
    else tasks.push(task);
  }
}

/**
 * Lets a disk image count as complete if no replica has a higher watermark. An older image may lack
 * a tombstone that the others have purged, so it cannot vouch for a record that they lack.
 */
export function withNewestImages(lists: readonly ReplicaList[]): readonly ReplicaList[] {
  const highestMs = Math.max(...lists.map(({ watermarkMs, imageMs = watermarkMs }) => imageMs));
  return lists.map((list) =>
    list.imageMs === highestMs ? { ...list, watermarkMs: highestMs } : list,
  );
}

/**
 * Adapts the lists of a backup's parts. One that was sealed before the last purge may lack the
 * tombstone too, so it cannot vouch for a record that the others lack.
 */
export function asBackupParts(lists: readonly ReplicaList[]): readonly ReplicaList[] {
  const highestMs = Math.max(...lists.map(({ watermarkMs }) => watermarkMs));
  return lists.map((list) => (list.watermarkMs < highestMs ? { ...list, watermarkMs: 0 } : list));
}

interface Replicas {
  readonly lists: readonly ReplicaList[];
  /** Marks the replicas that cannot read the key's record. They are sent nothing, and do not count as lacking it. */
  readonly hidden: readonly boolean[];
}

/** Sends each distinct set to every replica that holds another, so that all end with the union. */
function exchangesOf(
  dataKey: Uint8Array,
  held: readonly (RecordDigest | undefined)[],
  { lists, hidden }: Replicas,
): readonly CopyTask[] {
  const watermarksMs = lists.map(({ watermarkMs }, replica) =>
    hidden[replica]! ? 0 : watermarkMs,
  );
  return held.flatMap((digest, holder): CopyTask[] => {
    if (digest === undefined) return [];
    const isSame = held.map((copy) => copy !== undefined && compareHeads(copy, digest) === 0);
    const to = [...held.keys()].filter((replica) => !hidden[replica]! && !isSame[replica]!);
    if (isSame.indexOf(true) !== holder) return [];
    const isBehind = watermarksMs[holder]! < Math.max(...watermarksMs);
    return [{ kind: 'send', dataKey, digest, holder, to, ...(isBehind && { watermarksMs }) }];
  });
}

/** Returns the task for one key, or undefined if the replicas agree. */
function taskOf(
  dataKey: Uint8Array,
  held: readonly (RecordDigest | undefined)[],
  { lists, hidden }: Replicas,
): CopyTask | undefined {
  const holder = winnerOf(held);
  const digest = held[holder];
  if (digest === undefined) return undefined;
  const { ms } = digest.version;
  const isComplete = (replica: number): boolean => lists[replica]!.watermarkMs >= ms;
  const isDead =
    held.some((copy, replica) => copy === undefined && !hidden[replica]! && isComplete(replica)) &&
    !held.some(
      (copy, replica) =>
        copy !== undefined && compareHeads(copy, digest) === 0 && isComplete(replica),
    );
  if (isDead) return { kind: 'drop', dataKey, from: copiesToDrop(held) };
  const to = [...held.keys()].filter((replica) => {
    const copy = held[replica];
    return !hidden[replica]! && (copy === undefined || compareHeads(copy, digest) !== 0);
  });
  return to.length === 0 ? undefined : { kind: 'send', dataKey, digest, holder, to };
}

function copiesToDrop(
  held: readonly (RecordDigest | undefined)[],
): readonly { readonly replica: number; readonly digest: RecordDigest }[] {
  return held.flatMap((digest, replica) => (digest === undefined ? [] : [{ replica, digest }]));
}

/** Returns the first replica with the newest record, or 0 if none has a record. */
function winnerOf(held: readonly (RecordDigest | undefined)[]): number {
  let winner = 0;
  for (const [replica, digest] of held.entries()) {
    const best = held[winner];
    if (digest !== undefined && (best === undefined || compareHeads(digest, best) > 0))
      winner = replica;
  }
  return winner;
}

function lowestKey(
  lists: readonly ReplicaList[],
  cursors: readonly number[],
): Uint8Array | undefined {
  let lowest: Uint8Array | undefined;
  for (const [replica, { copies }] of lists.entries()) {
    const key = copies[cursors[replica]!]?.dataKey;
    if (key !== undefined && (lowest === undefined || compareBytes(key, lowest) < 0)) lowest = key;
  }
  return lowest;
}
