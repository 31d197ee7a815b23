import { describe, expect, it } from 'vitest';
import { ClockOffsets } from '../../../../src/node/membership/clock-offset.js';
import { Prng } from '../../../../src/stdx/prng.js';

const WALL = 1_767_225_600_000;

/**
 * A reading, at monotonic time `atMs`, of a clock that is `aheadMs` ahead, over a symmetric round
 * trip.
 */
function reading(atMs: number, aheadMs: number, roundTripMs = 2) {
  return {
    peerWallMs: WALL + atMs + aheadMs,
    sentMonoMs: atMs - roundTripMs / 2,
    receivedMonoMs: atMs + roundTripMs / 2,
  };
}

describe('clock offset tracking', () => {
  it('corrects a reading by half of its round trip', () => {
    const clocks = new ClockOffsets();
    clocks.note('a', reading(1000, 410, 80));
    expect(clocks.offsetOf('a', { wallMs: WALL + 5000, monoMs: 5000 })).toBe(410);
    expect(clocks.offsetOf('b', { wallMs: WALL + 5000, monoMs: 5000 })).toBeUndefined();
  });

  it("detects a step of a peer's clock even in a slow reading", () => {
    const clocks = new ClockOffsets();
    clocks.note('a', reading(1000, 3_600_000));
    clocks.note('a', reading(2000, 0, 80));
    expect(clocks.offsetOf('a', { wallMs: WALL + 5000, monoMs: 5000 })).toBe(0);
  });

  it('has no local offset until a peer replies', () => {
    expect(new ClockOffsets().ownOffset({ wallMs: WALL, monoMs: 0 })).toBeUndefined();
  });

  it('compares the local clock with the median, so that one wrong peer has no effect', () => {
    const clocks = new ClockOffsets();
    clocks.note('a', reading(1000, 3));
    clocks.note('b', reading(1000, 20_000));
    expect(clocks.ownOffset({ wallMs: WALL + 1000, monoMs: 1000 })).toBe(-3);
  });

  it('immediately detects a step of the local clock when the peers agree', () => {
    const clocks = new ClockOffsets();
    for (const id of ['a', 'b']) clocks.note(id, reading(1000, 0));
    expect(clocks.ownOffset({ wallMs: WALL + 1000, monoMs: 1000 })).toBe(-0);
    expect(clocks.ownOffset({ wallMs: WALL + 12_000, monoMs: 2000 })).toBe(10_000);
  });

  it('reuses the current offset only until the wall clock or a reading changes', () => {
    const clocks = new ClockOffsets();
    let wallMs = WALL + 1000;
    const clock = { wallMs: () => wallMs, monotonicMs: () => 1000 };
    expect(clocks.currentOffset(clock)).toBeUndefined();
    for (const id of ['a', 'b']) clocks.note(id, reading(1000, 5));
    expect(clocks.currentOffset(clock)).toBe(-5);
    wallMs += 10_000;
    expect(clocks.currentOffset(clock)).toBe(9_995);
    clocks.keepOnly(new Set());
    expect(clocks.currentOffset(clock)).toBeUndefined();
  });

  it('prefers a precise reading until it is old, then accepts a less precise one', () => {
    const clocks = new ClockOffsets();
    const own = { wallMs: WALL + 1000, monoMs: 1000 };
    clocks.note('a', reading(1000, 10));
    clocks.note('a', reading(5000, 300, 900));
    expect(clocks.offsetOf('a', own)).toBe(10);
    clocks.note('a', reading(40_000, 300, 900));
    expect(clocks.offsetOf('a', own)).toBe(300);
  });

  it('returns the median time, or the earlier of the two middle clocks', () => {
    const clocks = new ClockOffsets();
    const own = { wallMs: WALL + 1000.5, monoMs: 1000.5 };
    expect(clocks.commonWallMs(own)).toBeUndefined();
    clocks.note('a', reading(1000, 3_600_000));
    expect(clocks.commonWallMs(own)).toBe(WALL + 1000);
    expect(clocks.commonWallMs({ ...own, wallMs: WALL + 7_200_000 })).toBe(WALL + 3_601_000);
    clocks.note('b', reading(1000, 3_600_010));
    expect(clocks.commonWallMs(own)).toBe(WALL + 3_601_000);
    clocks.note('c', reading(1000, 0));
    expect(clocks.commonWallMs(own)).toBe(WALL + 1000);
  });

  it.each([1, 2, 3, 4, 5, 6, 7])('finds the same median as a full sort (%i peers)', (peers) => {
    const prng = new Prng(peers);
    for (let run = 0; run < 200; run++) {
      const clocks = new ClockOffsets();
      const all = Array.from({ length: peers }, () => prng.int(20) - 10);
      for (const [i, aheadMs] of all.entries()) clocks.note(`n${i}`, reading(1000, aheadMs));
      const ownAheadMs = prng.int(30) - 15;
      const sorted = [...all, ownAheadMs].sort((a, b) => a - b);
      const [low, high] = [sorted[peers >> 1]!, sorted[(peers + 1) >> 1]!];
      const own = { wallMs: WALL + 1000 + ownAheadMs, monoMs: 1000 };
      expect(clocks.ownOffset(own)).toBeCloseTo(ownAheadMs - (low + high) / 2, 6);
      expect(clocks.commonWallMs(own)).toBe(WALL + 1000 + low);
    }
  });

  it('drops nodes that are no longer tracked', () => {
    const clocks = new ClockOffsets();
    clocks.note('a', reading(1000, 10));
    clocks.keepOnly(new Set(['b']));
    expect(clocks.ownOffset({ wallMs: WALL, monoMs: 0 })).toBeUndefined();
  });
});
