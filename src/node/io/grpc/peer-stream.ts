import type { ErrorCode, KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type { Hello } from '../../../core/messages.js';
import type { Clock } from '../../../env/clock.js';
import type { Counter } from '../../../env/metrics.js';
import type { Random } from '../../../env/random.js';
import type { LinkState } from '../../../env/transport.js';
import type { Connection, FrameCall } from '../../../rpc/connection.js';
import { FrameSender } from '../../../rpc/frame-sender.js';
import { PendingTable, type Awaited } from '../../../rpc/pending-table.js';
import { StreamLink } from '../../../rpc/stream-link.js';
import { BadFrame } from '../../../rpc/wire/bad-frame.js';
import { ChunkAssembly } from '../../../rpc/wire/chunk.js';
import {
  decodePeerFrame,
  encodeHello,
  PEER_CHUNK_FIELD,
  type NumberedReply,
  type PeerCodec,
} from '../../../rpc/wire/peer-frame.js';
import type { ProtoWriter } from '../../../rpc/wire/proto-writer.js';

/** Callbacks for a request. Exactly one is called, once. */
export interface Settle<R> {
  answer(reply: R): void;
  fail(code: ErrorCode | 'timeout', message: string): void;
}

/** Dependencies shared by the streams of a link. */
export interface PeerStreamEnv {
  readonly clock: Clock;
  readonly random: Random;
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
export interface PeerStreamKind<Q, R> {
  readonly path: string;
  readonly codec: PeerCodec<Q, R>;
}

/** A request awaiting its reply. A class avoids allocating closures on this hot path. */
class Asked<Q, R> implements Awaited {
  id = 0;
  /** Cleared on timeout, so that an expired request is not sent. */
  request: Q | undefined;
  readonly settle: Settle<R>;
  readonly bytes: number;
  readonly deadlineMs: number;

  constructor(request: Q, settle: Settle<R>, size: { bytes: number; deadlineMs: number }) {
    this.request = request;
    this.settle = settle;
    this.bytes = size.bytes;
    this.deadlineMs = size.deadlineMs;
  }

  expire(): void {
    this.request = undefined;
    this.settle.fail('timeout', 'timed out waiting for a response');
  }
}

/**
 * An outbound peer stream. It sends a hello, batches the requests of each event-loop turn, matches
 * replies by id, and fails fast when broken.
 */
export class PeerStream<Q, R> {
  readonly #kind: PeerStreamKind<Q, R>;
  readonly #env: PeerStreamEnv;
  readonly #link: StreamLink;
  readonly #pending: PendingTable<Asked<Q, R>>;
  readonly #sender: FrameSender<Asked<Q, R>>;
  #chunks = new ChunkAssembly();
  #remote: Hello | undefined;

  constructor(connection: Connection, kind: PeerStreamKind<Q, R>, env: PeerStreamEnv) {
    this.#kind = kind;
    this.#env = env;
    this.#pending = new PendingTable(env.clock);
    this.#sender = new FrameSender({
      chunkField: PEER_CHUNK_FIELD,
      messageBytes: () => LIMITS.streamMessageBytes,
      bytesOf: (asked) => asked.bytes,
      write: (writer, asked) => {
        this.#write(writer, asked);
      },
    });
    this.#link = new StreamLink(connection, this.#owner(), env);
  }

  state(): LinkState {
    return this.#link.state();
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

  /** Sends a request, dialling if necessary. `settle` may be called before this returns. */
  ask(request: Q, remainingMs: number, settle: Settle<R>): void {
    if (this.#link.state() === 'broken') {
      const { code, message } = this.#link.lastError();
      settle.fail(code, message);
      return;
    }
    const bytes = this.#kind.codec.requestBytes(request);
    const queued = this.#sender.queuedBytes();
    // A single request may exceed the limit if the queue is otherwise empty.
    if (queued > 0 && queued + bytes > LIMITS.peerQueueBytes) {
      settle.fail('KV_OVERLOADED', 'the queue to the peer is full');
      return;
    }
    const deadlineMs = this.#env.clock.monotonicMs() + remainingMs;
    const asked = new Asked(request, settle, { bytes, deadlineMs });
    const id = this.#pending.add(asked);
    if (id === undefined) {
      settle.fail('KV_OVERLOADED', 'too many pending requests to the peer');
      return;
    }
    asked.id = id;
    this.#sender.push(asked);
    this.#link.connect();
  }

  close(): void {
    this.#link.close();
  }

  #write(writer: ProtoWriter, { id, request, deadlineMs }: Asked<Q, R>): void {
    if (request === undefined) return;
    const remainingMs = Math.max(1, Math.floor(deadlineMs - this.#env.clock.monotonicMs()));
    this.#kind.codec.writeRequest(writer, { id, remainingMs, request });
  }

  #owner(): ConstructorParameters<typeof StreamLink>[1] {
    return {
      path: this.#kind.path,
      opened: (call: FrameCall) => {
        this.#remote = undefined;
        this.#chunks = new ChunkAssembly();
        call.write(encodeHello(this.#env.hello()));
      },
      answered: () => undefined,
      frame: (bytes) => {
        this.#frame(bytes);
      },
      broken: (error) => {
        this.#sender.reset();
        for (const asked of this.#pending.drain()) asked.settle.fail(error.code, error.message);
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
    for (const { id, reply } of replies) this.#pending.take(id)?.settle.answer(reply);
  }
}
