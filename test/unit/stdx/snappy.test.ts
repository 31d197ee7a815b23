import { readFileSync } from 'node:fs';
import { compressSync, uncompressSync } from 'snappy';
import { afterEach, describe, expect, it } from 'vitest';
import { loadNativeSnappy } from '../../../src/host/native-snappy.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { compress, uncompress, useNativeSnappy } from '../../../src/stdx/snappy.js';

const text = readFileSync(new URL('../../../package-lock.json', import.meta.url));
const noise = Buffer.from(new SeededRandom(1).bytes(70_000));
const farCopy = Buffer.concat([noise.subarray(0, 99), Buffer.alloc(66_000), noise]);

afterEach(() => useNativeSnappy(undefined));

describe.each(['portable', 'native'])('%s Snappy', (kind) => {
  it('reads and writes the blocks of the reference', async () => {
    if (kind === 'native') await loadNativeSnappy(undefined);
    for (const source of [text, noise, farCopy, Buffer.alloc(70_000)])
      for (const length of [1, 4, 5, 60, 61, 65, 127, 128, 10_000, 69_000]) {
        const input = source.subarray(3, 3 + length);
        expect(input.equals(uncompressSync(compress(input)) as Buffer)).toBe(true);
        expect(input.equals(uncompress(compressSync(input)) ?? Buffer.of())).toBe(true);
      }
    expect(compress(text).length).toBeLessThan(0.5 * text.length);
  });

  it('rejects a cut block, a wrong length and a copy from before the start', async () => {
    if (kind === 'native') await loadNativeSnappy(undefined);
    for (const block of [[], [3, 8, 1, 2], [255, 255, 255, 255, 15, 0], [4, 14, 1, 0]])
      expect(uncompress(Uint8Array.from(block))).toBeUndefined();
  });
});
