import { beforeEach, describe, expect, it } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { nextTurn } from '../../../src/host/turn.js';
import { FrameSender, type FrameFormat } from '../../../src/rpc/frame-sender.js';
import { ChunkAssembly, readChunk } from '../../../src/rpc/wire/chunk.js';
import { ProtoReader } from '../../../src/rpc/wire/proto-reader.js';
import { assert } from '../../../src/stdx/assert.js';

interface Item {
  readonly bytes: Uint8Array;
  readonly cancelled?: boolean;
}

const FORMAT: FrameFormat<Item> = {
  chunkField: 2,
  messageBytes: () => LIMITS.streamMessageBytes,
  bytesOf: (item) => item.bytes.length + 16,
  write: (writer, item) => {
    if (item.cancelled !== true) writer.bytesAlways(1, item.bytes);
  },
};

/** A stream that completes a write only when the test calls `take`, like a slow network. */
class SlowStream {
  readonly frames: Buffer[] = [];
  readonly #written: ((error?: Error) => void)[] = [];

  write(frame: Buffer, written: (error?: Error) => void): boolean {
    this.frames.push(frame);
    this.#written.push(written);
    return true;
  }

  /** Completes the oldest write and returns a copy of the frame's current bytes. */
  take(): Buffer {
    const [frame, written] = [this.frames.shift(), this.#written.shift()];
    assert(frame !== undefined && written !== undefined, 'there is a frame to take');
    const copy = Buffer.from(frame);
    written();
    return copy;
  }
}

const item = (size: number, fill = 1): Item => ({ bytes: new Uint8Array(size).fill(fill) });

/** The items in these frames, with chunks reassembled. */
function itemsIn(frames: readonly Buffer[], assembly = new ChunkAssembly()): Uint8Array[] {
  return frames.flatMap((frame) => {
    const items: Uint8Array[] = [];
    const reader = new ProtoReader(frame);
    for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
      if (tag === 10) {
        items.push(reader.bytes());
        continue;
      }
      const whole = assembly.add(readChunk(reader));
      if (whole !== undefined) items.push(...itemsIn([Buffer.from(whole)]));
    }
    return items;
  });
}

describe('a frame sender', () => {
  let stream: SlowStream;
  let sender: FrameSender<Item>;

  beforeEach(() => {
    stream = new SlowStream();
    sender = new FrameSender(FORMAT);
    sender.open(stream);
  });

  it('sends a last item before the other events of its turn', async () => {
    const framesAtTurnEnd = nextTurn().then(() => stream.frames.length);
    sender.push(item(10), true);
    sender.push(item(10), true);
    expect(await framesAtTurnEnd).toBe(1);
    expect(itemsIn(stream.frames)).toHaveLength(2);
  });

  it('batches the items of one event-loop turn into one frame at its end', async () => {
    for (let i = 0; i < 100; i++) sender.push(item(10, i));
    await Promise.resolve();
    expect(stream.frames).toEqual([]);
    await nextTurn();
    expect(stream.frames).toHaveLength(1);
    expect(itemsIn(stream.frames).map((bytes) => bytes[0])).toEqual(
      Array.from({ length: 100 }, (_, i) => i),
    );
  });

  it('keeps every frame within the size limit', async () => {
    for (let i = 0; i < 40; i++) sender.push(item(20_000, i));
    await nextTurn();
    expect(stream.frames.length).toBeGreaterThan(1);
    for (const { length } of stream.frames)
      expect(length).toBeLessThanOrEqual(LIMITS.streamMessageBytes);
    expect(itemsIn(stream.frames)).toHaveLength(40);
  });

  it('splits an oversized item into chunks that reassemble correctly', async () => {
    const large = item(1_000_000);
    large.bytes.forEach((_, i, bytes) => (bytes[i] = i % 251));
    sender.push(item(5, 7));
    sender.push(large);
    sender.push(item(5, 8));
    await nextTurn();
    const taken: Buffer[] = [];
    while (stream.frames.length > 0) taken.push(stream.take());
    for (const { length } of taken) expect(length).toBeLessThanOrEqual(LIMITS.streamMessageBytes);
    const items = itemsIn(taken);
    expect(items.map((bytes) => bytes.length)).toEqual([5, 1_000_000, 5]);
    expect(Buffer.compare(items[1]!, large.bytes)).toBe(0);
  });

  it('queues and counts items under backpressure, then resumes', async () => {
    for (let i = 0; i < 100; i++) sender.push(item(100_000));
    const all = sender.queuedBytes();
    expect(all).toBeGreaterThanOrEqual(100 * 100_000);
    await nextTurn();
    const handed = stream.frames.length;
    expect(handed).toBeLessThan(10);
    expect(sender.queuedBytes()).toBeGreaterThan(9_900_000);
    let taken = 0;
    while (stream.frames.length > 0) taken += itemsIn([stream.take()]).length;
    expect(taken).toBe(100);
    expect(sender.queuedBytes()).toBe(0);
  });

  it('skips items cancelled while queued', async () => {
    sender.push({ ...item(5), cancelled: true });
    await nextTurn();
    expect(stream.frames).toEqual([]);
    expect(sender.queuedBytes()).toBe(0);
    sender.push(item(5));
    await nextTurn();
    expect(itemsIn(stream.frames)).toHaveLength(1);
  });

  it('queues items until a stream opens', async () => {
    const early = new FrameSender(FORMAT);
    early.push(item(5));
    await nextTurn();
    early.open(stream);
    expect(itemsIn(stream.frames)).toHaveLength(1);
  });

  it("does not reuse a frame's buffer before its write completes", async () => {
    const others = [new SlowStream(), new SlowStream()];
    const senders = others.map((other) => {
      const another = new FrameSender(FORMAT);
      another.open(other);
      return another;
    });
    for (let round = 1; round <= 30; round++) {
      for (const [index, another] of senders.entries())
        for (let i = 0; i < 4; i++) another.push(item(60_000, round * 2 + index));
      await nextTurn();
      for (const [index, other] of others.entries()) {
        // One frame stays in flight while the other buffers are reused.
        const keep = round % 2;
        while (other.frames.length > keep) {
          const first = itemsIn([other.take()])[0]!;
          expect(first.every((byte) => byte === first[0])).toBe(true);
          expect(first[0]! % 2).toBe(index);
        }
      }
    }
  });

  it('drops all queued items on reset', async () => {
    for (let i = 0; i < 100; i++) sender.push(item(100_000));
    await nextTurn();
    sender.reset();
    expect(sender.queuedBytes()).toBe(0);
    const handed = stream.frames.length;
    for (let i = 0; i < handed; i++) stream.take();
    expect(stream.frames).toEqual([]);
    expect(sender.queuedBytes()).toBe(0);
  });
});

describe('a frame sender that lingers', () => {
  it('holds a message over several turns until it has 16 items', async () => {
    const stream = new SlowStream();
    const sender = new FrameSender({ lingerMs: () => 3_600_000, ...FORMAT });
    sender.open(stream);
    for (let i = 0; i < 16; i++) {
      expect(sender.gathered()).toBe(i);
      sender.push(item(1));
      await nextTurn();
    }
    expect(stream.frames.map((frame) => itemsIn([frame]).length)).toEqual([16]);
  });

  it('sends a single item when the time is up', async () => {
    const stream = new SlowStream();
    const sender = new FrameSender({ lingerMs: () => 1, ...FORMAT });
    sender.open(stream);
    sender.push(item(1));
    await expect.poll(() => stream.frames).toHaveLength(1);
  });
});
