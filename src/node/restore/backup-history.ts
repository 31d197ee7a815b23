import { LIMITS } from '../../core/limits.js';
import { equalBytes } from '../../stdx/bytes.js';
import { frameEntries, type FrameOperation } from '../store/log/frame.js';
import { decodeSegments, SEGMENTS_KEY, WHOLE_KEY } from '../store/log/own-keys.js';
import type { SegmentTable } from '../store/log/segment-table.js';
import { LOSS_KEY } from '../store/system-keys.js';
import { framesOf, type BackupLog, type BackupLogs, type BackupSegment } from './backup-log.js';
import { ceilingOf } from './log-reader.js';

/** Logs that hold the state of every moment from `fromMs` to `toMs`. */
interface HistoryWindow {
  readonly fromMs: number;
  readonly toMs: number;
  readonly logs: readonly BackupLog[];
}

type SegmentName = Pick<BackupSegment, 'number' | 'seed' | 'bytes'>;

/** A point in a log at which older versions may have disappeared. */
interface Break {
  /** The segment that was dropped. Undefined for the end of a migration or of a data loss. */
  readonly dropped: SegmentName | undefined;
  readonly ceilingMs: number;
}

interface SegmentNotes {
  /** Newest first. */
  readonly breaks: readonly Break[];
  readonly firstCeilingMs: number;
  readonly lastCeilingMs: number;
  /** The older segments that the log still had at the end of this one. */
  readonly kept: readonly SegmentName[] | undefined;
}

/**
 * Finds the moments that a series of backups can restore.
 *
 * A log keeps overwritten versions until the collector drops their segment. Its history is
 * therefore complete since the last drop of a segment that no backup holds. Segments that were
 * dropped before that point must not be read: the removals of their records may be gone. The same
 * holds for the log as it was just before each missing segment, which can give earlier windows.
 */
export class BackupHistory {
  readonly #backups: readonly BackupLogs[];
  readonly #notes = new Map<string, SegmentNotes>();

  /** @param backups of one cluster, oldest first */
  constructor(backups: readonly BackupLogs[]) {
    this.#backups = backups;
  }

  /**
   * Returns the windows that a backup covers together with the segments of the others.
   * @throws KvError KV_BACKUP_DAMAGED
   */
  async windowsOf(backup: BackupLogs): Promise<readonly HistoryWindow[]> {
    // Versions come from clients' clocks, and the times in a log from the node's.
    const { clockSkewMaxMs } = backup.metadata.settings;
    let shared: readonly HistoryWindow[] = [
      { fromMs: this.#sameRingSinceMs(backup), toMs: backup.upToMs, logs: [] },
    ];
    for (const log of backup.logs) {
      const own = await this.#windowsOfLog(log, clockSkewMaxMs);
      shared = shared
        .flatMap((a) => own.map((b) => intersection(a, b)))
        .filter(({ fromMs, toMs }) => fromMs <= toMs);
    }
    return shared;
  }

  /** A plan moves only the newest versions, so history starts at the first backup after it. */
  #sameRingSinceMs({ metadata }: BackupLogs): number {
    if (metadata.plan !== undefined) return Infinity;
    const ended = metadata.ended?.at(-1);
    if (ended === undefined) return 0;
    const first = this.#backups.find((one) => one.metadata.epoch >= ended.epoch);
    return (first?.upToMs ?? Infinity) + LIMITS.hlcReserveMs;
  }

