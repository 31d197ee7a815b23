import { expect, it } from 'vitest';
import { FrameDelay, writeSentAt } from '../../../src/rpc/frame-delay.js';
import { decodeClientFrame } from '../../../src/rpc/wire/client-frame.js';
import { ProtoWriter } from '../../../src/rpc/wire/proto-writer.js';

function frameAt(sentMs: number): Buffer {
  const writer = new ProtoWriter(16);
  writeSentAt(writer, sentMs);
  return writer.finish();
}

it('finds the frames that a pause of their sender held up, whatever its clock shows', () => {
  const delay = new FrameDelay();
  const delayOf = (sentMs: number, readMs: number): number =>
    Math.round(delay.of(frameAt(70_000 + sentMs), readMs) / 100) * 100;
  expect([delayOf(0, 1), delayOf(10, 11), delayOf(20, 6_020)]).toEqual([0, 0, 6_000]);
  expect(delayOf(6_020, 6_021)).toBe(0);
});

it('soon forgets a lasting change, as when the clock of a frozen sender stood still', () => {
  const delay = new FrameDelay();
  delay.of(frameAt(0), 0);
  expect(delay.of(frameAt(10), 60_010)).toBeGreaterThan(59_000);
  expect(delay.of(frameAt(1_010), 61_010)).toBe(0);
});

it('adds a field that decoders skip', () => {
  expect(decodeClientFrame(frameAt(5)).ops).toEqual([]);
});
