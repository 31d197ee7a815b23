import type { Socket } from 'node:net';
import { KvError, refusesIdentity, type ErrorCode } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type {
  ControlReply,
  ControlRequest,
  DataReply,
  DataRequest,
  ForwardTarget,
  Hello,
  MetaReply,
  MetaRequest,
} from '../../../core/messages.js';
import type { RepairReply, RepairRequest } from '../../../core/repair/repair-messages.js';
import type { Clock } from '../../../env/clock.js';
import type { Counter } from '../../../env/metrics.js';
import type { Random } from '../../../env/random.js';
import type { RedialPacer } from '../../../env/redial-pacer.js';
import type { ReplaceableLink } from '../../../env/tls.js';
import {
  refuseOtherNode,
  type ForwardCall,
  type LinkFailure,
  type LinkState,
  type PeerAddress,
} from '../../../env/transport.js';
import { PeerService, type MetaResponse } from '../../../generated/kv/peer/v1/peer.js';
import { Connection, type FrameCall } from '../../../rpc/connection.js';
import { FrameSender } from '../../../rpc/frame-sender.js';
import { PendingTable, type Awaited } from '../../../rpc/pending-table.js';
import { StreamLink } from '../../../rpc/stream-link.js';
import { BadFrame } from '../../../rpc/wire/bad-frame.js';
import { ChunkAssembly } from '../../../rpc/wire/chunk.js';
import { controlCodec } from '../../../rpc/wire/control-codec.js';
import { dataCodec } from '../../../rpc/wire/data-codec.js';
import { errorFromMessage } from '../../../rpc/wire/error-message.js';
import { metaReplyOf, metaRequestBody } from '../../../rpc/wire/meta-message.js';
import {
  decodePeerFrame,
  encodeHello,
  PEER_CHUNK_FIELD,
  type NumberedReply,
  type NumberedTarget,
  type PeerCodec,
} from '../../../rpc/wire/peer-frame.js';
import type { ProtoWriter } from '../../../rpc/wire/proto-writer.js';
import { repairReplyOf, repairRequestBody } from '../../../rpc/wire/repair-message.js';
import { required } from '../../../rpc/wire/required.js';
import { formatAddress } from '../../../stdx/address.js';
import type { PeerDial } from '../../security/io/peer-gate.js';

export interface PeerLinkEnv extends PeerStreamEnv {
  /** Returns the identity checks for one connection. */
  dial(): PeerDial | undefined;
  /** Called with each TCP socket that connects. */
  readonly onSocket: (socket: Socket) => void;
}

/** A local failure, as opposed to an error that the peer sent. */
interface LocalFailure {
  readonly localError: KvError;
}

/** An upper bound on the encoded size of a replica that a request is forwarded to. */
const TARGET_BYTES = 48;

const DATA: PeerStreamKind<DataRequest, DataReply, DataReply> = {
  path: PeerService.data.path,
  codec: dataCodec,
  failed: (code, message) => ({ kind: 'failed', code, message }),
};

const CONTROL: PeerStreamKind<ControlRequest, ControlReply | KvError, LocalFailure> = {
  path: PeerService.control.path,
  codec: controlCodec,
  failed: (code, message) => ({
    localError: new KvError(code === 'timeout' ? 'KV_READ_TIMEOUT' : code, message),
  }),
};

/** A link that leaves this many control requests in a row unanswered has failed. */
const SILENT_REQUESTS = 2;
/** Keepalive breaks a dead connection within this time, so older silence proves nothing. */
const SILENCE_KEPT_MS = 15_000;

/**
 * The outbound connections to one peer: one each for data, control and metadata, repair, and
 * forwarded admin calls.
 */
export class GrpcPeerLink implements ReplaceableLink {
  readonly address: PeerAddress;
  readonly #env: PeerLinkEnv;
  readonly #dials = new Map<Connection, PeerDial>();
  readonly #controlConnection: Connection;
  readonly #repairConnection: Connection;
  /** Dialled by the first forwarded call. */
  readonly #adminConnection: Connection;
  readonly #data: PeerStream<DataRequest, DataReply, DataReply>;
  readonly #control: PeerStream<ControlRequest, ControlReply | KvError, LocalFailure>;
  readonly #closed: () => void;
  #roundTripMs: number | undefined;
  #unaryCalls = 0;
  /** The control requests that timed out since the last reply or hello. */
  #silence: { count: number; readonly firstMs: number; lastMs: number } | undefined;

