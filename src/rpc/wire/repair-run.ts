import { RUNS_SINCE } from '../../core/messages.js';
import type {
  RepairReply,
  RepairRequestBody,
  SentCopy,
} from '../../core/repair/repair-messages.js';
import { decodeRun, encodeRun, plainRecord, runBytes } from '../../core/version/record-run.js';
import {
  Hello,
  PeerService,
  RepairRequest,
  RepairResponse,
  type ScanPaged,
} from '../../generated/kv/peer/v1/peer.js';
import { BadFrame } from './bad-frame.js';
import { responseSlab } from './frame-slabs.js';
import { ProtoWriter } from './proto-writer.js';

type Body = RepairRequestBody | RepairReply;

/** A message whose `run` field is still to be encoded, from `runOf`. */
export type WithRun<Message> = Message & { readonly runOf?: readonly SentCopy[] | undefined };

/** The tag of the `run` field in both messages. Its length follows, as a varint of four bytes. */
const RUN_TAG = [0xf2, 0x01];
const RUN_FIELD_BYTES = RUN_TAG.length + 4;

/** The repair method. It writes records straight into the message, past the generated encoder. */
export const REPAIR_METHOD = {
  ...PeerService.repair,
  requestSerialize: (message: WithRun<RepairRequest>): Buffer =>
    appendRun(RepairRequest.encode(message).finish(), message.runOf),
  responseSerialize: (message: WithRun<RepairResponse>): Buffer =>
    message.body?.$case === 'paged'
      ? encodePaged(message.hello, message.body.value)
      : appendRun(RepairResponse.encode(message).finish(), message.runOf, responseSlab()),
};

function encodePaged(hello: Hello | undefined, page: ScanPaged): Buffer {
  const writer = new ProtoWriter(responseSlab());
  if (hello !== undefined) writer.bytesAlways(1, Hello.encode(hello).finish());
  const body = writer.begin(12);
  for (const { dataKey, bytes, length } of page.copies) {
    const copy = writer.begin(1);
    writer.bytes(1, dataKey);
    writer.bytes(2, bytes);
    writer.uint(3, length);
    writer.end(copy);
  }
  writer.bytes(2, page.until);
  writer.double(3, page.restMs);
  writer.uint(4, page.clockMs);
  writer.end(body);
  return writer.finish();
}

function appendRun(
  fields: Uint8Array,
  copies: readonly SentCopy[] | undefined,
  slab?: Buffer,
): Buffer {
  if (copies === undefined) return Buffer.from(fields.buffer, fields.byteOffset, fields.length);
  const length = runBytes(copies);
  const bytes = fields.length + RUN_FIELD_BYTES + length;
  const message =
    slab && bytes <= slab.length ? slab.subarray(0, bytes) : Buffer.allocUnsafe(bytes);
  const varint = [0, 7, 14].map((shift) => 0x80 | ((length >>> shift) & 0x7f));
  message.set(fields);
  message.set([...RUN_TAG, ...varint, length >>> 21], fields.length);
  encodeRun(copies, message.subarray(fields.length + RUN_FIELD_BYTES));
  return message;
}

/** Moves a body's records into a run. For an older peer, it decompresses them in place. */
export function splitRun<B extends Body>(body: B, wireMax: number): WithRun<{ readonly rest: B }> {
  const copies = copiesIn(body);
  if (copies.length === 0) return { rest: body };
  if (wireMax >= RUNS_SINCE) return { rest: { ...body, copies: [] }, runOf: copies };
  const plain = copies.map((copy) => ({ dataKey: copy.dataKey, record: plainRecord(copy) }));
  return { rest: { ...body, copies: plain } };
}

/** Reverses `splitRun`. @throws BadFrame */
export function joinRun<B extends Body>(rest: B, run: Uint8Array | undefined): B {
  if (run === undefined) return rest;
  const copies = rest.kind === 'apply' || rest.kind === 'scanned' ? decodeRun(run) : undefined;
  if (copies === undefined) throw new BadFrame('an invalid run of records');
  return { ...rest, copies };
}

function copiesIn(body: Body): readonly SentCopy[] {
  return body.kind === 'apply' || body.kind === 'scanned' ? body.copies : [];
}
