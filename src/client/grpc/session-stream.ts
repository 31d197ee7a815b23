import { KvError } from '../../core/errors.js';
import { FEATURES, waitsForFinish } from '../../core/features.js';
import { LIMITS } from '../../core/limits.js';
import {
  attemptMsOf,
  isWrite,
  transactionMs,
  type ClientRequest,
  type ClientResult,
  needsSnapshots,
} from '../../core/operations.js';
import { refuseOlder } from '../../core/releases.js';
import { unfinishedRefusal } from '../../core/transaction.js';
import type { Clock } from '../../env/clock.js';
import { KvService } from '../../generated/kv/v1/kv.js';
import {
  CLUSTER_HEADER,
  DIRECT_HEADER,
  FORMAT_HEADER,
  ROUTER_HEADER,
  WARM_UP_HEADER,
} from '../../rpc/channel-options.js';
import type { Connection } from '../../rpc/connection.js';
import { FrameSender } from '../../rpc/frame-sender.js';
import { PendingTable, type Awaited } from '../../rpc/pending-table.js';
import {
  StreamLink,
  type StreamEnv,
  type StreamOwner,
  type StreamState,
} from '../../rpc/stream-link.js';
import { ChunkAssembly } from '../../rpc/wire/chunk.js';
import { clientOpBytes, SESSION_CHUNK_FIELD, writeClientOp } from '../../rpc/wire/client-frame.js';
import { ProtoReader } from '../../rpc/wire/proto-reader.js';
import { ProtoWriter } from '../../rpc/wire/proto-writer.js';
import { decodeServerFrame, type OpResult } from '../../rpc/wire/server-frame.js';
import { formatAddress } from '../../stdx/address.js';
import { keepShapes } from '../../stdx/keep-shapes.js';
import { QueueFull, showsStarvation, type AdmitsCluster } from '../transport.js';
import { Linger } from './linger.js';

/** Throughput, in bytes per ms, at which the largest message takes half the request timeout. */
const FAST = (2 * LIMITS.streamMessageBytes) / LIMITS.requestMs;

const OVERDUE_MS = 100;
/** The parts of one direct write. */
const IDLE_PENDING = 3;

/** State that the sessions of one client share. */
export interface SessionGroup {
  /** Operations that are queued or unanswered. */
  pending: number;
}

/** What an operation needs of its session. */
interface OperationOwner {
  readonly lastFrameMs: number;
  ended(operation: Operation, result: ClientResult | KvError): void;
}

/** An operation awaiting its reply. */
class Operation implements Awaited {
  id = 0;
  /**
   * Bytes that must cross the link before the reply: this operation and everything queued ahead of
   * it.
   */
  carriedBytes = 0;
  sentMs = NaN;
  readonly request: ClientRequest;
  readonly bytes: number;
  readonly #stream: OperationOwner;
  readonly #beganMs: number;
  readonly #endMs: number;
  /** The longest that a node may be silent. One of 0.10.0 is, while it works on a large transaction. */
  readonly #attemptMs: number;
  readonly done: (result: ClientResult | KvError) => void;
  /** An operation in phase `over` is no longer sent. */
  phase: 'queued' | 'sent' | 'over' = 'queued';

  constructor(
    request: ClientRequest,
    time: {
      readonly stream: OperationOwner;
      readonly beganMs: number;
      readonly remainingMs: number;
    },
    done: (result: ClientResult | KvError) => void,
  ) {
    this.request = request;
    this.bytes = clientOpBytes(request);
    this.#stream = time.stream;
    this.#beganMs = time.beganMs;
    this.#endMs = time.beganMs + time.remainingMs;
    this.#attemptMs = LIMITS.requestMs + transactionMs(request);
    this.done = done;
  }

