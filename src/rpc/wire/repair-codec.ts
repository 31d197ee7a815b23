import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type {
  RepairReply,
  RepairRequest,
  RepairRequestBody,
  SentCopy,
} from '../../core/repair/repair-messages.js';
import { repairReplyBytes, repairRequestBytes } from '../../core/repair/repair-size.js';
import { DATA_KEY_HEADER, DATA_PREFIX } from '../../core/version/data-key.js';
import { plainRecord } from '../../core/version/plain-record.js';
import { RepairCall, RepairResult } from '../../generated/kv/peer/v1/peer.js';
import { BadFrame, generated } from './bad-frame.js';
import { errorFromMessage, errorToMessage } from './error-message.js';
import type { NumberedReply, NumberedRequest, PeerCodec } from './peer-frame.js';
import type { ProtoReader } from './proto-reader.js';
import type { ProtoWriter } from './proto-writer.js';
import {
  repairBodyOf,
  repairReplyBody,
  repairReplyOf,
  repairRequestBody,
} from './repair-message.js';
import { required } from './required.js';

type Body = RepairRequestBody | RepairReply;

/** A decoded `RunRecord`. A field that the sender left out is 0. */
interface RunRecord extends SentCopy {
  readonly savedBytes: number;
  readonly length: number;
}

/** The fields of a message beside its lists, and the share that the lists' tags and lengths add. */
const AROUND = { bytes: 256, share: 1 / 8 };
const RECORDS_FIELD = 6;
const NO_BYTES: Uint8Array = new Uint8Array(0);

/**
 * The codec of one repair stream. The records of a request or reply travel before it, as a run of
 * fields of the frame. The receiver can therefore use them where the socket has put them.
 */
export class RepairCodec implements PeerCodec<RepairRequest, RepairReply | KvError> {
  readonly chunkedBytes = LIMITS.peerReceiveBytes;
  /** The records of the next request or reply, and their uncompressed size. */
  #run: RunRecord[] = [];
  #runBytes = 0;

  requestBytes(request: RepairRequest): number {
    return withOverhead(repairRequestBytes(request));
  }

  replyBytes(reply: RepairReply | KvError): number {
    return withOverhead(reply instanceof KvError ? 0 : repairReplyBytes(reply));
  }

  writeRequest(writer: ProtoWriter, numbered: NumberedRequest<RepairRequest>): void {
    const { id, remainingMs } = numbered;
    const { epoch, namespace } = numbered.request;
    const body = repairRequestBody(writeRun(writer, numbered.request.body));
    const request = { hello: undefined, remainingMs, epoch, namespace, body };
    writer.bytesAlways(3, RepairCall.encode({ id, request }).finish());
  }

  writeReply(writer: ProtoWriter, { id, reply }: NumberedReply<RepairReply | KvError>): void {
    const result =
      reply instanceof KvError
        ? { id, error: errorToMessage(reply) }
        : { id, response: { hello: undefined, body: repairReplyBody(writeRun(writer, reply)) } };
    writer.bytesAlways(4, RepairResult.encode(result).finish());
  }

  readRecord(reader: ProtoReader): void {
    let dataKey = NO_BYTES;
    let record = NO_BYTES;
    let savedBytes = 0;
    let length = 0;
    for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
      if (tag === 10) dataKey = reader.view();
      else if (tag === 18) record = reader.view();
      else if (tag === 24) savedBytes = reader.uint();
      else if (tag === 32) length = reader.uint();
      else reader.skip(tag);
    }
    if (dataKey.length <= DATA_KEY_HEADER || dataKey[0] !== DATA_PREFIX)
      throw new BadFrame('a record without a data key');
    this.#runBytes += dataKey.length + record.length + savedBytes;
    if (this.#runBytes > this.chunkedBytes) throw new BadFrame('a run of records over the limit');
    this.#run.push({ dataKey, record, savedBytes, length });
  }

  readRequest(reader: ProtoReader): NumberedRequest<RepairRequest> {
    const { id, request } = generated(reader.rest(), (part) => RepairCall.decode(part));
    const { remainingMs, epoch, namespace, body } = required(request);
    return {
      id,
      remainingMs,
      request: { epoch, namespace, body: this.#withRun(repairBodyOf(body)) },
    };
  }

  readReply(reader: ProtoReader): NumberedReply<RepairReply | KvError> {
    const { id, response, error } = generated(reader.rest(), (part) => RepairResult.decode(part));
    if (error !== undefined) return { id, reply: errorFromMessage(error) };
    return { id, reply: this.#withRun(repairReplyOf(required(response).body)) };
  }

  /** @throws BadFrame */
  #withRun<B extends Body>(body: B): B {
    const run = this.#run;
    if (run.length === 0) return body;
    [this.#run, this.#runBytes] = [[], 0];
    if (body.kind === 'paged') {
      const copies = run.map(({ dataKey, record, length }) => ({ dataKey, bytes: record, length }));
      return { ...body, copies };
    }
    if (body.kind !== 'apply' && body.kind !== 'scanned')
      throw new BadFrame('records before a message that has none');
    const copies = run.map(({ dataKey, record, savedBytes }) =>
      savedBytes === 0 ? { dataKey, record } : { dataKey, record, savedBytes },
    );
    return { ...body, copies };
  }
}

/** Returns an error for a message that would break its stream. Only a union of sibling sets is so large. */
export function refuseOversized(bytes: number): KvError | undefined {
  if (bytes <= LIMITS.peerReceiveBytes - LIMITS.streamMessageBytes) return undefined;
  return new KvError(
    'KV_VALUE_TOO_LARGE',
    `records of ${bytes} bytes are too large for a peer message`,
  );
}

/** Returns a body for the unary call, which has no runs and so no compressed records. */
export function decompressed<B extends Body>(body: B): B {
  if (body.kind !== 'apply' && body.kind !== 'scanned') return body;
  const copies = body.copies.map((copy) => ({ dataKey: copy.dataKey, record: plainRecord(copy) }));
  return { ...body, copies };
}

function withOverhead(bytes: number): number {
  return AROUND.bytes + Math.ceil(bytes * (1 + AROUND.share));
}

/** Writes a body's records, and returns the rest of it. */
function writeRun<B extends Body>(writer: ProtoWriter, body: B): B {
  if (body.kind !== 'apply' && body.kind !== 'scanned' && body.kind !== 'paged') return body;
  for (const copy of body.copies) {
    const start = writer.begin(RECORDS_FIELD);
    writer.bytes(1, copy.dataKey);
    if ('record' in copy) {
      writer.bytes(2, copy.record);
      writer.uint(3, copy.savedBytes ?? 0);
    } else {
      writer.bytes(2, copy.bytes);
      writer.uint(4, copy.length);
    }
    writer.end(start);
  }
  return { ...body, copies: [] };
}