  constructor(address: PeerAddress, env: PeerLinkEnv, closed: () => void) {
    this.address = address;
    this.#env = env;
    this.#closed = closed;
    this.#controlConnection = this.#connection(LIMITS.peerReceiveBytes);
    this.#repairConnection = this.#connection(LIMITS.peerReceiveBytes);
    this.#adminConnection = this.#connection(LIMITS.adminReceiveBytes);
    this.#data = this.#stream(this.#connection(), DATA, address);
    this.#control = this.#stream(this.#controlConnection, CONTROL);
  }

  connect(): void {
    this.#data.connect();
    this.#control.connect();
  }

  isBusy(): boolean {
    return this.#unaryCalls > 0 || this.#data.isBusy() || this.#control.isBusy();
  }

  isTrusted(): boolean {
    return [...this.#dials.values()].every((dial) => dial.isTrusted());
  }

  state(): LinkState {
    return this.#data.state();
  }

  failure(): LinkFailure | undefined {
    const silent = this.#silentFailure();
    // Operations need only the data stream, which the first of them dials.
    const broken =
      this.#data.state() === 'ready'
        ? undefined
        : (this.#data.failure() ?? this.#control.failure());
    if (broken === undefined) return silent;
    return { error: broken.error, sinceMs: Math.min(broken.sinceMs, silent?.sinceMs ?? Infinity) };
  }

  remote(): Hello | undefined {
    return this.#data.remote() ?? this.#control.remote();
  }

  roundTripMs(): number | undefined {
    return this.#roundTripMs;
  }

  queuedBytes(): number {
    return this.#data.queuedBytes() + this.#control.queuedBytes();
  }

  data(request: DataRequest, remainingMs: number, done: (reply: DataReply) => void): void {
    this.#data.send(request, remainingMs, done);
  }

  forward(call: ForwardCall, done: (reply: DataReply) => void): void {
    this.#data.forward(call, done);
  }

  control(request: ControlRequest, remainingMs: number): Promise<ControlReply> {
    const startMs = this.#env.clock.monotonicMs();
    return new Promise((resolve, reject) => {
      this.#control.send(request, remainingMs, (reply) => {
        if ('localError' in reply) {
          if (reply.localError.code === 'KV_READ_TIMEOUT') this.#noteSilence(startMs);
          reject(reply.localError);
          return;
        }
        this.#silence = undefined;
        this.#roundTripMs = this.#env.clock.monotonicMs() - startMs;
        if (!(reply instanceof KvError)) {
          resolve(reply);
          return;
        }
        // The peer accepted this node's hello but has since rejected its identity. The connection
        // stays open, so only this reply reveals it.
        if (refusesIdentity(reply.code)) this.#env.refused(reply, this.remote());
        reject(reply);
      });
    });
  }

  async meta(request: MetaRequest, remainingMs: number): Promise<MetaReply> {
    const message = { ...this.#about(remainingMs), body: metaRequestBody(request) };
    const isAdmin = request.kind === 'admin';
    // A mutation must not even reach another node.
    const refusal = isAdmin ? refuseOtherNode(this.address, this.remote()) : undefined;
    if (refusal !== undefined) throw refusal;
    const connection = isAdmin ? this.#adminConnection : this.#controlConnection;
    const response = await this.#counted(
      isAdmin && request.call.order
        ? connection.mutate(PeerService.meta, message, remainingMs)
        : connection.unary(PeerService.meta, message, remainingMs),
    );
    return this.#parsed(connection, () => metaReplyOf(this.#bodyOf(connection, response)));
  }

  async repair(request: RepairRequest, remainingMs: number): Promise<RepairReply> {
    const { epoch, namespace, body: query } = request;
    const body = repairRequestBody(query);
    const message = { ...this.#about(remainingMs), epoch, namespace, body };
    const connection = this.#repairConnection;
    const response = await this.#counted(
      connection.unary(PeerService.repair, message, remainingMs),
    );
    return this.#parsed(connection, () => repairReplyOf(this.#bodyOf(connection, response)));
  }

