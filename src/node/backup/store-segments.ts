import type { BackupSegment } from '../../core/backup/manifest.js';
import { KvError } from '../../core/errors.js';
import type { BackupFiles, BackupPlace, Transfer } from '../../env/backup-files.js';
import type { SegmentHold } from '../../env/storage.js';
import { eachAtOnce } from '../../stdx/at-once.js';

/** A higher rate copies more segments at once, so that the latency of a mount does not limit it. */
const LANES = { bytesPerSecond: 64 * 1024 ** 2, max: 4 };
const RELEASES_PER_TURN = 2048;

/** One of the directories that a part is stored in. */
export interface Destination {
  readonly place: BackupPlace;
  readonly transfer: Transfer;
}

export interface StoreParts {
  readonly files: Pick<BackupFiles, 'link' | 'copy'>;
  readonly destinations: readonly Destination[];
  /** Keeps the sealed segments in the log. Undefined if the log no longer has the hold. */
  readonly hold: SegmentHold | undefined;
  /** Lets other work run. */
  readonly rest: () => Promise<void>;
}

/** The segments that must be copied, oldest first, each with the directories that lack it. */
type MissingSegments = Map<
  number,
  { readonly segment: BackupSegment; readonly from: Destination[] }
>;

/**
 * Links what can be linked, and releases the segments that every directory has.
 * @throws KvError; KV_UNAVAILABLE if a segment is neither there nor in the log
 */
export async function linkSegments(
  segments: readonly BackupSegment[],
  { files, destinations, hold, rest }: StoreParts,
): Promise<MissingSegments> {
  const missing: MissingSegments = new Map();
  for (const destination of destinations)
    for (const segment of await files.link(destination.place, segments, destination.transfer)) {
      const { number } = segment;
      if (hold?.has(number) !== true)
        throw new KvError('KV_UNAVAILABLE', `the log no longer has segment ${number}`);
      missing.getOrInsert(number, { segment, from: [] });
      missing.get(number)?.from.push(destination);
    }
  for (const [at, { number }] of segments.entries()) {
    if (!missing.has(number)) await hold?.releaseOne(number);
    if (at % RELEASES_PER_TURN === RELEASES_PER_TURN - 1) await rest();
  }
  return missing;
}

/**
 * Copies the segments, and releases each as soon as it is stored. Segments that the log has
 * collected go first, because only the backup keeps them on the data disk.
 * @throws KvError
 */
export async function copySegments(
  missing: MissingSegments,
  { files, hold }: StoreParts,
  bytesPerSecond: number,
): Promise<void> {
  function* inOrder(): Generator<number, void, undefined> {
    for (const oldest of missing.keys())
      while (missing.has(oldest))
        yield [...(hold?.collected() ?? [])].find((number) => missing.has(number)) ?? oldest;
  }
  const lanes = Math.min(LANES.max, Math.ceil(bytesPerSecond / LANES.bytesPerSecond));
  await eachAtOnce(inOrder(), lanes, async (number) => {
    const next = missing.get(number);
    missing.delete(number);
    if (next === undefined) return;
    for (const { place, transfer } of next.from) await files.copy(place, next.segment, transfer);
    await hold?.releaseOne(number);
  });
}
