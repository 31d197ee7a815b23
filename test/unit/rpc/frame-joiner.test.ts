import { expect, it } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { FrameJoiner } from '../../../src/rpc/frame-joiner.js';
import { ProtoReader } from '../../../src/rpc/wire/proto-reader.js';
import { ProtoWriter } from '../../../src/rpc/wire/proto-writer.js';

const HEADER = 9;

function frameOf(sizes: readonly number[]): Buffer {
  const writer = new ProtoWriter(64);
  sizes.forEach((size, i) => {
    const field = Uint8Array.from({ length: size }, (_, at) => 31 * i + at);
    writer.bytesAlways(i % 2 === 0 ? 1 : 20, field);
  });
  return writer.finish();
}

/** Cuts `frame` into parts, with `perRead` of them in each buffer and `gap` bytes before each. */
function partsOf(frame: Buffer, { partBytes = 1, perRead = 1, gap = HEADER }): Buffer[] {
  const parts: Buffer[] = [];
  let read = Buffer.alloc(0);
  for (let at = 0, i = 0; at < frame.length; at += partBytes, i = (i + 1) % perRead) {
    if (i === 0) read = Buffer.alloc(perRead * (gap + partBytes), 0xff);
    const start = gap + i * (gap + partBytes);
    parts.push(read.subarray(start, start + frame.copy(read, start, at, at + partBytes)));
  }
  return parts;
}

function joined(parts: readonly Buffer[]): readonly Buffer[] {
  const joiner = new FrameJoiner();
  for (const part of parts) joiner.add(part);
  return joiner.finish();
}

function fieldsIn(frame: Buffer): number {
  const reader = new ProtoReader(frame);
  let fields = 0;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag(), fields++) reader.skip();
  return fields;
}

it('the frames hold the same bytes in whole fields, wherever parts and reads end', () => {
  const sizes = [0, 3, 130, 0, 0, 1, 40, 200, 0];
  const frame = frameOf(sizes);
  for (let partBytes = 1; partBytes <= frame.length; partBytes++)
    for (const perRead of [1, 2, 3]) {
      const frames = joined(partsOf(frame, { partBytes, perRead }));
      expect(Buffer.concat(frames).equals(frame)).toBe(true);
      expect(frames.reduce((sum, one) => sum + fieldsIn(one), 0)).toBe(sizes.length);
    }
});

it('the parts of one read are joined without a new buffer', () => {
  const parts = partsOf(frameOf([500, 500]), { partBytes: 300, perRead: 4 });
  expect(joined(parts).map(({ buffer }) => buffer === parts[0]!.buffer)).toEqual([true]);
});

it("another stream's bytes between two parts stay untouched", () => {
  const frame = frameOf([500]);
  const parts = partsOf(frame, { partBytes: 300, perRead: 2, gap: 2 * HEADER + 1 });
  const read = Buffer.from(parts[0]!.buffer);
  const before = Buffer.from(read);
  expect(joined(parts)).toEqual([frame]);
  expect(read).toEqual(before);
});

it.each([
  ['a truncated field', frameOf([50, 50]).subarray(0, -1)],
  ['a number', Buffer.concat([frameOf([50, 50]), Buffer.of(8, 1)])],
  ['an endless tag', Buffer.concat([frameOf([50, 50]), Buffer.alloc(9, 0x82)])],
  ['too many fields', frameOf(Array.from({ length: LIMITS.frameFields + 1 }, () => 0))],
  ['too many bytes', frameOf([50, LIMITS.streamMessageBytes])],
])('a frame with %s reaches its decoder whole', (_, frame) => {
  const frames = joined(partsOf(frame, { partBytes: Math.ceil(frame.length / 3) }));
  expect(frames.map((one) => one.equals(frame))).toEqual([true]);
});
