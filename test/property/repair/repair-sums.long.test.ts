import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { RepairRequestBody, RepairReply } from '../../../src/core/repair/repair-messages.js';
import { SLOT_PARTS, type PartRun } from '../../../src/core/repair/slot-parts.js';
import { SLOT_COUNT } from '../../../src/core/ring/token.js';
import {
  RepairRequest as RequestMessage,
  RepairResponse as ResponseMessage,
} from '../../../src/generated/kv/peer/v1/peer.js';
import type { RangeRepairResult } from '../../../src/node/repair/range-result.js';
import { BadFrame } from '../../../src/rpc/wire/bad-frame.js';
import {
  repairBodyOf,
  repairReplyBody,
  repairReplyOf,
  repairRequestBody,
} from '../../../src/rpc/wire/repair-message.js';
import { ThreeReplicas } from '../../support/repair/three-replicas.js';

const u32 = fc.nat(0xffff_ffff);
const slots = fc.nat(SLOT_COUNT - 1);
const sums = fc
  .nat(4)
  .chain((k) => fc.uint32Array({ minLength: 2 ** (k + 1), maxLength: 2 ** (k + 1) }));
const parts: fc.Arbitrary<PartRun> = fc
  .tuple(fc.nat(SLOT_PARTS - 1), fc.integer({ min: 1, max: SLOT_PARTS }))
  .map(([from, length]) => ({ from, to: Math.min(SLOT_PARTS, from + length) }));

const requests: fc.Arbitrary<RepairRequestBody> = fc.oneof(
  fc.record({
    kind: fc.constant('sums' as const),
    slots: fc.array(slots, { maxLength: 20 }),
    seed: fc.record({ hi: u32, lo: u32 }),
  }),
  fc.record({
    kind: fc.constant('hashes' as const),
    runs: fc.array(
      slots.map((from) => ({ from, to: from + 1 })),
      { maxLength: 5 },
    ),
    pieces: u32,
  }),
  fc.record({
    kind: fc.constant('list' as const),
    slot: slots,
    after: fc.option(fc.uint8Array({ minLength: 10, maxLength: 30 }), { nil: undefined }),
    parts: fc.array(parts, { maxLength: 20 }),
  }),
);
const replies: fc.Arbitrary<RepairReply> = fc.record({
  kind: fc.constant('sums' as const),
  slots: fc.array(fc.option(sums, { nil: undefined }), { minLength: 1, maxLength: 10 }),
});

function travelled(request: RepairRequestBody): RequestMessage['body'] {
  const body = repairRequestBody(request);
  const message = { hello: undefined, remainingMs: 1, epoch: 1, namespace: 1, body };
  return RequestMessage.decode(RequestMessage.encode(message).finish()).body;
}

describe('repair messages about parts of slots', () => {
  it('round-trip', async () => {
    await fc.assert(
      fc.property(requests, (request) => {
        expect(repairBodyOf(travelled(request))).toEqual(request);
      }),
    );
    await fc.assert(
      fc.property(replies, (reply) => {
        const message = { hello: undefined, body: repairReplyBody(reply) };
        const { body } = ResponseMessage.decode(ResponseMessage.encode(message).finish());
        expect(repairReplyOf(body)).toEqual(reply);
      }),
    );
  });

  it('are rejected as bad frames when malformed', () => {
    const runs = [{ from: 1, to: 2 }];
    const hashes = (value: object): RequestMessage['body'] => ({
      $case: 'hashes',
      value: { runs, pieces: 1, sumSeed: new Uint8Array(8), ...value },
    });
    const list = (from: number, to: number): RequestMessage['body'] => ({
      $case: 'list',
      value: { slot: 1, after: undefined, parts: [{ from, to }], range: undefined, more: [] },
    });
    const bad = [
      hashes({ sumSeed: new Uint8Array(7) }),
      hashes({ sumSeed: new Uint8Array(0) }),
      hashes({ runs: [{ from: 1, to: 3 }] }),
      list(5, 5),
      list(1023, 1025),
    ];
    for (const body of bad) expect(() => repairBodyOf(body)).toThrow(BadFrame);
    for (const length of [0, 7, 24, 8 * 2 * SLOT_PARTS]) {
      const hashed = {
        hashes: new Uint8Array(0),
        sums: [{ sums: new Uint8Array(length) }],
        records: [],
      };
      expect(() => repairReplyOf({ $case: 'hashed', value: hashed })).toThrow(BadFrame);
    }
  });
});

/** One replica's state for a key: missing, or a value or tombstone with a timestamp. */
const copies = fc.oneof(
  { weight: 2, arbitrary: fc.constant(undefined) },
  {
    weight: 5,
    arbitrary: fc.record({ ms: fc.integer({ min: 1, max: 9 }), tombstone: fc.boolean() }),
  },
);
const triples = <T>(of: fc.Arbitrary<T>): fc.Arbitrary<readonly [T, T, T]> => fc.tuple(of, of, of);
/** A key in one slot. Its replicas may agree or differ, and one may be corrupt. */
const keys = fc.record({
  offset: fc.nat(4095),
  copies: fc.oneof(
    { weight: 4, arbitrary: copies.map((copy) => [copy, copy, copy] as const) },
    { weight: 1, arbitrary: triples(copies) },
  ),
  rotten: fc.option(fc.nat(2), { nil: undefined, freq: 10 }),
});
const states = fc.record({
  keys: fc.uniqueArray(keys, {
    selector: ({ offset }) => offset >> 1,
    minLength: 12,
    maxLength: 40,
  }),
  watermarks: triples(fc.nat(9)),
});

type State = typeof states extends fc.Arbitrary<infer T> ? T : never;

async function replicasWith({ keys: some, watermarks }: State): Promise<ThreeReplicas> {
  const replicas = await ThreeReplicas.open();
  for (const one of some) {
    const key = `@${one.offset}:`;
    for (const [i, copy] of one.copies.entries()) {
      if (copy?.tombstone === true) await replicas.putTombstone(key, copy.ms, [i]);
      else if (copy !== undefined) await replicas.put(key, copy, [i]);
    }
    const { rotten } = one;
    if (rotten !== undefined && one.copies[rotten] !== undefined) replicas.corrupt(key, rotten);
  }
  for (const [i, watermark] of watermarks.entries())
    if (watermark > 0) await replicas.raiseWatermark(watermark, [i]);
  return replicas;
}

/**
 * Returns the repair result, or the error message that counts the corrupt records. Nothing heals
 * them in this test.
 */
async function endOf(replicas: ThreeReplicas): Promise<RangeRepairResult | string> {
  try {
    return await replicas.repair();
  } catch (error) {
    if (error instanceof KvError && error.code === 'KV_CORRUPT') return error.message;
    throw error;
  }
}

describe('a repair that lists parts of slots', () => {
  it('has the same result as one that lists whole slots', async () => {
    await fc.assert(
      fc.property(states, async (state) => {
        const [inParts, whole] = [await replicasWith(state), await replicasWith(state)];
        whole.listsWhole = true;
        const done = await endOf(inParts);
        const { listed } = inParts;
        expect(await endOf(whole)).toEqual(done);
        expect(inParts.contents()).toEqual(whole.contents());
        const watermarks = [inParts, whole].map((replicas) =>
          [0, 1, 2].map((i) => replicas.watermarkOf('@0:', i)),
        );
        expect(watermarks[0]).toEqual(watermarks[1]);
        expect(listed).toBeLessThanOrEqual(whole.listed);
      }),
      { numRuns: 25 },
    );
  });
});
