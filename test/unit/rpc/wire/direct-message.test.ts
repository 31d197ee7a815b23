import { expect, it } from 'vitest';
import { ClientFrame, ServerFrame } from '../../../../src/generated/kv/v1/kv.js';
import { decodeClientFrame, writeClientOp } from '../../../../src/rpc/wire/client-frame.js';
import { ProtoWriter } from '../../../../src/rpc/wire/proto-writer.js';
import { decodeServerFrame, writeOpResult } from '../../../../src/rpc/wire/server-frame.js';
import { declinedResult } from '../../../../src/core/operations.js';

const GET = { kind: 'get', key: Buffer.of(1), namespace: '', level: '', trace: false } as const;
const PLAN = { epoch: 1, replicas: 2, needed: 2, nowMs: 0, missed: undefined };
const TIMED = {
  direct: { role: 'counted', waitedMs: 7, ...PLAN },
  fallback: { reason: 'late', lostMs: 9, isCounted: true },
} as const;

function timedFrame(): ClientFrame {
  const writer = new ProtoWriter(0);
  writeClientOp(writer, { id: 1, remainingMs: 100, request: { ...GET, ...TIMED } });
  return ClientFrame.decode(writer.finish());
}

const requestIn = (frame: ClientFrame) =>
  decodeClientFrame(ClientFrame.encode(frame).finish()).ops[0]?.request;

it("carries the replicas' times to a node", () => {
  expect(requestIn(timedFrame())).toMatchObject(TIMED);
});

it("carries a node's stall and vote to its client", () => {
  const vote = { ms: 7, logical: 1, writerHi: 2, writerLo: 3 };
  const direct = { declined: undefined, checksum: 3, needed: 0, nowMs: 5, stalledMs: 120.5, vote };
  const writer = new ProtoWriter(0);
  writeOpResult(writer, { id: 1, result: { ...declinedResult('down'), direct } });
  const bytes = ServerFrame.encode(ServerFrame.decode(writer.finish())).finish();
  expect(decodeServerFrame(bytes).results[0]?.result).toMatchObject({ direct });
});
