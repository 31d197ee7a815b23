import type { KvError, ErrorCode } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type { ForwardTarget, Hello } from '../../../core/messages.js';
import { refuseOlder } from '../../../core/releases.js';
import type { Clock } from '../../../env/clock.js';
import type { Counter } from '../../../env/metrics.js';
import type { Random } from '../../../env/random.js';
import type { RedialPacer } from '../../../env/redial-pacer.js';
import type { LinkFailure, LinkState } from '../../../env/transport.js';
import type { Connection, FrameCall } from '../../../rpc/connection.js';
import { FrameSender } from '../../../rpc/frame-sender.js';
import { PendingTable, type Awaited } from '../../../rpc/pending-table.js';
import type { StaleWatch } from '../../../rpc/stale-watch.js';
import { StreamLink, type StreamOwner } from '../../../rpc/stream-link.js';
import { BadFrame } from '../../../rpc/wire/bad-frame.js';
import { ChunkAssembly } from '../../../rpc/wire/chunk.js';
import {
  decodePeerFrame,
  encodeHello,
  PEER_FRAME,
  type NumberedReply,
  type NumberedTarget,
  type PeerCodec,
} from '../../../rpc/wire/peer-frame.js';
import type { ProtoWriter } from '../../../rpc/wire/proto-writer.js';
import type { BackoffLimits } from '../../../stdx/backoff.js';

/** An upper bound on the encoded size of a replica that a request is forwarded to. */
const TARGET_BYTES = 48;
/** After this long without a request, keepalive no longer vouches for a connection. */
const IDLE_MS = 10_000;

/** Dependencies shared by the streams of a link. */
export interface PeerStreamEnv {
  readonly clock: Clock;
  readonly random: Random;
  readonly redials: RedialPacer;
  readonly badFrames: Counter;
  readonly staleWatch?: StaleWatch;
  hello(): Hello;
  /** Returns an error to reject the peer. */
  admit(remote: Hello): KvError | undefined;
  /** Called when the peer rejects this node. `by` is the peer's hello, if it sent one. */
  refused(error: KvError, by?: Hello): void;
  /** Called when a stream breaks or fails to open. */
  broken?(error: KvError): void;
}

/** One kind of stream: its method path and codec. */
export interface PeerStreamKind<Q, R, F> {
  readonly path: string;
  readonly codec: PeerCodec<Q, R>;
  /** The most bytes of unsent requests. Default: `peerQueueBytes`. */
  readonly queueBytes?: number;
  readonly refusedBackoff?: BackoffLimits;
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
interface ForwardedRequest<Q, Reply> {
  readonly request: Q;
  readonly remainingMs: number;
  readonly targets: readonly (ForwardTarget & { readonly done: (reply: Reply) => void })[];
}

/**
 * An outbound peer stream. It sends a hello, batches the requests of each event-loop turn, matches
 * replies by id, and fails fast when broken.
 */
export class PeerStream<Q, R, F> {
  readonly #kind: PeerStreamKind<Q, R, F>;
  readonly #env: PeerStreamEnv;
  readonly connection: Connection;
  readonly #link: StreamLink;
  readonly #pending: PendingTable<PendingRequest<Q, R, F>>;
  readonly #sender: FrameSender<PendingRequest<Q, R, F>>;
  #chunks = new ChunkAssembly();
  #remote: Hello | undefined;
  #usedMs = Infinity;

  constructor(connection: Connection, kind: PeerStreamKind<Q, R, F>, env: PeerStreamEnv) {
    this.connection = connection;
    this.#kind = kind;
    this.#env = env;
    this.#pending = new PendingTable(env.clock);
    this.#sender = new FrameSender({
      chunkField: PEER_FRAME.chunk,
      isDivisible: kind.codec.readRecord !== undefined,
      messageBytes: () => LIMITS.streamMessageBytes,
      sentAtMs: () => env.clock.monotonicMs(),
      bytesOf: (pending) => pending.bytes,
      write: (writer, pending) => {
        this.#write(writer, pending);
      },
    });
    this.#link = new StreamLink(connection, this.#createOwner(), {
      refusedBackoff: kind.refusedBackoff,
      ...env,
    });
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

  wake(): void {
    this.#link.wake();
  }

  /** Call it for each request. An idle connection is rarely pinged, and may have died unnoticed. */
  verify(): void {
    const nowMs = this.#env.clock.monotonicMs();
    if (nowMs - this.#usedMs > IDLE_MS) this.#env.staleWatch?.start();
    this.#usedMs = nowMs;
    this.connection.pingSoon();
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
    { request, remainingMs, targets }: ForwardedRequest<Q, R | F>,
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

  /** Like `close`, but keeps the connection. */
  end(): void {
    this.#link.end();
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
    if (queued > 0 && queued + pending.bytes > (kind.queueBytes ?? LIMITS.peerQueueBytes)) {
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
    this.verify();
    this.#link.connect();
  }

  #write(writer: ProtoWriter, { id, request, deadlineMs, targets }: PendingRequest<Q, R, F>): void {
    if (request === undefined) return;
    const remainingMs = Math.max(1, Math.floor(deadlineMs - this.#env.clock.monotonicMs()));
    this.#kind.codec.writeRequest(writer, { id, remainingMs, request, targets });
  }

  #createOwner(): StreamOwner {
    return {
      path: this.#kind.path,
      opened: (call: FrameCall) => {
        this.#remote = undefined;
        this.#chunks = new ChunkAssembly(this.#kind.codec.chunkedBytes);
        call.write(encodeHello(this.#env.hello()));
      },
      onHeaders: () => undefined,
      frame: (bytes) => {
        this.#handleFrame(bytes);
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

  #handleFrame(bytes: Buffer): void {
    const frame = decodePeerFrame(bytes, this.#kind.codec);
    if (this.#remote === undefined) {
      if (frame.refused !== undefined) this.#handleRefusal(frame.refused, frame.hello);
      else this.#greet(frame.hello);
      return;
    }
    this.#settle(frame.replies);
    const whole = frame.chunk === undefined ? undefined : this.#chunks.add(frame.chunk);
    if (whole !== undefined) this.#settle(decodePeerFrame(whole, this.#kind.codec).replies);
  }

  #handleRefusal(error: KvError, by: Hello | undefined): void {
    // A peer that this node refuses as too old has no say, and its advice would be wrong.
    if (by !== undefined && refuseOlder(by.name, by.format) !== undefined) {
      this.#greet(by);
      return;
    }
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
    this.#usedMs = this.#env.clock.monotonicMs();
    const call = this.#link.accept();
    if (call !== undefined) this.#sender.open(call);
  }

  #settle(replies: readonly NumberedReply<R>[]): void {
    for (const { id, reply } of replies) this.#pending.take(id)?.done(reply);
  }
}
