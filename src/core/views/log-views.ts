import { formatSize } from '../../stdx/size.js';

/** What a log of values says of itself; what was done counts since it was opened. */
export interface LogFigures {
  readonly segments: number;
  readonly bytes: number;
  /** Bytes of it that are needed; the rest is garbage. */
  readonly neededBytes: number;
  /** Bytes that were written to it, moves included. */
  readonly writtenBytes: number;
  /** Bytes of keys and values that its index was given for that. */
  readonly indexedBytes: number;
  /** Bytes that were written again so that their segments could be deleted. */
  readonly movedBytes: number;
  readonly freedSegments: number;
  readonly freedBytes: number;
  /** Segments that cannot be deleted: copies in them cannot be read, or the index does not agree with the counts. */
  readonly stuckSegments: number;
  readonly stuckBytes: number;
  /** Undefined when all values are in the log, so that its index can be made from it. */
  readonly migration: MigrationFigures | undefined;
  /** Why the index was made again from the log when it was opened; nothing was lost by that. */
  readonly rebuilt: string | undefined;
}

/** How far the values of a store from before the log are moved into it. */
export interface MigrationFigures {
  /** Bytes of tables that are to be gone over yet, roughly. */
  readonly leftBytes: number;
  /** What it waits for, to go behind "waits for"; empty while it goes on. */
  readonly waitsFor: string;
}

/** What of a log cannot be freed, and what to do about it, to go behind the name of a node. */
export function stuckText({
  stuckSegments,
  stuckBytes,
}: Pick<LogFigures, 'stuckSegments' | 'stuckBytes'>): string {
  const segments = stuckSegments === 1 ? '1 segment' : `${stuckSegments} segments`;
  return `cannot free ${segments} of its log (${formatSize(stuckBytes)}), because a part is damaged: check its disk, and replace it if more come`;
}

/** How far the values of an older version are moved into a log, to go behind the name of a node. */
export function migrationText({ leftBytes, waitsFor }: MigrationFigures): string {
  const left = `about ${formatSize(leftBytes)} left`;
  const waits = waitsFor === '' ? '' : `; it waits for ${waitsFor}`;
  return `moves the values of an older version into its log: ${left}${waits}`;
}

/** That an index was made again, to go behind the name of a node, or "this node". */
export function rebuiltText(why: string): string {
  return `rebuilt its index from the record log: check the disk (${why})`;
}
