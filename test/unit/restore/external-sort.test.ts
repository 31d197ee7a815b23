import { expect, it } from 'vitest';
import { ExternalSort } from '../../../src/restore/external-sort.js';
import type { Scratch } from '../../../src/restore/work-folder.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { concatBytes } from '../../../src/stdx/bytes.js';
import type { Item } from '../../../src/stdx/sort/item-format.js';

it.each([0, 1, 4_000])('sorts %i items through a few files, and deletes them', async (count) => {
  const files = { open: 0, max: 0, created: 0 };
  const scratch: Scratch = async () => {
    let content: Uint8Array = new Uint8Array(0);
    files.created += 1;
    files.max = Math.max(files.max, ++files.open);
    return {
      append: async (bytes) => {
        content = concatBytes(content, bytes);
      },
      read: async (position, length) => content.slice(position, position + length),
      close: async () => {
        files.open -= 1;
      },
    };
  };
  const random = new SeededRandom(count);
  const bytes = (max: number): Uint8Array =>
    random.bytes(random.nextU32() % max).map((byte) => byte & 0x81);
  const items = Array.from({ length: count }, () => ({ key: bytes(5), value: bytes(120) }));
  const sort = new ExternalSort(scratch, { runBytes: 2_000, fanIn: 3 });
  for (const item of items) {
    sort.add(item);
    if (sort.isFull) await sort.spill();
  }
  const text = ({ key, value }: Item): string => `${key.toHex()} ${value.toHex()}`;
  const sorted: string[] = [];
  for await (const page of sort.sorted()) sorted.push(...page.map(text));
  expect(sorted).toEqual(items.map(text).sort());
  expect(files.created).toBeGreaterThanOrEqual(count / 40);
  expect(files.max).toBeLessThan(12);
  expect(files.open).toBe(0);
});
