import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  decodeHint,
  decodeHintKey,
  encodeHint,
  encodeHintKey,
  HINT_KEYS,
  hintsFor,
  type HintId,
} from '../../../../src/core/hints/hint.js';
import { decodeMarkKey, encodeMarkKey } from '../../../../src/node/hints/dirty-slots.js';
import { refusalOf, windowLeftMs } from '../../../../src/node/hints/hint-bounds.js';
import { compareBytes } from '../../../../src/stdx/bytes.js';

const u32 = fc.integer({ min: 0, max: 0xffff_ffff });
const u48 = fc.integer({ min: 0, max: 2 ** 48 - 1 });
const target = fc.uint8Array({ minLength: 8, maxLength: 8 }).map((bytes) => bytes.toHex());
const ids: fc.Arbitrary<HintId> = fc.record({
  target,
  storedMs: u48,
  sequence: u48,
  namespace: u32,
  token: u32,
});

describe('a hint', () => {
  it('round-trips through its encoding', async () => {
    const hints = fc.record({
      key: fc.uint8Array({ minLength: 1, maxLength: 2048 }),
      record: fc.uint8Array(),
    });
    await fc.assert(
      fc.property(ids, hints, (id, hint) => {
        const key = encodeHintKey(id);
        expect(decodeHintKey(key)).toEqual(id);
        expect(decodeHint(key, encodeHint(key, hint))).toEqual(hint);
      }),
    );
  });

  it('is detected as corrupt if any byte or its key changes', () => {
    const id: HintId = {
      target: '00000000000000ff',
      storedMs: 7,
      sequence: 1,
      namespace: 1,
      token: 9,
    };
    const key = encodeHintKey(id);
    const bytes = encodeHint(key, { key: Uint8Array.of(1, 2), record: Uint8Array.of(3, 4, 5) });
    for (const [i, byte] of bytes.entries()) {
      const damaged = bytes.slice();
      damaged[i] = byte ^ 0x10;
      expect(decodeHint(key, damaged)).toBeUndefined();
    }
    expect(decodeHint(key, bytes.subarray(0, 5))).toBeUndefined();
    expect(decodeHint(encodeHintKey({ ...id, storedMs: 8 }), bytes)).toBeUndefined();
  });

  it("sorts within its target's key range, by the time it was stored", async () => {
    await fc.assert(
      fc.property(ids, ids, (one, other) => {
        const [a, b] = [encodeHintKey(one), encodeHintKey({ ...other, target: one.target })];
        const { gte, lt } = hintsFor(one.target);
        expect(compareBytes(gte, a)).toBeLessThan(0);
        expect(compareBytes(a, lt)).toBeLessThan(0);
        expect(compareBytes(HINT_KEYS.gte, a)).toBeLessThan(0);
        expect(compareBytes(lt, HINT_KEYS.lt)).toBeLessThan(0);
        if (one.storedMs !== other.storedMs)
          expect(compareBytes(a, b) < 0).toBe(one.storedMs < other.storedMs);
        if (one.target !== other.target) {
          const strange = encodeHintKey(other);
          expect(compareBytes(strange, gte) < 0 || compareBytes(strange, lt) >= 0).toBe(true);
        }
      }),
    );
  });
});

describe('hint limits', () => {
  const bounds = { hintTargetBytes: 100, hintTotalBytes: 150 };

  it('apply per target and in total, to the byte', () => {
    expect(refusalOf({ targetBytes: 90, totalBytes: 90 }, 10, bounds)).toBeUndefined();
    expect(refusalOf({ targetBytes: 90, totalBytes: 90 }, 11, bounds)).toBe('target');
    expect(refusalOf({ targetBytes: 0, totalBytes: 141 }, 10, bounds)).toBe('total');
    expect(refusalOf({ targetBytes: 0, totalBytes: 140 }, 10, bounds)).toBeUndefined();
  });

  it('keep the remaining window between zero and its full length, whatever the clock does', () => {
    expect(windowLeftMs(1_000, 1_000, 500)).toBe(500);
    expect(windowLeftMs(1_000, 1_499, 500)).toBe(1);
    expect(windowLeftMs(1_000, 1_500, 500)).toBe(0);
    expect(windowLeftMs(1_000, 9_000, 500)).toBe(0);
    expect(windowLeftMs(1_000, 10, 500)).toBe(500);
  });
});

it('a dirty-slot key encodes its namespace and slot', () => {
  const mark = { namespace: 3, slot: 0xfffff };
  expect(encodeMarkKey(mark).toHex()).toBe('6d7200000003000fffff');
  expect(decodeMarkKey(encodeMarkKey(mark))).toEqual(mark);
});