  close(): void {
    this.#data.close();
    this.#control.close();
    this.#repairConnection.discard();
    this.#adminConnection.discard();
    this.#closed();
  }

  #noteSilence(sentMs: number): void {
    const nowMs = this.#env.clock.monotonicMs();
    if (this.#silence === undefined || nowMs - this.#silence.lastMs > SILENCE_KEPT_MS)
      this.#silence = { count: 0, firstMs: sentMs, lastMs: nowMs };
    this.#silence.count += 1;
    this.#silence.lastMs = nowMs;
  }

  /** A firewall that drops packets leaves the connections open until keepalive gives up. */
  #silentFailure(): LinkFailure | undefined {
    const silence = this.#silence;
    if (silence === undefined || silence.count < SILENT_REQUESTS) return undefined;
    if (this.#env.clock.monotonicMs() - silence.lastMs > SILENCE_KEPT_MS) return undefined;
    const error = new KvError('KV_UNREACHABLE', `${formatAddress(this.address)}: no response`);
    return { error, sinceMs: silence.firstMs };
  }

  #connection(receiveBytes?: number): Connection {
    const dial = this.#env.dial();
    const bounds = { receiveBytes, security: dial?.security, onSocket: this.#env.onSocket };
    const connection = new Connection(this.address, this.#env.clock, bounds);
    if (dial !== undefined) this.#dials.set(connection, dial);
    return connection;
  }

  #stream<Q, R, F>(
    connection: Connection,
    kind: PeerStreamKind<Q, R, F>,
    expected?: PeerAddress,
  ): PeerStream<Q, R, F> {
    const admit = (remote: Hello): KvError | undefined => {
      this.#silence = undefined;
      return this.#admit(connection, remote) ?? (expected && refuseOtherNode(expected, remote));
    };
    return new PeerStream(connection, kind, { ...this.#env, admit });
  }

  #admit(connection: Connection, remote: Hello): KvError | undefined {
    return this.#dials.get(connection)?.refuse(remote) ?? this.#env.admit(remote);
  }

  async #counted<R>(call: Promise<R>): Promise<R> {
    this.#unaryCalls += 1;
    try {
      return await call;
    } finally {
      this.#unaryCalls -= 1;
    }
  }

  /**
   * Fields common to all unary requests: the sender's hello and the remaining time, rounded down
   * for the integer field.
   */
  #about(remainingMs: number): { readonly hello: Hello; readonly remainingMs: number } {
    return { hello: this.#env.hello(), remainingMs: Math.max(1, Math.floor(remainingMs)) };
  }

  #parsed<R>(connection: Connection, parse: () => R): R {
    try {
      return parse();
    } catch (cause) {
      if (!(cause instanceof BadFrame)) throw cause;
      this.#env.badFrames.inc();
      connection.discard();
      const { host, port } = this.address;
      throw new KvError('KV_UNREACHABLE', `${formatAddress({ host, port })}: ${cause.message}`, {
        cause,
      });
    }
  }

  /** Returns the body of a unary response, after checking that each side admits the other. */
  #bodyOf<B extends { readonly $case: string }>(
    connection: Connection,
    { hello, body }: UnaryReply<B>,
  ): Exclude<B, Refused> | undefined {
    if (isRefused(body)) {
      const error = errorFromMessage(body.value);
      this.#env.refused(error, hello);
      throw error;
    }
    const refusal =
      this.#admit(connection, required(hello)) ?? refuseOtherNode(this.address, hello);
    if (refusal !== undefined) throw refusal;
    // The refusal case was excluded above.
    return body as Exclude<B, Refused> | undefined;
  }
}

type Refused = Extract<NonNullable<MetaResponse['body']>, { $case: 'refused' }>;

interface UnaryReply<B> {
  readonly hello?: MetaResponse['hello'];
  readonly body?: B | Refused | undefined;
}

function isRefused(body: { readonly $case: string } | undefined): body is Refused {
  return body?.$case === 'refused';
}

