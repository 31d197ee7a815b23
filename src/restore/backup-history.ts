import { LIMITS } from '../core/limits.js';
import { LEAD_RATE } from '../core/version/version-time.js';
import { equalBytes } from '../stdx/bytes.js';
import {
  decodeLeadMark,
  decodeSegments,
  frameEntries,
  LEAD_KEY,
  LEAD_MARK_MS,
  LOSS_KEY,
  SEGMENTS_KEY,
  WHOLE_KEY,
  type FrameOperation,
  type LeadMark,
  type SegmentTable,
} from '../store/api/format.js';
import { framesOf, type BackupLog, type SegmentName } from './backup-log.js';
import { ceilingOf } from './log-reader.js';

/** Segments that hold the state of every moment from `fromMs` to `toMs`. */
export interface HistoryWindow {
  readonly fromMs: number;
  readonly toMs: number;
  readonly segments: readonly SegmentName[];
}

export interface HistoryOptions {
  /** The node's parts in this backup and the earlier ones. */
  readonly parts: readonly BackupLog[];
  readonly skewMs: number;
  /** The search ends here, so its cost depends on the bytes written since, not on the whole log. */
  readonly sinceMs: number;
  /** The node may have joined after the moment. A log that lost nothing then covers it. */
  readonly mayBeginLate: boolean;
  readonly onSegment: () => void;
}

/** A point in a log at which older versions may have disappeared. */
interface Break {
  /** The segment that was dropped. Undefined for the end of a migration or of a data loss. */
  readonly dropped: SegmentName | undefined;
  readonly ceilingMs: number;
}

interface SegmentNotes {
  /** Newest first. */
  readonly breaks: readonly Break[];
  readonly marks: readonly LeadMark[];
  readonly firstCeilingMs: number;
  readonly lastCeilingMs: number;
  /** The older segments that the log still had at the end of this one. */
  readonly kept: readonly SegmentName[] | undefined;
}

/**
 * Finds the moments that a series of backups can restore for one node. The windows do not overlap,
 * and the newest is first.
 *
 * A log keeps overwritten versions until the collector drops their segment. Its history is
 * therefore complete since the last drop of a segment that no backup holds. Segments that were
 * dropped before that point must not be read: the removals of their records may be gone. The same
 * holds for the log as it was just before each missing segment, which can give earlier windows.
 * @throws KvError KV_BACKUP_DAMAGED
 */
export async function windowsOfLog(
  log: BackupLog,
  options: HistoryOptions,
): Promise<readonly HistoryWindow[]> {
  const { parts, skewMs, sinceMs, onSegment } = options;
  const known = await segmentsOf(parts);
  const segments = await log.segments();
  let window = await extend(segments, { log, known, ...options });
  const windows = [window];
  const present = new Set(segments.map(({ number }) => number));
  for (const last of segments.slice(0, -1).reverse()) {
    if (window.fromMs <= sinceMs) break;
    if (last.number >= window.firstRead || present.has(last.number + 1)) continue;
    onSegment();
    const { kept, lastCeilingMs } = await readNotes(log, last);
    const toMs = Math.min(window.fromMs - 1, lastCeilingMs - LIMITS.hlcReserveMs - skewMs);
    if (lastCeilingMs > 0 && toMs < sinceMs) break;
    const older = kept?.flatMap((one) => known.get(idOf(one)) ?? []);
    if (older === undefined || older.length !== kept?.length) continue;
    window = { ...(await extend([...older, last], { log, known, ...options })), toMs };
    windows.push(window);
  }
  return windows;
}

/**
 * Returns the version time at which a node's clock last showed `sinceMs`. The two differ for a while
 * after the clocks were set back. @throws KvError KV_BACKUP_DAMAGED
 */
export async function versionTimeOf(
  log: BackupLog,
  { parts, sinceMs, onSegment }: HistoryOptions,
): Promise<number> {
  const known = await segmentsOf(parts);
  for (const segment of [...known.values()].sort((a, b) => b.number - a.number)) {
    onSegment();
    const { marks, firstCeilingMs } = await readNotes(log, segment);
    const mark = marks.findLast(
      ({ wallMs }) => wallMs <= sinceMs && sinceMs - wallMs <= 2 * LEAD_MARK_MS,
    );
    if (mark !== undefined) return mark.versionMs + Math.floor((sinceMs - mark.wallMs) * LEAD_RATE);
    if (firstCeilingMs < sinceMs) break;
  }
  return sinceMs;
}

