import { LIMITS } from '../../core/limits.js';
import { equalBytes } from '../../stdx/bytes.js';
import { frameEntries, type FrameOperation } from '../store/log/frame.js';
import { WHOLE_KEY } from '../store/log/own-keys.js';
import { LOSS_KEY } from '../store/system-keys.js';
import { framesOf, type BackupLog, type BackupLogs, type BackupSegment } from './backup-log.js';
import { ceilingOf } from './log-reader.js';

/** A backup whose logs hold the state of every moment from `fromMs` to `upToMs`. */
export interface CoveredBackup extends BackupLogs {
  readonly fromMs: number;
}

/** A point in a log at which older versions may have disappeared. */
interface Break {
  /** The segment that was dropped. Undefined for the end of a migration or of a data loss. */
  readonly dropped: number | undefined;
  readonly ceilingMs: number;
}

interface SegmentNotes {
  /** Newest first. */
  readonly breaks: readonly Break[];
  readonly firstCeilingMs: number;
}

/**
 * Finds the moments that a series of backups can restore.
 *
 * A log keeps overwritten versions until the collector drops their segment. Its history is
 * therefore complete since the last drop of a segment that no backup holds. Segments that were
 * dropped before that point must not be read: the removals of their records may be gone.
 */
export class BackupHistory {
  readonly #backups: readonly BackupLogs[];
  readonly #notes = new Map<string, SegmentNotes>();

  /** @param backups of one cluster, oldest first */
  constructor(backups: readonly BackupLogs[]) {
    this.#backups = backups;
  }

  /** Extends a backup with segments of earlier ones. @throws KvError KV_BACKUP_DAMAGED */
  async cover(backup: BackupLogs): Promise<CoveredBackup> {
    const logs: BackupLog[] = [];
    let fromMs = this.#sameRingSinceMs(backup);
    let firstMs = Infinity;
    for (const log of backup.logs) {
      const { segments, breakMs, beginMs } = await this.#extend(log);
      logs.push({ ...log, segments });
      // The write that made a version garbage may come from a client whose clock is ahead.
      fromMs = Math.max(fromMs, breakMs + backup.metadata.settings.clockSkewMaxMs);
      firstMs = Math.min(firstMs, beginMs);
    }
    return { ...backup, logs, fromMs: Math.min(backup.upToMs, Math.max(fromMs, firstMs)) };
  }

  /** A plan moves only the newest versions, so history starts at the first backup after it. */
  #sameRingSinceMs({ metadata }: BackupLogs): number {
    if (metadata.plan !== undefined) return Infinity;
    const ended = metadata.ended?.at(-1);
    if (ended === undefined) return 0;
    const first = this.#backups.find((one) => one.metadata.epoch >= ended.epoch);
    return (first?.upToMs ?? Infinity) + LIMITS.hlcReserveMs;
  }

  /** Walks a log backwards, and undoes each drop for as long as a backup has the segment. */
  async #extend(
    log: BackupLog,
  ): Promise<Pick<BackupLog, 'segments'> & { readonly breakMs: number; readonly beginMs: number }> {
    const parts = this.#backups.flatMap(({ logs }) =>
      logs.filter((one) => one.nodeId === log.nodeId),
    );
    const known = new Map(parts.flatMap((part) => part.segments).map((one) => [one.number, one]));
    const used = new Map(log.segments.map((one) => [one.number, one]));
    let breakMs: number | undefined;
    let beginMs = Infinity;
    for (const number of [...known.keys()].sort((a, b) => b - a)) {
      const segment = used.get(number);
      if (segment === undefined || breakMs !== undefined) continue;
      const { breaks, firstCeilingMs } = await this.#notesOf(log, segment);
      beginMs = Math.min(beginMs, firstCeilingMs - LIMITS.hlcReserveMs);
      for (const { dropped, ceilingMs } of breaks) {
        const kept = dropped === undefined ? undefined : known.get(dropped);
        if (kept === undefined) breakMs ??= ceilingMs;
        else if (breakMs === undefined) used.set(kept.number, kept);
      }
    }
    const segments = [...used.values()].sort((a, b) => a.number - b.number);
    return { segments, breakMs: breakMs ?? -Infinity, beginMs };
  }

  async #notesOf({ nodeId, name }: BackupLog, segment: BackupSegment): Promise<SegmentNotes> {
    const id = `${nodeId} ${segment.number} ${segment.seed}`;
    const notes = this.#notes.get(id) ?? (await readNotes(name, segment));
    this.#notes.set(id, notes);
    return notes;
  }
}

async function readNotes(node: string, segment: BackupSegment): Promise<SegmentNotes> {
  const breaks: Break[] = [];
  let ceilingMs = 0;
  let firstCeilingMs = Infinity;
  for await (const { frame } of framesOf(node, segment))
    for (const { operation } of frameEntries(frame)) {
      ceilingMs = ceilingOf(operation) ?? ceilingMs;
      if (ceilingMs > 0) firstCeilingMs = Math.min(firstCeilingMs, ceilingMs);
      if (operation.kind === 'drop') breaks.push({ dropped: operation.segment, ceilingMs });
      else if (!frame.isFirst && ceilingMs > 0 && endsGap(operation))
        breaks.push({ dropped: undefined, ceilingMs });
    }
  return { breaks: breaks.reverse(), firstCeilingMs };
}

/** Whether the log lacked records before this operation. */
function endsGap(operation: FrameOperation): boolean {
  if (operation.kind !== 'put-raw' && operation.kind !== 'remove-raw') return false;
  return equalBytes(operation.key, WHOLE_KEY) || equalBytes(operation.key, LOSS_KEY);
}
