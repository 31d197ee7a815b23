import { expect, it } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import type { RepairRequestBody } from '../../../../src/core/repair/repair-messages.js';
import { RepairFrame } from '../../../../src/generated/kv/peer/v1/peer.js';
import { BadFrame } from '../../../../src/rpc/wire/bad-frame.js';
import { cutBetweenFields } from '../../../../src/rpc/wire/chunk.js';
import { decodePeerFrame } from '../../../../src/rpc/wire/peer-frame.js';
import { ProtoWriter } from '../../../../src/rpc/wire/proto-writer.js';
import { refuseOversized, RepairCodec } from '../../../../src/rpc/wire/repair-codec.js';
import { compress } from '../../../../src/stdx/snappy.js';
import { seal } from '../../../../src/store/system-keys.js';
import { dataKeyOf } from '../../../support/store/store-harness.js';

const plain = { dataKey: dataKeyOf('a'), record: new Uint8Array(30_000).fill(7) };
const block = seal(plain.dataKey, compress(plain.record));
const packed = { ...plain, record: block, savedBytes: plain.record.length - block.length };
const apply = { kind: 'apply', copies: [plain, packed, plain], drops: [] } as const;

function frameOf(...bodies: readonly RepairRequestBody[]): Uint8Array {
  const [writer, codec] = [new ProtoWriter(64), new RepairCodec()];
  for (const [id, body] of bodies.entries())
    codec.writeRequest(writer, { id, remainingMs: 1, request: { epoch: 1, namespace: 1, body } });
  return new Uint8Array(writer.finish());
}

function bodiesIn(frames: readonly Uint8Array[]): readonly RepairRequestBody[] {
  const codec = new RepairCodec();
  return frames.flatMap((one) =>
    decodePeerFrame(one, codec).requests.map(({ request }) => request.body),
  );
}

it('records travel as they are stored, as views of the frame', () => {
  const frame = frameOf(apply);
  const [body] = bodiesIn([frame]);
  expect(body).toEqual(apply);
  expect(body?.kind === 'apply' && body.copies[1]?.record.buffer).toBe(frame.buffer);
});

it.each([1, 31_000, 62_000])('each request keeps its records in frames of %i bytes', (bytes) => {
  const bodies = [apply, { ...apply, copies: [] }, { ...apply, copies: [packed] }];
  const frames = cutBetweenFields(frameOf(...bodies), bytes);
  expect(Math.max(...frames.map(({ length }) => length))).toBeLessThan(Math.max(bytes, 30_100));
  expect(bodiesIn(frames)).toEqual(bodies);
});

it.each([
  [undefined, undefined],
  [0, [plain.dataKey]],
])('a request for a page keeps the time %s apart from none', (liveAtMs, keys) => {
  const range = { runs: [{ from: 0, to: 1 }], gte: plain.dataKey, lt: plain.dataKey };
  const filter = { prefix: plain.dataKey, tag: plain.dataKey, liveAtMs, sequence: liveAtMs, keys };
  const page = {
    kind: 'page',
    content: 'heads',
    limit: 1,
    digestRuns: [],
    ...range,
    ...filter,
  } as const;
  expect(bodiesIn([frameOf(page)])).toEqual([page]);
});

it('the page of a scan is encoded as the .proto file describes it', () => {
  const copies = [{ dataKey: plain.dataKey, bytes: plain.record, length: 30_000 }];
  const omitted = { ms: 5, logical: 1, writerHi: 2, writerLo: 3 };
  const extent = { until: plain.dataKey, restMs: 1.5, clockMs: 7, omitted, sequence: 0 };
  const reply = { kind: 'paged', copies, ...extent } as const;
  const writer = new ProtoWriter(64);
  new RepairCodec().writeReply(writer, { id: 3, reply });
  const frame = new Uint8Array(writer.finish());
  expect(RepairFrame.decode(frame)).toMatchObject({
    records: [{ ...plain, length: 30_000 }],
    replies: [{ id: 3, response: { body: { value: { copies: [], restMs: 1.5 } } } }],
  });
  expect(decodePeerFrame(frame, new RepairCodec()).replies).toEqual([{ id: 3, reply }]);
});

it('a run is refused if it is too large, has another kind of key, or has no request to take it', () => {
  const tooLarge = { ...packed, savedBytes: LIMITS.peerReceiveBytes };
  const otherKey = { ...plain, dataKey: plain.dataKey.with(0, 0x6d) };
  for (const copy of [tooLarge, otherKey])
    expect(() => bodiesIn([frameOf({ ...apply, copies: [copy] })])).toThrow(BadFrame);
  const records = cutBetweenFields(frameOf(apply), 1).slice(0, -1);
  expect(() => bodiesIn([...records, frameOf({ kind: 'fetch', dataKeys: [] })])).toThrow(BadFrame);
});

it('a sender refuses what the receiver would, but not the largest value behind a full page', () => {
  expect(refuseOversized(LIMITS.valueBytesHard + 1_100_000)).toBeUndefined();
  expect(refuseOversized(LIMITS.peerReceiveBytes)?.code).toBe('KV_VALUE_TOO_LARGE');
});