async function segmentsOf(parts: readonly BackupLog[]): Promise<ReadonlyMap<string, SegmentName>> {
  const known = new Map<string, SegmentName>();
  for (const part of parts) for (const one of await part.segments(true)) known.set(idOf(one), one);
  return known;
}

interface Search extends HistoryOptions {
  readonly log: BackupLog;
  readonly known: ReadonlyMap<string, SegmentName>;
}

/** Walks a log backwards, and undoes each drop for as long as a backup has the segment. */
async function extend(
  newest: readonly SegmentName[],
  { log, known, skewMs, sinceMs, mayBeginLate, onSegment }: Search,
): Promise<HistoryWindow & { readonly firstRead: number }> {
  const used = new Map(newest.map((one) => [one.number, one]));
  let breakMs: number | undefined;
  let beginMs = mayBeginLate ? 0 : Infinity;
  let firstRead = Infinity;
  const numbers = new Set([...known.values()].map(({ number }) => number));
  for (const number of [...numbers].sort((a, b) => b - a)) {
    const segment = used.get(number);
    if (segment === undefined || breakMs !== undefined) continue;
    onSegment();
    const { breaks, firstCeilingMs } = await readNotes(log, segment);
    firstRead = number;
    beginMs = Math.min(beginMs, firstCeilingMs - LIMITS.hlcReserveMs);
    for (const { dropped, ceilingMs } of breaks) {
      const kept = dropped && known.get(idOf(dropped));
      if (kept === undefined) breakMs ??= ceilingMs + skewMs;
      else if (breakMs === undefined) used.set(kept.number, kept);
    }
    // Stopping is the same as finding a break just before this segment.
    if (firstCeilingMs + skewMs <= sinceMs) breakMs ??= firstCeilingMs + skewMs;
  }
  const segments = [...used.values()].sort((a, b) => a.number - b.number);
  return { fromMs: breakMs ?? beginMs, toMs: Infinity, segments, firstRead };
}

/** A node that has lost its log uses its segment numbers again. */
function idOf({ number, seed, bytes }: SegmentName): string {
  return `${number} ${seed} ${bytes}`;
}

async function readNotes(log: BackupLog, segment: SegmentName): Promise<SegmentNotes> {
  const breaks: Break[] = [];
  const marks: LeadMark[] = [];
  let older: SegmentTable | undefined;
  let ceilingMs = 0;
  let firstCeilingMs = Infinity;
  for await (const { frame } of framesOf(log, segment))
    for (const { operation } of frameEntries(frame)) {
      ceilingMs = ceilingOf(operation) ?? ceilingMs;
      if (ceilingMs > 0) firstCeilingMs = Math.min(firstCeilingMs, ceilingMs);
      if (operation.kind === 'put-raw' && equalBytes(operation.key, SEGMENTS_KEY))
        older = decodeSegments(operation.value);
      else if (operation.kind === 'put-raw' && equalBytes(operation.key, LEAD_KEY)) {
        const mark = decodeLeadMark(operation.value);
        if (mark !== undefined) marks.push(mark);
      } else if (operation.kind === 'drop')
        breaks.push({ dropped: older?.get(operation.segment), ceilingMs });
      else if (!frame.isFirst && ceilingMs > 0 && endsGap(operation))
        breaks.push({ dropped: undefined, ceilingMs });
    }
  const gone = new Set(breaks.map(({ dropped }) => dropped?.number));
  const kept = older?.all().filter(({ number }) => number < segment.number && !gone.has(number));
  return { breaks: breaks.reverse(), marks, firstCeilingMs, lastCeilingMs: ceilingMs, kept };
}

/** Whether the log lacked records before this operation. */
function endsGap(operation: FrameOperation): boolean {
  if (operation.kind !== 'put-raw' && operation.kind !== 'remove-raw') return false;
  return equalBytes(operation.key, WHOLE_KEY) || equalBytes(operation.key, LOSS_KEY);
}
