import { expect, it } from 'vitest';
import { RUNS_SINCE } from '../../../../src/core/messages.js';
import type { RepairRequestBody } from '../../../../src/core/repair/repair-messages.js';
import { decodeRun, encodeRun } from '../../../../src/core/version/record-run.js';
import { Hello, RepairResponse } from '../../../../src/generated/kv/peer/v1/peer.js';
import { BadFrame } from '../../../../src/rpc/wire/bad-frame.js';
import { repairBodyOf, repairRequestBody } from '../../../../src/rpc/wire/repair-message.js';
import { joinRun, REPAIR_METHOD, splitRun } from '../../../../src/rpc/wire/repair-run.js';
import { assert } from '../../../../src/stdx/assert.js';
import { compress } from '../../../../src/stdx/snappy.js';
import { seal } from '../../../../src/store/system-keys.js';
import { dataKeyOf } from '../../../support/store/store-harness.js';

const plain = { dataKey: dataKeyOf('a'), record: new Uint8Array(30_000).fill(7) };
const block = seal(plain.dataKey, compress(plain.record));
const packed = { ...plain, record: block, savedBytes: plain.record.length - block.length };
const apply = { kind: 'apply', copies: [plain, packed], drops: [] } as const;

function sentTo(wireMax: number): ReturnType<typeof REPAIR_METHOD.requestDeserialize> {
  const { rest, runOf } = splitRun<RepairRequestBody>(apply, wireMax);
  const fields = { hello: undefined, remainingMs: 1, epoch: 1, namespace: 1 };
  const bytes = REPAIR_METHOD.requestSerialize({ body: repairRequestBody(rest), runOf, ...fields });
  return REPAIR_METHOD.requestDeserialize(bytes);
}

it('records travel as they are stored, as views of one message', () => {
  const { body, run } = sentTo(RUNS_SINCE);
  expect(joinRun(repairBodyOf(body), run)).toEqual(apply);
  assert(run !== undefined, 'the request carries a run');
  expect(decodeRun(run)?.[1]?.record.buffer).toBe(run.buffer);
});

it('an older peer gets uncompressed records in the field that it knows', () => {
  const { body, run } = sentTo(RUNS_SINCE - 1);
  const copy = { dataKey: Buffer.from(plain.dataKey), record: Buffer.from(plain.record) };
  expect([repairBodyOf(body), run]).toEqual([{ ...apply, copies: [copy, copy] }, undefined]);
});

it('the page of a scan is encoded as the generated decoder expects it', () => {
  const copies = [{ dataKey: plain.dataKey, bytes: plain.record, length: 30_000 }];
  const value = {
    copies: [...copies, ...copies],
    until: plain.dataKey,
    restMs: 1.5,
    clockMs: 2 ** 41,
  };
  const message = {
    hello: Hello.decode(Uint8Array.of()),
    body: { $case: 'paged', value },
  } as const;
  const bytes = new Uint8Array(REPAIR_METHOD.responseSerialize(message));
  expect(RepairResponse.decode(bytes)).toEqual(message);
});

it('a run is refused if it is cut within a record, too large, or has another format or kind of key', () => {
  const run = encodeRun([packed]);
  for (let end = 2; end < run.length; end++) expect(decodeRun(run.slice(0, end))).toBeUndefined();
  expect(decodeRun(encodeRun([{ ...packed, savedBytes: 2 ** 30 }]))).toBeUndefined();
  expect(decodeRun(run.with(11, 0x6d))).toBeUndefined();
  expect(() => joinRun(apply, run.with(0, 2))).toThrow(BadFrame);
});
