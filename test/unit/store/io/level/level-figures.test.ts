import { expect, it } from 'vitest';
import { readLevels } from '../../../../../src/store/io/level/level-figures.js';

it('lists the tables of a small index for their exact size, but not those of a large one', () => {
  const list = (): string => "--- level 1 ---\n 17:123['a' .. 'd']";
  expect(readLevels('  1  1  0  0  5  6', list)).toMatchObject([
    { level: 1, files: 1, bytes: 123 },
  ]);
  expect(readLevels('  4  9000  18000  0  5  6', () => expect.unreachable())).toMatchObject([
    { level: 4, files: 9_000, bytes: 18_000 * 2 ** 20 },
  ]);
});
