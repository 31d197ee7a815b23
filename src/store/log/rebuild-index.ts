import { HINT_KEYS } from '../../core/hints/hint.js';
import type { KeyBounds, Storage } from '../../env/storage.js';
import { StoreDamage } from '../../env/store-damage.js';
import { equalBytes } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';
import { EXPIRY_ENTRIES, TOMBSTONE_ENTRIES } from '../indexes/index-keys.js';
import { CarriedKeys } from './carried-keys.js';
import { DroppedNamespaces } from './dropped-namespaces.js';
import { frameEntries, type Frame } from './frame.js';
import { IndexBatch } from './index-batch.js';
import { walkLog, type SegmentFiles } from './log-walk.js';
import { decodeGap, decodeSegments, GAP_KEY, SEGMENTS_KEY, WHOLE_KEY } from './own-keys.js';
import { KeyRanges } from './rebuild/key-ranges.js';
import { runRebuild, type RebuildParts } from './rebuild/rebuild.js';
import { isRecordKey, isSystemKey } from './record-keys.js';
import type { LogEnd } from './record-log.js';
import type { SegmentReader } from './segment-reader.js';
import { SegmentTable } from './segment-table.js';
import { SEGMENT_HEADER } from './segment.js';

export interface RebuiltIndex {
  readonly table: SegmentTable;
  readonly end: LogEnd;
}

/**
 * Restoring these keys needs a pass over the whole index. Expiries and tombstones are derived from
 * the records. A delivered hint may come back, which changes the live bytes of its segment.
 */
const COUNTED = [HINT_KEYS, TOMBSTONE_ENTRIES, EXPIRY_ENTRIES];

/**
 * The newest non-empty segment. Its first frame holds the state that is not moved out of older
 * segments.
 */
interface NewestSegment {
  readonly first: Frame;
  /** The older segments that are needed, with their lengths. */
  readonly older: SegmentTable;
  readonly carried: CarriedKeys;
}

/**
 * Rebuilds a store's index from its log alone. The index is empty, or holds an interrupted rebuild.
 * @throws StoreDamage when part of the log is missing or damaged, or some records are not in the
 * log
 */
export async function rebuildIndex(parts: RebuildParts): Promise<RebuiltIndex> {
  const { segments, acceptsLoss } = parts;
  const { first, older: needed, carried } = await findNewest(segments, acceptsLoss);
  const from = { segment: first.segment, position: SEGMENT_HEADER, number: first.number - 1 };
  const end = await walkLog(segments, from, {
    env: parts.env,
    knownNumber: 0,
    acceptsLoss,
    entered: () => undefined,
    apply: async ({ segment: number, seed, end: bytes }) => {
      if (needed.get(number) === undefined) needed.add({ number, seed }, 0);
      needed.set(number, 'bytes', bytes);
    },
  });
  const name = `all up to ${end.number} in ${first.seed}`;
  const dropped = new DroppedNamespaces(carried);
  const plan = { name, segments: needed.all(), newest: first.segment, dropped, counts: true };
  return { table: await runRebuild(parts, plan), end };
}

/**
 * Rebuilds some key ranges of an index that has been recovered up to the end of the log, and
 * corrects the live bytes in `table`. The caller must then take a checkpoint.
 * @throws StoreDamage when part of the log is missing or damaged
 */
export async function rebuildRanges(
  parts: RebuildParts,
  { table, end }: RebuiltIndex,
  ranges: readonly KeyBounds[],
): Promise<void> {
  if (ranges.length === 0) return;
  const lost = new KeyRanges(ranges);
  const sum = ranges.reduce((before, { gte, lt }) => crc32c(lt, crc32c(gte, before)), 0);
  const name = `${ranges.length} ranges (${sum}) up to ${end.number}`;
  const counts = COUNTED.some((range) => lost.overlaps(range));
  // The index may have lost the marks.
  const dropped = new DroppedNamespaces((await findNewest(parts.segments)).carried);
  const plan = { name, segments: table.all(), newest: end.segment, dropped, lost, counts };
  const counted = await runRebuild(parts, plan);
  if (counts)
    for (const { number } of table.all())
      table.set(number, 'liveBytes', counted.get(number)?.liveBytes ?? 0);
  await dropPartlyLost(parts.index, lost);
}