/** Dependencies shared by the streams of a link. */
interface PeerStreamEnv {
  readonly clock: Clock;
  readonly random: Random;
  readonly redials: RedialPacer;
  readonly badFrames: Counter;
  hello(): Hello;
  /** Returns an error to reject the peer. */
  admit(remote: Hello): KvError | undefined;
  /** Called when the peer rejects this node. `by` is the peer's hello, if it sent one. */
  refused(error: KvError, by?: Hello): void;
  /** Called when a stream breaks or fails to open. */
  broken?(error: KvError): void;
}

/** One kind of stream: its method path and codec. */
interface PeerStreamKind<Q, R, F> {
  readonly path: string;
  readonly codec: PeerCodec<Q, R>;
  /** Builds the reply to a request that the peer did not answer. */
  readonly failed: (code: ErrorCode | 'timeout', message: string) => F;
}

/** A request awaiting its reply. A class avoids allocating closures on this hot path. */
class PendingRequest<Q, R, F> implements Awaited {
  id = 0;
  /** Cleared on timeout, so that an expired request is not sent. */
  request: Q | undefined;
  /** Each has its own entry in the pending table. */
  targets: NumberedTarget[] | undefined;
  readonly done: (reply: R | F) => void;
  readonly #kind: PeerStreamKind<Q, R, F>;
  readonly bytes: number;
  readonly deadlineMs: number;

  constructor(
    request: Q,
    done: (reply: R | F) => void,
    about: { kind: PeerStreamKind<Q, R, F>; bytes: number; deadlineMs: number },
  ) {
    this.request = request;
    this.done = done;
    this.#kind = about.kind;
    this.bytes = about.bytes;
    this.deadlineMs = about.deadlineMs;
  }

  expire(): void {
    this.request = undefined;
    this.done(this.#kind.failed('timeout', 'timed out waiting for a response'));
  }
}

/** A request for the peer, and for the replicas that it forwards to. */
interface Forwarded<Q, Reply> {
  readonly request: Q;
  readonly remainingMs: number;
  readonly targets: readonly (ForwardTarget & { readonly done: (reply: Reply) => void })[];
}

/**
 * An outbound peer stream. It sends a hello, batches the requests of each event-loop turn, matches
 * replies by id, and fails fast when broken.
 */
class PeerStream<Q, R, F> {
  readonly #kind: PeerStreamKind<Q, R, F>;
  readonly #env: PeerStreamEnv;
  readonly #link: StreamLink;
  readonly #pending: PendingTable<PendingRequest<Q, R, F>>;
  readonly #sender: FrameSender<PendingRequest<Q, R, F>>;
  #chunks = new ChunkAssembly();
  #remote: Hello | undefined;

