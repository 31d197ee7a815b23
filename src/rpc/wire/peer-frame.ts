import type { KvError } from '../../core/errors.js';
import type { ForwardTarget, Hello } from '../../core/messages.js';
import { Hello as HelloMessage } from '../../generated/kv/peer/v1/peer.js';
import { generated } from './bad-frame.js';
import { readChunk, type Chunk } from './chunk.js';
import { decodeError, encodeError } from './error-message.js';
import { ProtoReader, type Writable } from './proto-reader.js';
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
  /** Appends a request to a frame. */
  writeRequest(writer: ProtoWriter, request: NumberedRequest<Q>): void;
  /** Estimates the encoded reply size, which is never below the payload size. */
  replyBytes(reply: R): number;
  /** Appends a reply to a frame. */
  writeReply(writer: ProtoWriter, reply: NumberedReply<R>): void;
  /** Reads the nested message at the reader's position. @throws BadFrame */
  readRequest(reader: ProtoReader): NumberedRequest<Q>;
  readReply(reader: ProtoReader): NumberedReply<R>;
  /** Reads a record. A codec that has it writes several fields for one request or reply. */
  readRecord?(reader: ProtoReader): void;
}

/** The field numbers of a peer frame. */
export const PEER_FRAME = {
  hello: 1,
  refused: 2,
  request: 3,
  reply: 4,
  chunk: 5,
  record: 6,
} as const;

/** Encodes the hello that each side sends first. */
export function encodeHello(hello: Hello): Buffer {
  const writer = new ProtoWriter(256);
  writer.bytesAlways(PEER_FRAME.hello, HelloMessage.encode(hello).finish());
  return writer.finish();
}

/** Encodes a rejection of the peer's hello, with this node's hello if the peer may see it. */
export function encodeRefusal(error: KvError, hello: Hello | undefined): Buffer {
  const writer = new ProtoWriter(256);
  if (hello !== undefined)
    writer.bytesAlways(PEER_FRAME.hello, HelloMessage.encode(hello).finish());
  writer.bytesAlways(PEER_FRAME.refused, encodeError(error));
  return writer.finish();
}

/** Decodes a peer frame. @throws BadFrame if it is malformed */
export function decodePeerFrame<Q, R>(bytes: Uint8Array, codec: PeerCodec<Q, R>): PeerFrame<Q, R> {
  const requests: NumberedRequest<Q>[] = [];
  const replies: NumberedReply<R>[] = [];
  const empty = { hello: undefined, refused: undefined, requests, replies, chunk: undefined };
  return new ProtoReader(bytes).frame<Writable<PeerFrame<Q, R>>>(empty, (reader, field, frame) => {
    if (field === PEER_FRAME.request) addRequest(requests, codec.readRequest(reader));
    else if (field === PEER_FRAME.reply) replies.push(codec.readReply(reader));
    else if (field === PEER_FRAME.record) codec.readRecord?.(reader);
    else if (field === PEER_FRAME.chunk) frame.chunk = readChunk(reader);
    else if (field === PEER_FRAME.refused) frame.refused = generated(reader.bytes(), decodeError);
    else if (field === PEER_FRAME.hello)
      frame.hello = generated(reader.bytes(), (part) => HelloMessage.decode(part));
  });
}

/** Puts the targets first, so that the receiver's own work does not delay them. */
function addRequest<Q>(requests: NumberedRequest<Q>[], numbered: NumberedRequest<Q>): void {
  const { remainingMs, request, targets } = numbered;
  if (targets !== undefined)
    for (const forwardTo of targets)
      requests.push({ id: forwardTo.id, remainingMs, request, forwardTo });
  requests.push(numbered);
}
