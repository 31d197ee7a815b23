import type { LevelFigures } from '../../../env/storage.js';

const MIB = 1024 * 1024;
/** `  1        5        5         0        5         6`: level, files, MiB, seconds, MiB read, MiB written. */
const STATS_LINE = /^ *(\d+) +(\d+) +(\d+) +\d+ +(\d+) +(\d+)$/;
const LEVEL_LINE = /^--- level (\d+) ---$/;
/** ` 17:123['a' .. 'd']`: file number, size in bytes and escaped key range. */
const TABLE_LINE = /^ \d+:(\d+)\[/;
/** Listing more tables would hold up requests, and sizes in whole MiB are then exact enough. */
const LISTED_TABLES = 256;

/**
 * Parses per-level statistics from `leveldb.stats` and `leveldb.sstables`. Omits levels with no
 * files and no I/O.
 */
export function readLevels(stats: string, listTables: () => string): readonly LevelFigures[] {
  const levels = new Map<number, { -readonly [K in keyof LevelFigures]: LevelFigures[K] }>();
  const at = (level: number): { -readonly [K in keyof LevelFigures]: LevelFigures[K] } => {
    const known = levels.get(level);
    if (known !== undefined) return known;
    const fresh = { level, files: 0, bytes: 0, readBytes: 0, writtenBytes: 0 };
    levels.set(level, fresh);
    return fresh;
  };
  for (const line of stats.split('\n')) {
    const [, level, files, size, read, written] = STATS_LINE.exec(line) ?? [];
    if (level === undefined) continue;
    at(Number(level)).files = Number(files);
    at(Number(level)).bytes = Number(size) * MIB;
    at(Number(level)).readBytes = Number(read) * MIB;
    at(Number(level)).writtenBytes = Number(written) * MIB;
  }
  const rounded = [...levels.values()];
  if (rounded.reduce((sum, { files }) => sum + files, 0) > LISTED_TABLES) return rounded;
  for (const level of rounded) level.files = level.bytes = 0;
  let current = 0;
  for (const line of listTables().split('\n')) {
    const [, level] = LEVEL_LINE.exec(line) ?? [];
    if (level !== undefined) current = Number(level);
    const [, bytes] = TABLE_LINE.exec(line) ?? [];
    if (bytes === undefined) continue;
    at(current).files += 1;
    at(current).bytes += Number(bytes);
  }
  return [...levels.values()].sort((a, b) => a.level - b.level);
}