  /**
   * The deadline, which extends with each frame from the node. The node replies to every operation
   * it accepts, and acknowledges progress while it receives a large value.
   */
  get deadlineMs(): number {
    const lastMs = Math.max(this.#beganMs, this.#stream.lastFrameMs);
    return Math.min(this.#endMs, lastMs + this.#attemptMs);
  }

  /**
   * Whether a reply at `nowMs` proves that the link is fast. A transfer smaller than one message
   * proves nothing.
   */
  showsFastLine(nowMs: number): boolean {
    const tookMs = nowMs - this.#beganMs;
    return this.carriedBytes >= Math.max(LIMITS.sessionMessageBytes, FAST * tookMs);
  }

  /**
   * The node's time budget, capped so that it can report replica timeouts before the client gives
   * up.
   */
  remainingMs(nowMs: number): number {
    return Math.max(1, Math.floor(Math.min(this.#endMs - nowMs, attemptMsOf(this.request))));
  }

  expire(): void {
    const sent = this.phase === 'sent';
    this.phase = 'over';
    const error = sent
      ? noReplyError(this.request, 'timed out waiting for a response')
      : new KvError('KV_UNREACHABLE', 'the operation timed out before it was sent');
    this.#stream.ended(this, error);
  }

  broken(error: KvError): void {
    const sent = this.phase === 'sent';
    this.phase = 'over';
    this.#stream.ended(this, sent ? noReplyError(this.request, error.message) : error);
  }
}

const NO_BYTES = new Uint8Array(0);
keepShapes(
  new ProtoReader(NO_BYTES),
  new ProtoWriter(0),
  new Operation(
    { kind: 'get', key: NO_BYTES, namespace: '', level: '', trace: false },
    { stream: { lastFrameMs: NaN, ended: () => undefined }, beganMs: NaN, remainingMs: NaN },
    () => undefined,
  ),
);

/**
 * A session with one node. Operations from one event-loop turn are batched, and replies are matched
 * by id.
 */
export class SessionStream {
  readonly #clock: Clock;
  readonly #admits: AdmitsCluster | undefined;
  readonly #link: StreamLink;
  readonly #pending: PendingTable<Operation>;
  readonly #sender: FrameSender<Operation>;
  /** When the last frame arrived from the node. */
  #lastFrameMs = Number.NEGATIVE_INFINITY;
  /** When a reply last proved that the link is fast. */
  #fastMs = Number.NEGATIVE_INFINITY;
  #servesDirect = false;
  /** The newest metadata format that the server knows. */
  #format = 0;
  #warmAtMs: number | undefined;
  #starvedMs = Number.NEGATIVE_INFINITY;
  #pendingBytes = 0;
  readonly #linger = new Linger();
  readonly #group: SessionGroup;
  readonly #advise: (error: KvError) => KvError;
  readonly #onLeave: ((isIdle: boolean) => void) | undefined;
  #chunks = new ChunkAssembly();
  #routerDc: string | undefined;
  /** Set by `leave`. The session closes after its last reply. */
  #isLeaving = false;

  constructor(
    connection: Connection,
    env: StreamEnv,
    {
      admits,
      group = { pending: 0 },
      onLeave,
      advise = (error) => error,
    }: {
      readonly advise?: (error: KvError) => KvError;
      readonly admits?: AdmitsCluster | undefined;
      readonly group?: SessionGroup | undefined;
      /** Called when the server sends `leave`. Further operations must use another session. */
      readonly onLeave?: ((isIdle: boolean) => void) | undefined;
    } = {},
  ) {
    this.#advise = advise;
    this.#group = group;
    this.#onLeave = onLeave;
    this.#clock = env.clock;
    this.#admits = admits;
    this.#pending = new PendingTable(env.clock);
    this.#sender = new FrameSender({
      chunkField: SESSION_CHUNK_FIELD,
      messageBytes: () => this.#messageBytes(),
      sentAtMs: env.datesFrames === true ? () => env.clock.monotonicMs() : undefined,
      lingerMs: () => this.#lingerMs(),
      bytesOf: (operation) => operation.bytes,
      write: (writer, operation) => {
        this.#write(writer, operation);
      },
    });
    this.#link = new StreamLink(connection, this.#owner(connection), env);
  }

  state(): StreamState {
    return this.#link.state();
  }

  /** Whether an operation awaits its reply. */
  isWaiting(): boolean {
    return this.#pending.size > 0;
  }

  /** Whether the node has lately refused for lack of processor time. A router only passes that on. */
  isStarved(): boolean {
    const sinceMs = this.#clock.monotonicMs() - this.#starvedMs;
    return this.#routerDc === undefined && sinceMs < LIMITS.starvedMemoryMs;
  }

  pendingBytes(): number {
    return this.#pendingBytes;
  }

  gathered(): number {
    return this.#sender.gathered();
  }

  hasUnsent(): boolean {
    return this.#sender.hasItems();
  }

  get servesDirect(): boolean {
    return this.#servesDirect;
  }

  /** See ClientConnection.warmth. */
  warmth(): number {
    if (this.#warmAtMs === undefined) return 1;
    const leftMs = this.#warmAtMs - this.#clock.monotonicMs();
    if (leftMs <= 0) this.#warmAtMs = undefined;
    return 1 - leftMs / LIMITS.warmUpMs;
  }

  /** See ClientConnection.routerDc. */
  get routerDc(): string | undefined {
    return this.#routerDc;
  }

  /** The last sign of activity. The node replies to every operation that it accepts. */
  get lastFrameMs(): number {
    return this.#lastFrameMs;
  }

  /** See ClientConnection.operate. */
  operate(
    request: ClientRequest,
    remainingMs: number,
    done: (result: ClientResult | KvError) => void,
  ): void {
    if (this.#link.state() === 'broken') {
      done(this.#link.lastError());
      return;
    }
    const time = { stream: this, beganMs: this.#clock.monotonicMs(), remainingMs };
    const operation = new Operation(request, time, done);
    const queued = this.#sender.queuedBytes();
    const full = queued > 0 && queued + operation.bytes > LIMITS.sessionQueueBytes;
    const id = full ? undefined : this.#pending.add(operation);
    if (id === undefined) {
      done(new QueueFull());
      return;
    }
    this.#group.pending += 1;
    this.#pendingBytes += operation.bytes;
    this.#linger.started(time.beganMs, this.#pending.size > 1);
    operation.id = id;
    operation.carriedBytes = queued + operation.bytes;
    // An idle client has nothing to batch, so its message need not wait for the end of the turn.
    this.#sender.push(operation, this.#group.pending <= IDLE_PENDING);
    this.#link.connect();
  }

  /** Gives an operation that has left the table its result. */
  ended(operation: Operation, result: ClientResult | KvError): void {
    this.#group.pending -= 1;
    this.#pendingBytes -= operation.bytes;
    operation.done(result);
    if (this.#isLeaving) this.#closeIfIdle();
  }

  /** Dials, unless already connected or connecting. */
  connect(): void {
    this.#link.connect();
  }

  close(): void {
    this.#link.close();
  }

  /** Like `close`, but keeps the channel, which the next session already uses. */
  end(): void {
    this.#link.end();
  }

  /** Hands further operations to a new session, and closes after the last reply. */
  leave(isIdle: boolean): void {
    if (this.#isLeaving || this.#onLeave === undefined) return;
    this.#isLeaving = true;
    this.#onLeave(isIdle);
    this.#closeIfIdle();
  }

  #closeIfIdle(): void {
    if (this.#pending.size === 0) this.end();
  }

  /** Large messages are cheaper, but a slow link needs small ones to show progress in time. */
  #messageBytes(): number {
    const isFast = this.#clock.monotonicMs() - this.#fastMs < LIMITS.requestMs;
    return isFast ? LIMITS.streamMessageBytes : LIMITS.sessionMessageBytes;
  }

  /** A caller with nothing else in flight may be waiting for this very operation. */
  #lingerMs(): number {
    return this.#group.pending > 1 ? this.#linger.delayMs(this.#clock.monotonicMs()) : 0;
  }

  #write(writer: ProtoWriter, operation: Operation): void {
    if (operation.phase === 'over') return;
    const refusal = this.#refusalOf(operation.request);
    if (refusal !== undefined) {
      // Report it after this frame is packed, because the callback may queue more operations.
      void Promise.resolve().then(() => {
        this.#settle([{ id: operation.id, result: refusal }]);
      });
      return;
    }
    operation.sentMs = this.#clock.monotonicMs();
    // After a pause, this runs before the timer that expires the operation.
    if (operation.sentMs > operation.deadlineMs + OVERDUE_MS) return;
    operation.phase = 'sent';
    const remainingMs = operation.remainingMs(operation.sentMs);
    const { id, request } = operation;
    writeClientOp(writer, { id, request, remainingMs });
  }

  /** Returns the error for a request that this server must not get. */
  #refusalOf(request: ClientRequest): KvError | undefined {
    // A router may have taken the address since the operation was planned, and would run it whole.
    if (!this.#servesDirect && request.direct !== undefined)
      return new KvError('KV_UNREACHABLE', 'the node serves no direct operations');
    // An older server would ignore these fields, and lock the keys or read them at another moment.
    if (request.kind === 'snapshot' && this.#format < FEATURES.snapshots.format)
      return needsSnapshots(request) ? waitsForFinish('a snapshot') : undefined;
    // An older server would close the connection, which other operations share.
    const isOlder = this.#format < FEATURES.rangesAndAppends.format;
    return isOlder && request.kind === 'transact' ? unfinishedRefusal(request) : undefined;
  }

  #owner({ target }: Connection): StreamOwner {
    return {
      path: KvService.session.path,
      opened: () => {
        this.#chunks = new ChunkAssembly();
      },
      // A kv node sends response headers immediately, unlike other servers that merely accept the
      // connection.
      onHeaders: (headers) => {
        const [clusterId] = headers.get(CLUSTER_HEADER);
        this.#servesDirect = headers.get(DIRECT_HEADER).length > 0;
        const warmUpMs = Math.min(LIMITS.warmUpMs, Number(headers.get(WARM_UP_HEADER)[0]) || 0);
        this.#warmAtMs = this.#clock.monotonicMs() + warmUpMs;
        this.#routerDc = headers.get(ROUTER_HEADER)[0]?.toString() || undefined;
        this.#format = Number(headers.get(FORMAT_HEADER)[0] ?? 0);
        const refusal =
          refuseOlder(formatAddress(target), this.#format) ??
          this.#admits?.(String(clusterId ?? ''));
        if (refusal !== undefined) {
          this.#link.fail(refusal);
          return;
        }
        const call = this.#link.accept();
        if (call !== undefined) this.#sender.open(call);
      },
      frame: (bytes) => {
        this.#frame(bytes);
      },
      broken: (error) => {
        this.#sender.reset();
        for (const operation of this.#pending.drain()) operation.broken(error);
      },
      badFrame: () => undefined,
    };
  }

  #frame(bytes: Uint8Array): void {
    this.#lastFrameMs = this.#clock.monotonicMs();
    const frame = decodeServerFrame(bytes);
    if ((frame.leave ?? frame.idle) === true) this.leave(frame.idle === true);
    this.#settle(frame.results);
    const whole = frame.chunk === undefined ? undefined : this.#chunks.add(frame.chunk);
    if (whole !== undefined) this.#settle(decodeServerFrame(whole).results);
  }

  #settle(results: readonly OpResult[]): void {
    for (const { id, result } of results) {
      const operation = this.#pending.take(id);
      if (operation?.showsFastLine(this.#lastFrameMs) === true) this.#fastMs = this.#lastFrameMs;
      if (result instanceof KvError) {
        this.#advise(result);
        if (showsStarvation(result)) this.#starvedMs = this.#lastFrameMs;
      } else if (operation !== undefined) {
        this.#linger.recordReply(this.#lastFrameMs - operation.sentMs - result.tookMs);
      }
      if (operation !== undefined) this.ended(operation, result);
    }
  }
}

/**
 * The error for an operation that was sent but got no reply. For a write, the outcome is unknown.
 */
function noReplyError(request: ClientRequest, why: string): KvError {
  if (!isWrite(request)) return new KvError('KV_READ_TIMEOUT', why);
  return new KvError('KV_WRITE_TIMEOUT', `${why}; the write may still apply`, {
    outcome: 'unknown',
  });
}