/** Deletes derived data that has lost a part, such as the hash tree. Its owner then builds it again. */
async function dropPartlyLost(index: Storage, lost: KeyRanges): Promise<void> {
  const batch = new IndexBatch(index);
  for (let prefix = 0; prefix < 0xff; prefix++) {
    const range = { gte: Uint8Array.of(prefix), lt: Uint8Array.of(prefix + 1) };
    const isRestored =
      isRecordKey(range.gte) ||
      isSystemKey(range.gte) ||
      COUNTED.some(({ gte }) => gte[0] === prefix);
    if (isRestored || !lost.overlaps(range)) continue;
    for await (const { key } of index.iterate(range)) {
      batch.add({ type: 'del', key });
      if (batch.isFull) await batch.write();
    }
  }
  await batch.write();
}

/** @throws StoreDamage when the log has no segment table or does not hold all records */
export async function findNewest(
  segments: SegmentFiles,
  acceptsLoss = false,
): Promise<NewestSegment> {
  for (const number of [...segments.lengths.keys()].sort((a, b) => b - a)) {
    const reader = await segments.open(number);
    const first = await reader?.frameAt(SEGMENT_HEADER);
    if (reader === undefined || first === undefined) continue;
    const older = acceptsLoss ? await listSegmentsBefore(segments, first) : segmentsIn(first);
    if (older === undefined) throw new StoreDamage('The log has no valid segment table');
    older.drop(number);
    const { dropped, inLastFrame, carried } = await readLogNotes(reader);
    const isWhole = carried.get(WHOLE_KEY) !== undefined;
    const gapBefore = decodeGap(carried.get(GAP_KEY));
    // A backup may hold the file of a dropped segment, whose records' removals are gone. Only the
    // last frame can be torn, so the replay decides about its drops.
    for (const one of dropped)
      if (!segments.lengths.has(one) || !inLastFrame.includes(one)) older.drop(one);
    if (!acceptsLoss && !isWhole) throw new StoreDamage('Some records were not in the log yet');
    if (!acceptsLoss && older.all().some((one) => one.number < gapBefore))
      throw new StoreDamage(`The log has lost frames before segment ${gapBefore}`);
    return { first, older, carried };
  }
  throw new StoreDamage('The log is empty');
}

/** Lists the older segments that exist on disk, except the dropped ones that a backup holds. */
async function listSegmentsBefore(segments: SegmentFiles, first: Frame): Promise<SegmentTable> {
  const stored = segmentsIn(first);
  const table = new SegmentTable();
  for (const [number, bytes] of segments.lengths) {
    if (segments.mayBeKept(number) && stored !== undefined && !stored.get(number)) continue;
    const reader = number < first.segment ? await segments.open(number) : undefined;
    if (reader !== undefined) table.add(reader.id, bytes);
  }
  return table;
}

function segmentsIn(first: Frame): SegmentTable | undefined {
  for (const { operation } of frameEntries(first)) {
    if (operation.kind !== 'put-raw' || !equalBytes(operation.key, SEGMENTS_KEY)) continue;
    const segments = decodeSegments(operation.value);
    if (segments !== undefined) return segments;
  }
  return undefined;
}

/** Log-wide state read from the newest segment. */
interface LogNotes {
  readonly dropped: readonly number[];
  /** Those of `dropped` that no later frame confirms. */
  readonly inLastFrame: readonly number[];
  readonly carried: CarriedKeys;
}

async function readLogNotes(reader: SegmentReader): Promise<LogNotes> {
  const dropped: number[] = [];
  let confirmed = 0;
  const carried = new CarriedKeys();
  for await (const frame of reader.frames(0)) {
    if (typeof frame === 'number') break;
    confirmed = dropped.length;
    for (const { operation } of frameEntries(frame))
      if (operation.kind === 'drop') dropped.push(operation.segment);
      else carried.apply(operation);
  }
  return { dropped, inLastFrame: dropped.slice(confirmed), carried };
}
