import { expect, it } from 'vitest';
import { readLevels } from '../../../../../src/store/io/level/level-figures.js';

it('gives the exact size of any number of tables, without a list from LevelDB', () => {
  const runOf = (level: number, count: number) => ({
    level,
    tables: Array.from({ length: count }, () => ({ listed: { bytes: 123 } })),
  });
  const stats = '  1  0  0  0  5  6\n  4  9000  1  0  0  1';
  expect(readLevels(stats, [runOf(0, 1), runOf(0, 1), runOf(4, 9_000)])).toEqual([
    { level: 0, files: 2, bytes: 246, readBytes: 0, writtenBytes: 0 },
    { level: 1, files: 0, bytes: 0, readBytes: 5 * 2 ** 20, writtenBytes: 6 * 2 ** 20 },
    { level: 4, files: 9_000, bytes: 9_000 * 123, readBytes: 0, writtenBytes: 2 ** 20 },
  ]);
});
