import type { LevelFigures } from '../../../core/views/storage-views.js';

const MIB = 1024 * 1024;
/** `  1        5        5         0        5         6`: level, files, MiB, seconds, MiB read, MiB written. */
const STATS_LINE = /^ *(\d+) +\d+ +\d+ +\d+ +(\d+) +(\d+)$/;

interface SizedRun {
  readonly level: number;
  readonly tables: readonly { readonly listed: { readonly bytes: number } }[];
}

/**
 * Takes each level's I/O from `leveldb.stats`, and its exact size from the tables that we hold open.
 * Omits levels with no files and no I/O.
 */
export function readLevels(stats: string, runs: readonly SizedRun[]): readonly LevelFigures[] {
  const levels = new Map<number, { -readonly [K in keyof LevelFigures]: LevelFigures[K] }>();
  const empty = { files: 0, bytes: 0, readBytes: 0, writtenBytes: 0 };
  for (const line of stats.split('\n')) {
    const [, level, read, written] = STATS_LINE.exec(line) ?? [];
    if (level === undefined) continue;
    const io = { readBytes: Number(read) * MIB, writtenBytes: Number(written) * MIB };
    levels.set(Number(level), { level: Number(level), ...empty, ...io });
  }
  for (const { level, tables } of runs) {
    const figures = levels.get(level) ?? { level, ...empty };
    figures.files += tables.length;
    for (const { listed } of tables) figures.bytes += listed.bytes;
    levels.set(level, figures);
  }
  return [...levels.values()].sort((a, b) => a.level - b.level);
}
