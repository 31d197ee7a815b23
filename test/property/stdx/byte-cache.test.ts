import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ByteCache, cacheHash } from '../../../src/stdx/byte-cache.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';

describe('a byte cache', () => {
  it('returns the last value of a key or nothing, even when hashes collide', async () => {
    const step = fc.tuple(fc.nat(20), fc.option(fc.uint8Array({ maxLength: 40, size: 'max' })));
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 200, size: 'max' }), (steps) => {
        const cache = new ByteCache(1024, 128);
        const model = new Map<number, string | undefined>();
        return steps.every(([key, value]) => {
          if (value === null) cache.delete(key % 13);
          else cache.set(Uint8Array.of(key), key % 13, value);
          model.set(key, value?.join());
          return [...model].every(([each, last]) =>
            [undefined, last].includes(cache.get(Uint8Array.of(each), each % 13)?.join()),
          );
        });
      }),
      { numRuns: 50 },
    );
  });

  it('does not evict other keys when one key is deleted and set repeatedly', () => {
    const cache = new ByteCache(10_000, 16);
    cache.set(Uint8Array.of(1), 1, Uint8Array.of(7));
    for (let i = 0; i < 1_000; i++) {
      cache.delete(2);
      cache.set(Uint8Array.of(2), 2, new Uint8Array(i % 2 === 0 ? 100 : 10));
    }

    expect(cache.get(Uint8Array.of(1), 1)).toEqual(Uint8Array.of(7));
  });

  it('keeps the newest entries within its capacity, and leaves returned views intact', () => {
    const cache = new ByteCache(100_000, 16);
    const keys = Array.from({ length: 5_000 }, (_, i) => utf8Encode(`key ${i}`));
    const views = keys.map((key, i) => {
      cache.set(key, cacheHash(key), new Uint8Array(100).fill(i));
      return cache.get(key, cacheHash(key));
    });
    const kept = keys.flatMap((key, i) => (cache.get(key, cacheHash(key)) ? [i] : []));

    expect(kept.length).toBeGreaterThan(800);
    expect(kept[0]).toBeGreaterThan(4_000);
    expect(views.every((view, i) => view?.[0] === i % 256)).toBe(true);
  });
});

it('a large cache allocates no buffers while it fills, which would start full collections', () => {
  const capacityBytes = 64 * 1024 * 1024;
  const cache = new ByteCache(capacityBytes, 512);
  const value = new Uint8Array(capacityBytes / 128);
  const before = process.memoryUsage().arrayBuffers;
  for (let i = 0; i < 128; i++) cache.set(Uint8Array.of(i), i, value);
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(capacityBytes / 32);
  expect(cache.get(Uint8Array.of(127), 127)?.length).toBe(value.length);
});
