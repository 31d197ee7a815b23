import type { KvError } from '../../core/errors.js';
import type { ForwardTarget, Hello } from '../../core/messages.js';
import { Hello as HelloMessage } from '../../generated/kv/peer/v1/peer.js';
import { generated } from './bad-frame.js';
import { readChunk, type Chunk } from './chunk.js';
import { decodeError, encodeError } from './error-message.js';
import { ProtoReader } from './proto-reader.js';
import { ProtoWriter } from './proto-writer.js';

/** A request on the wire, with an id chosen by the sender. */
export interface NumberedRequest<Q> {
  readonly id: number;
  readonly remainingMs: number;
  readonly request: Q;
  /** The replicas that the receiver forwards it to. Decoding a frame makes each a request. */
  readonly targets?: readonly NumberedTarget[] | undefined;
  /** Set in such a request. */
  readonly forwardTo?: ForwardTarget | undefined;
}

/** A replica behind a forwarder, and the id of its reply. */
export interface NumberedTarget extends ForwardTarget {
  readonly id: number;
}

/** The reply to the request with the same id. */
export interface NumberedReply<R> {
  readonly id: number;
  readonly reply: R;
}

/** A decoded peer stream message. The frames of all peer streams share this shape. */
export interface PeerFrame<Q, R> {
  readonly hello: Hello | undefined;
  readonly refused: KvError | undefined;
  readonly requests: readonly NumberedRequest<Q>[];
  readonly replies: readonly NumberedReply<R>[];
  readonly chunk: Chunk | undefined;
}

/** Encodes and decodes the requests and replies of one kind of stream. */
export interface PeerCodec<Q, R> {
  /** The largest frame that may arrive in chunks. Default: one with the largest value. */
  readonly chunkedBytes?: number;
  /** Estimates the encoded request size, which is never below the payload size. */
  requestBytes(request: Q): number;
  /** Appends field 3 of a frame. */
  writeRequest(writer: ProtoWriter, request: NumberedRequest<Q>): void;
  /** Estimates the encoded reply size, which is never below the payload size. */
  replyBytes(reply: R): number;
  /** Appends field 4 of a frame. */
  writeReply(writer: ProtoWriter, reply: NumberedReply<R>): void;
  /** Reads the nested message that the reader has entered. @throws BadFrame */
  readRequest(reader: ProtoReader): NumberedRequest<Q>;
  readReply(reader: ProtoReader): NumberedReply<R>;
  /** Reads field 6. A codec that has it writes several fields for one request or reply. */
  readRecord?(reader: ProtoReader): void;
}

/** The field number for a Chunk in peer frames. */
export const PEER_CHUNK_FIELD = 5;

/** Encodes the hello that each side sends first. */
export function encodeHello(hello: Hello): Buffer {
  const writer = new ProtoWriter(256);
  writer.bytesAlways(1, HelloMessage.encode(hello).finish());
  return writer.finish();
}

/** Encodes a rejection of the peer's hello, with this node's hello if the peer may see it. */
export function encodeRefusal(error: KvError, hello: Hello | undefined): Buffer {
  const writer = new ProtoWriter(256);
  if (hello !== undefined) writer.bytesAlways(1, HelloMessage.encode(hello).finish());
  writer.bytesAlways(2, encodeError(error));
  return writer.finish();
}

/** Decodes a peer frame. @throws BadFrame if it is malformed */
export function decodePeerFrame<Q, R>(bytes: Uint8Array, codec: PeerCodec<Q, R>): PeerFrame<Q, R> {
  const reader = new ProtoReader(bytes);
  const requests: NumberedRequest<Q>[] = [];
  const replies: NumberedReply<R>[] = [];
  let hello: Hello | undefined;
  let refused: KvError | undefined;
  let chunk: Chunk | undefined;
  for (let tag = reader.frameTag(); tag !== 0; tag = reader.frameTag()) {
    if (tag === 26 || tag === 34 || tag === 42) {
      const outer = reader.enter();
      if (tag === 26) addRequest(requests, codec.readRequest(reader));
      else if (tag === 34) replies.push(codec.readReply(reader));
      else chunk = readChunk(reader);
      reader.leave(outer);
    } else if (tag === 50 && codec.readRecord !== undefined) {
      const outer = reader.enter();
      codec.readRecord(reader);
      reader.leave(outer);
    } else if (tag === 10) {
      hello = generated(reader.bytes(), (part) => HelloMessage.decode(part));
    } else if (tag === 18) {
      refused = generated(reader.bytes(), decodeError);
    } else {
      reader.skip(tag);
    }
  }
  return { hello, refused, requests, replies, chunk };
}

/** Puts the targets first, so that the receiver's own work does not delay them. */
function addRequest<Q>(requests: NumberedRequest<Q>[], numbered: NumberedRequest<Q>): void {
  const { remainingMs, request, targets } = numbered;
  if (targets !== undefined)
    for (const forwardTo of targets)
      requests.push({ id: forwardTo.id, remainingMs, request, forwardTo });
  requests.push(numbered);
}
