import { formatSize } from '../../stdx/size.js';
import type { LogFigures, MigrationFigures } from './log-views.js';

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
