import type { KeySelector } from '../core/backup/key-selection.js';
import type { OnProgress } from '../core/backup/snapshot.js';
import type { Namespace } from '../core/metadata/cluster-metadata.js';
import { framesOf, type BackupLogs, type SegmentName } from './backup-log.js';
import { ExternalSort } from './external-sort.js';
import { joinNotes, LogReader, type LogCut, type LogNotes } from './log-reader.js';
import type { TaskRunner } from './task-runner.js';
import type { WorkFolder } from './work-folder.js';

/** What the stages that read a backup have in common. */
export interface ReadParts {
  readonly backup: BackupLogs;
  readonly namespaces: readonly Namespace[];
  /** An earlier moment to restore. The logs must hold its history; see `logsAt`. */
  readonly atMs?: number | undefined;
  /** Other nodes than the backup's owners may have owned a key at that moment. */
  readonly crossesPlan?: boolean | undefined;
  /** Undefined for all keys. It does not limit the ids, which hold in the whole namespace. */
  readonly selector?: KeySelector | undefined;
  /** The number of tasks in each stage, and of token ranges. */
  readonly pieces: number;
  readonly folder: WorkFolder;
  readonly runner: TaskRunner;
  readonly onProgress: OnProgress;
}

/** What was found in a run of segments, apart from the events. */
export interface SortedLogs {
  readonly events: number;
  /** By the index of the log, ascending. */
  readonly notes: readonly LogNotes[];
}

/** Returns the version time at which the logs are cut, and the namespaces that it applies to. */
export function cutOf({ backup, namespaces, atMs }: ReadParts): LogCut {
  const { cutMs = Infinity } = backup;
  // In the other modes, an acknowledged write may have a later version than any node's clock.
  const cut = namespaces.filter(({ mode }) => atMs !== undefined || mode === 'serial');
  return {
    atMs: Math.min(atMs ?? Infinity, cutMs),
    namespaces: new Set(cut.map(({ id }) => id)),
    votes: backup.cutMs === undefined ? 'choose' : atMs === undefined ? 'none' : 'check',
  };
}

/** Names the file in which a task leaves its sorted events, with one section for each piece. */
export function eventsFile(task: number): string {
  return `events-${task}`;
}

/**
 * Verifies this process's part of the segments, and sorts their events by token. Resolves when all
 * workers have done so. @throws KvError KV_BACKUP_DAMAGED, KV_FORMAT_UNKNOWN, KV_IO_FAILED
 */
export async function sortLogs(parts: ReadParts): Promise<SortedLogs> {
  const { backup, pieces, runner } = parts;
  for (const task of runner.tasksOfJob(pieces))
    for await (const { source, segments } of segmentsOf(parts, task))
      await backup.logs[source]!.checkSizes(segments);
  const run = (task: number): Promise<SortedLogs> => sortSegments(parts, task);
  const own = await runner.runOwnTasks({ name: 'read', tasks: pieces, run });
  return joined(await runner.exchange('read', joined(own)));
}

function joined(results: readonly SortedLogs[]): SortedLogs {
  const bySource = new Map<number, LogNotes>();
  for (const notes of results.flatMap((one) => one.notes)) {
    const earlier = bySource.get(notes.source);
    bySource.set(notes.source, earlier === undefined ? notes : joinNotes(earlier, notes));
  }
  const events = results.reduce((sum, one) => sum + one.events, 0);
  return { events, notes: [...bySource.values()] };
}

/** Lays the logs end to end, and gives each segment to the task in whose bytes its middle lies. */
async function* segmentsOf(
  { backup, pieces }: ReadParts,
  task: number,
): AsyncGenerator<{ source: number; segments: readonly SegmentName[] }, void, undefined> {
  const totalBytes = backup.logs.reduce((sum, { bytes }) => sum + bytes, 0) + 1;
  const taskAt = (position: number): number =>
    Math.min(pieces - 1, Math.floor((position / totalBytes) * pieces));
  let end = 0;
  for (const [source, log] of backup.logs.entries()) {
    let position = end;
    end += log.bytes;
    if (task < taskAt(position) || task > taskAt(end)) continue;
    const segments: SegmentName[] = [];
    for (const segment of await log.segments()) {
      if (taskAt(Math.min(end, position + segment.bytes / 2)) === task) segments.push(segment);
      position += segment.bytes;
    }
    yield { source, segments };
  }
}

async function sortSegments(parts: ReadParts, task: number): Promise<SortedLogs> {
  const { backup, selector, pieces, folder, runner, onProgress } = parts;
  const cut = cutOf(parts);
  const namespaces = new Set(parts.namespaces.map(({ id }) => id));
  // The merge needs every replica's siblings, in the order of the keys.
  const sets = parts.namespaces.filter(({ mode }) => backup.isStreamed && mode === 'siblings');
  const inlined = new Set(sets.map(({ id }) => id));
  const taskBytes = backup.logs.reduce((sum, { bytes }) => sum + bytes, 0) / pieces;
  const tasks = runner.tasksOfWorker(pieces);
  const totalBytes = tasks.length * taskBytes;
  let doneBytes = tasks.indexOf(task) * taskBytes;
  const sort = new ExternalSort(folder.scratch);
  const notes: LogNotes[] = [];
  for await (const { source, segments } of segmentsOf(parts, task)) {
    const log = backup.logs[source]!;
    const logReader = new LogReader({ source, sort, namespaces, inlined, selector, cut, pieces });
    for (const segment of segments) {
      for await (const { frame, reader } of framesOf(log, segment)) {
        await logReader.add(frame, reader, segment);
        if (sort.isFull) await sort.spill();
        onProgress('reading', Math.min(totalBytes, doneBytes + frame.end), totalBytes);
      }
      doneBytes += segment.bytes;
    }
    notes.push(logReader.notes());
  }
  await sort.writeSections(await folder.create(eventsFile(task)), pieces);
  return { events: sort.count, notes };
}
