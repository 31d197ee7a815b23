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
import { RepairCall, RepairResult } from '../../generated/kv/peer/v1/peer.js';
import { BadFrame, generated } from './bad-frame.js';
import { errorFromMessage, errorToMessage } from './error-message.js';
import {
  PEER_FRAME,
  type NumberedReply,
  type NumberedRequest,
  type PeerCodec,
} from './peer-frame.js';
import type { ProtoReader, Writable } from './proto-reader.js';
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
/** The field numbers of a `RunRecord`. */
const RUN_RECORD = { dataKey: 1, record: 2, savedBytes: 3, length: 4 } as const;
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
    writer.bytesAlways(PEER_FRAME.request, RepairCall.encode({ id, request }).finish());
  }

  writeReply(writer: ProtoWriter, { id, reply }: NumberedReply<RepairReply | KvError>): void {
    const result =
      reply instanceof KvError
        ? { id, error: errorToMessage(reply) }
        : { id, response: { hello: undefined, body: repairReplyBody(writeRun(writer, reply)) } };
    writer.bytesAlways(PEER_FRAME.reply, RepairResult.encode(result).finish());
  }

  readRecord(reader: ProtoReader): void {
    const empty = { dataKey: NO_BYTES, record: NO_BYTES, savedBytes: 0, length: 0 };
    const { dataKey, record, savedBytes, length } = reader.message(empty, readRecordField);
    if (dataKey.length <= DATA_KEY_HEADER || dataKey[0] !== DATA_PREFIX)
      throw new BadFrame('a record without a data key');
    this.#runBytes += dataKey.length + record.length + savedBytes;
    if (this.#runBytes > this.chunkedBytes) throw new BadFrame('a run of records over the limit');
    this.#run.push({ dataKey, record, savedBytes, length });
  }

  readRequest(reader: ProtoReader): NumberedRequest<RepairRequest> {
    const { id, request } = generated(reader.view(), (part) => RepairCall.decode(part));
    const { remainingMs, epoch, namespace, body } = required(request);
    return {
      id,
      remainingMs,
      request: { epoch, namespace, body: this.#withRun(repairBodyOf(body)) },
    };
  }

  readReply(reader: ProtoReader): NumberedReply<RepairReply | KvError> {
    const { id, response, error } = generated(reader.view(), (part) => RepairResult.decode(part));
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

function readRecordField(reader: ProtoReader, field: number, to: Writable<RunRecord>): void {
  if (field === RUN_RECORD.dataKey) to.dataKey = reader.view();
  else if (field === RUN_RECORD.record) to.record = reader.view();
  else if (field === RUN_RECORD.savedBytes) to.savedBytes = reader.uint();
  else if (field === RUN_RECORD.length) to.length = reader.uint();
}

function withOverhead(bytes: number): number {
  return AROUND.bytes + Math.ceil(bytes * (1 + AROUND.share));
}

/** Writes a body's records, and returns the rest of it. */
function writeRun<B extends Body>(writer: ProtoWriter, body: B): B {
  if (body.kind !== 'apply' && body.kind !== 'scanned' && body.kind !== 'paged') return body;
  for (const copy of body.copies) {
    const start = writer.begin(PEER_FRAME.record);
    writer.bytes(RUN_RECORD.dataKey, copy.dataKey);
    if ('record' in copy) {
      writer.bytes(RUN_RECORD.record, copy.record);
      writer.uint(RUN_RECORD.savedBytes, copy.savedBytes ?? 0);
    } else {
      writer.bytes(RUN_RECORD.record, copy.bytes);
      writer.uint(RUN_RECORD.length, copy.length);
    }
    writer.end(start);
  }
  return { ...body, copies: [] };
}
