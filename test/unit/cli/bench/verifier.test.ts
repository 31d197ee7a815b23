import { beforeEach, expect, it } from 'vitest';
import { Verifier } from '../../../../src/cli/bench/verifier.js';

let verifier: Verifier;
beforeEach(() => {
  verifier = new Verifier(10, 16, 0);
});
const check = (...values: Uint8Array[]) =>
  verifier.check(
    1,
    values.map((value) => ({ value })),
    verifier.watermark(1),
  );
const write = () => verifier.write(1, () => Promise.resolve());

it('finds a change of any byte, a short value, a wrong key and a missing one', () => {
  const value = verifier.value(1);
  for (const at of value.keys())
    expect(check(value.map((byte, i) => (i === at ? byte ^ 1 : byte)))).toBe('DAMAGED_VALUE');
  expect(check(value.subarray(0, 3))).toBe('DAMAGED_VALUE');
  expect([check(value), check(verifier.value(2)), check()]).toEqual([
    undefined,
    'WRONG_KEY',
    'MISSING_KEY',
  ]);
});

it('finds a replaced value, unless a sibling is fresh or another job wrote it', async () => {
  await write();
  await write();
  const other = new Verifier(10, 16, 1);
  expect(check(verifier.value(1, 1))).toBe('STALE_VALUE');
  expect(check(other.value(1))).toBe('STALE_VALUE');
  expect(check(verifier.value(1, 1), verifier.value(1, 2))).toBeUndefined();
  expect(check(other.value(1, 1))).toBeUndefined();
});

it('accepts overlapping writes in either order, and a failed write at any time', async () => {
  await Promise.all([write(), write()]);
  expect(check(verifier.value(1, 1))).toBeUndefined();
  await expect(verifier.write(1, () => Promise.reject(new Error('lost')))).rejects.toThrow('lost');
  await write();
  expect(check(verifier.value(1, 3))).toBeUndefined();
});