  constructor(connection: Connection, kind: PeerStreamKind<Q, R, F>, env: PeerStreamEnv) {
    this.#kind = kind;
    this.#env = env;
    this.#pending = new PendingTable(env.clock);
    this.#sender = new FrameSender({
      chunkField: PEER_CHUNK_FIELD,
      messageBytes: () => LIMITS.streamMessageBytes,
      bytesOf: (pending) => pending.bytes,
      write: (writer, pending) => {
        this.#write(writer, pending);
      },
    });
    this.#link = new StreamLink(connection, this.#owner(), env);
  }

  state(): LinkState {
    return this.#link.state();
  }

  failure(): LinkFailure | undefined {
    return this.#link.failure();
  }

  remote(): Hello | undefined {
    return this.#remote;
  }

  queuedBytes(): number {
    return this.#sender.queuedBytes();
  }

  isBusy(): boolean {
    return this.#pending.size > 0;
  }

  connect(): void {
    this.#link.connect();
  }

  /** Sends a request, dialling if necessary. `done` is called once, possibly before this returns. */
  send(request: Q, remainingMs: number, done: (reply: R | F) => void): void {
    const kind = this.#kind;
    const bytes = kind.codec.requestBytes(request);
    const deadlineMs = this.#env.clock.monotonicMs() + remainingMs;
    const pending = new PendingRequest(request, done, { kind, bytes, deadlineMs });
    if (this.#register(pending)) this.#queue(pending);
  }

  /** Like `send`, with a further reply for each target. */
  forward(
    { request, remainingMs, targets }: Forwarded<Q, R | F>,
    done: (reply: R | F) => void,
  ): void {
    const kind = this.#kind;
    const bytes = kind.codec.requestBytes(request) + TARGET_BYTES * targets.length;
    const about = { kind, bytes, deadlineMs: this.#env.clock.monotonicMs() + remainingMs };
    const pending = new PendingRequest(request, done, about);
    const isRegistered = this.#register(pending);
    pending.targets = [];
    for (const { nodeId, boot, done: onReply } of targets) {
      const target = new PendingRequest(request, onReply, about);
      if (this.#register(target)) pending.targets.push({ id: target.id, nodeId, boot });
    }
    if (isRegistered) this.#queue(pending);
  }

  close(): void {
    this.#link.close();
  }

  /** Gives a request its id, or fails it and returns false. */
  #register(pending: PendingRequest<Q, R, F>): boolean {
    const kind = this.#kind;
    if (this.#link.state() === 'broken') {
      const { code, message } = this.#link.lastError();
      pending.done(kind.failed(code, message));
      return false;
    }
    const queued = this.#sender.queuedBytes();
    // A single request may exceed the limit if the queue is otherwise empty.
    if (queued > 0 && queued + pending.bytes > LIMITS.peerQueueBytes) {
      pending.done(kind.failed('KV_OVERLOADED', 'the queue to the peer is full'));
      return false;
    }
    const id = this.#pending.add(pending);
    if (id === undefined) {
      pending.done(kind.failed('KV_OVERLOADED', 'too many pending requests to the peer'));
      return false;
    }
    pending.id = id;
    return true;
  }

  #queue(pending: PendingRequest<Q, R, F>): void {
    this.#sender.push(pending);
    this.#link.connect();
  }

  #write(writer: ProtoWriter, { id, request, deadlineMs, targets }: PendingRequest<Q, R, F>): void {
    if (request === undefined) return;
    const remainingMs = Math.max(1, Math.floor(deadlineMs - this.#env.clock.monotonicMs()));
    this.#kind.codec.writeRequest(writer, { id, remainingMs, request, targets });
  }

  #owner(): ConstructorParameters<typeof StreamLink>[1] {
    return {
      path: this.#kind.path,
      opened: (call: FrameCall) => {
        this.#remote = undefined;
        this.#chunks = new ChunkAssembly();
        call.write(encodeHello(this.#env.hello()));
      },
      onHeaders: () => undefined,
      frame: (bytes) => {
        this.#frame(bytes);
      },
      broken: (error) => {
        this.#sender.reset();
        for (const pending of this.#pending.drain())
          pending.done(this.#kind.failed(error.code, error.message));
        this.#env.broken?.(error);
      },
      badFrame: () => {
        this.#env.badFrames.inc();
      },
    };
  }

  #frame(bytes: Buffer): void {
    const frame = decodePeerFrame(bytes, this.#kind.codec);
    if (this.#remote === undefined) {
      if (frame.refused !== undefined) this.#refused(frame.refused, frame.hello);
      else this.#greet(frame.hello);
      return;
    }
    this.#settle(frame.replies);
    const whole = frame.chunk === undefined ? undefined : this.#chunks.add(frame.chunk);
    if (whole !== undefined) this.#settle(decodePeerFrame(whole, this.#kind.codec).replies);
  }

  #refused(error: KvError, by: Hello | undefined): void {
    this.#link.fail(error);
    this.#env.refused(error, by);
  }

  #greet(hello: Hello | undefined): void {
    if (hello === undefined) throw new BadFrame('a stream that does not begin with a hello');
    const refusal = this.#env.admit(hello);
    if (refusal !== undefined) {
      this.#link.fail(refusal);
      return;
    }
    this.#remote = hello;
    const call = this.#link.accept();
    if (call !== undefined) this.#sender.open(call);
  }

  #settle(replies: readonly NumberedReply<R>[]): void {
    for (const { id, reply } of replies) this.#pending.take(id)?.done(reply);
  }
}