  /** Returns windows that do not overlap, newest first. */
  async #windowsOfLog(log: BackupLog, skewMs: number): Promise<readonly HistoryWindow[]> {
    const parts = this.#backups.flatMap(({ logs }) =>
      logs.filter((one) => one.nodeId === log.nodeId),
    );
    const known = new Map(parts.flatMap((part) => part.segments).map((one) => [idOf(one), one]));
    let window = await this.#extend(log, known, skewMs);
    const windows = [window];
    const present = new Set(log.segments.map(({ number }) => number));
    for (const last of log.segments.slice(0, -1).reverse()) {
      if (last.number >= window.firstRead || present.has(last.number + 1)) continue;
      const { kept, lastCeilingMs } = await readNotes(log.name, last);
      const older = kept?.flatMap((one) => known.get(idOf(one)) ?? []);
      if (older === undefined || older.length !== kept?.length) continue;
      const toMs = Math.min(window.fromMs - 1, lastCeilingMs - LIMITS.hlcReserveMs - skewMs);
      window = {
        ...(await this.#extend({ ...log, segments: [...older, last] }, known, skewMs)),
        toMs,
      };
      windows.push(window);
    }
    return windows;
  }

  /** Walks a log backwards, and undoes each drop for as long as a backup has the segment. */
  async #extend(
    log: BackupLog,
    known: ReadonlyMap<string, BackupSegment>,
    skewMs: number,
  ): Promise<HistoryWindow & { readonly firstRead: number }> {
    const used = new Map(log.segments.map((one) => [one.number, one]));
    let breakMs: number | undefined;
    let beginMs = Infinity;
    let firstRead = Infinity;
    const numbers = new Set([...known.values()].map(({ number }) => number));
    for (const number of [...numbers].sort((a, b) => b - a)) {
      const segment = used.get(number);
      if (segment === undefined || breakMs !== undefined) continue;
      const { breaks, firstCeilingMs } = await this.#notesOf(log, segment);
      firstRead = number;
      beginMs = Math.min(beginMs, firstCeilingMs - LIMITS.hlcReserveMs);
      for (const { dropped, ceilingMs } of breaks) {
        const kept = dropped && known.get(idOf(dropped));
        if (kept === undefined) breakMs ??= ceilingMs + skewMs;
        else if (breakMs === undefined) used.set(kept.number, kept);
      }
    }
    const segments = [...used.values()].sort((a, b) => a.number - b.number);
    return { fromMs: breakMs ?? beginMs, toMs: Infinity, logs: [{ ...log, segments }], firstRead };
  }

  async #notesOf({ nodeId, name }: BackupLog, segment: BackupSegment): Promise<SegmentNotes> {
    const id = `${nodeId} ${idOf(segment)}`;
    const notes = this.#notes.get(id) ?? (await readNotes(name, segment));
    // Keeping the table of every segment would take quadratic memory.
    this.#notes.set(id, { ...notes, kept: undefined });
    return notes;
  }
}

function intersection(a: HistoryWindow, b: HistoryWindow): HistoryWindow {
  return {
    fromMs: Math.max(a.fromMs, b.fromMs),
    toMs: Math.min(a.toMs, b.toMs),
    logs: [...a.logs, ...b.logs],
  };
}

/** A node that has lost its log uses its segment numbers again. */
function idOf({ number, seed, bytes }: SegmentName): string {
  return `${number} ${seed} ${bytes}`;
}

async function readNotes(node: string, segment: BackupSegment): Promise<SegmentNotes> {
  const breaks: Break[] = [];
  let older: SegmentTable | undefined;
  let ceilingMs = 0;
  let firstCeilingMs = Infinity;
  for await (const { frame } of framesOf(node, segment))
    for (const { operation } of frameEntries(frame)) {
      ceilingMs = ceilingOf(operation) ?? ceilingMs;
      if (ceilingMs > 0) firstCeilingMs = Math.min(firstCeilingMs, ceilingMs);
      if (operation.kind === 'put-raw' && equalBytes(operation.key, SEGMENTS_KEY))
        older = decodeSegments(operation.value);
      else if (operation.kind === 'drop')
        breaks.push({ dropped: older?.get(operation.segment), ceilingMs });
      else if (!frame.isFirst && ceilingMs > 0 && endsGap(operation))
        breaks.push({ dropped: undefined, ceilingMs });
    }
  const gone = new Set(breaks.map(({ dropped }) => dropped?.number));
  const kept = older?.all().filter(({ number }) => number < segment.number && !gone.has(number));
  return { breaks: breaks.reverse(), firstCeilingMs, lastCeilingMs: ceilingMs, kept };
}

/** Whether the log lacked records before this operation. */
function endsGap(operation: FrameOperation): boolean {
  if (operation.kind !== 'put-raw' && operation.kind !== 'remove-raw') return false;
  return equalBytes(operation.key, WHOLE_KEY) || equalBytes(operation.key, LOSS_KEY);
}
