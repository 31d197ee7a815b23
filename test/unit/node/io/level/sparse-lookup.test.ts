import { expect, it } from 'vitest';
import { SparseLookup } from '../../../../../src/node/io/level/level-storage.js';

const KEYS = Array.from({ length: 100 }, (_, i) => Uint8Array.of(1, i));
const VALUE = Uint8Array.of(7);

it('uses one scan for many keys in a sparse range', async () => {
  const lookup = new SparseLookup(async () => [
    [Uint8Array.of(1, 3), VALUE],
    [Uint8Array.of(1, 3, 0), VALUE],
  ]);
  const found = await lookup.find(KEYS);
  expect(found?.flatMap((value, i) => (value === undefined ? [] : [i]))).toEqual([3]);
});

it('scans less and less often while the ranges are dense', async () => {
  let looks = 0;
  const lookup = new SparseLookup(async (_first, _last, limit) => {
    looks += 1;
    return KEYS.slice(0, limit).map((key) => [key, VALUE]);
  });
  for (let i = 0; i < 100; i++) expect(await lookup.find(KEYS)).toBeUndefined();
  expect(looks).toBe(7);
});

it('keeps scanning if only some ranges are dense', async () => {
  let looks = 0;
  const lookup = new SparseLookup(async (_first, _last, limit) =>
    ++looks % 4 === 0 ? KEYS.slice(0, limit).map((key) => [key, VALUE]) : [],
  );
  for (let i = 0; i < 20; i++) await lookup.find(KEYS);
  expect(looks).toBe(20);
});

it('declines unsorted keys and small batches', async () => {
  const lookup = new SparseLookup(async () => []);
  expect(await lookup.find(KEYS.toReversed())).toBeUndefined();
  expect(await lookup.find(KEYS.slice(0, 20))).toBeUndefined();
});
