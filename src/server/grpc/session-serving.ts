import { Metadata } from '@grpc/grpc-js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { METADATA_FORMAT, NAMESPACE_MODES } from '../../core/metadata/cluster-metadata.js';
import { isWrite, mayWaitForLocks } from '../../core/operations.js';
import type { Caller } from '../../core/security/caller.js';
import type { Timer } from '../../env/clock.js';
import {
  CLUSTER_HEADER,
  DIRECT_HEADER,
  FORMAT_HEADER,
  MODES_HEADER,
  ROUTER_HEADER,
  WARM_UP_HEADER,
} from '../../rpc/channel-options.js';
import type { FrameFormat } from '../../rpc/frame-sender.js';
import { ChunkAssembly } from '../../rpc/wire/chunk.js';
import {
  clientOpBytes,
  decodeClientFrame,
  SESSION_CHUNK_FIELD,
  type ClientOp,
} from '../../rpc/wire/client-frame.js';
import {
  IDLE_FRAME,
  LEAVE_FRAME,
  opResultBytes,
  writeOpResult,
  type OpResult,
} from '../../rpc/wire/server-frame.js';
import type { RoutedCallers } from '../login/routed-callers.js';
import { remainingFrom } from './call-deadline.js';
import type { DataServiceEnv } from './data-service-env.js';
import { executeAuthorized, recordIfSlow, type Arrival } from './execute-authorized.js';
import { ServingStream, type FrameServerCall, type StreamService } from './serving-stream.js';
import { SessionWindow } from './session-window.js';

const EMPTY_FRAME = Buffer.alloc(0);

/**
 * Serves one client session. Operations start as they arrive, and replies are sent as they
 * complete.
 */
export class SessionServing implements StreamService<ClientOp, OpResult> {
  readonly format: FrameFormat<OpResult> = {
    chunkField: SESSION_CHUNK_FIELD,
    messageBytes: () => LIMITS.sessionMessageBytes,
    bytesOf: ({ result }) => opResultBytes(result),
    write: writeOpResult,
  };
  readonly limitBytes = LIMITS.sessionQueueBytes;
  readonly ended: () => void;
  readonly #used: () => void;
  /** The remote address of its connection. */
  readonly peer: string;
  readonly #env: DataServiceEnv;
  readonly #caller: Caller;
  readonly #routed: RoutedCallers;
  readonly #stream: ServingStream<ClientOp, OpResult>;
  readonly #window: SessionWindow;
  readonly #chunks = new ChunkAssembly();
  /** The cluster id sent to the client. */
  readonly #clusterId: string;
  /** The longest stall through which the latest frame may have waited. */
  #stalledMs = 0;
  #busyTimer: Timer | undefined;

  /** `ended` is called once, when the stream closes, and `used` for each frame. */
  constructor(
    call: FrameServerCall,
    env: DataServiceEnv,
    { ended, used, warmUpMs }: Record<'ended' | 'used', () => void> & { warmUpMs: number },
  ) {
    this.#used = used;
    this.#env = env;
    this.ended = () => {
      this.#busyTimer?.cancel();
      ended();
    };
    this.peer = call.getPeer();
    this.#caller = env.identify(call).caller;
    this.#routed = env.gate.routedBy(this.#caller);
    this.#window = new SessionWindow(call, env.clock);
    this.#stream = new ServingStream(call, this, env);
    // Send the headers immediately, so the client knows that it has reached a node.
    const headers = new Metadata();
    this.#clusterId = env.facade.clusterId();
    headers.set(CLUSTER_HEADER, this.#clusterId);
    headers.set(MODES_HEADER, NAMESPACE_MODES.join(' '));
    headers.set(FORMAT_HEADER, String(METADATA_FORMAT));
    if (warmUpMs > 0) headers.set(WARM_UP_HEADER, warmUpMs.toFixed(0));
    if (env.facade.router === undefined) headers.set(DIRECT_HEADER, '1');
    else headers.set(ROUTER_HEADER, env.facade.router.dc());
    call.sendMetadata(headers);
    this.#stream.start();
  }

  /** Whether any operation is in progress or any reply is unsent. */
  isBusy(): boolean {
    return this.#stream.isBusy();
  }

  /**
   * Whether the session opened before the node had a cluster. Its client may expect a different
   * cluster.
   */
  isBeforeCluster(): boolean {
    return this.#clusterId === '';
  }

  /** Asks the client to send further operations on a new connection. */
  leave(): void {
    this.#stream.greet(LEAVE_FRAME);
  }

  /** Asks the client to close its connection until it has an operation to send. */
  dismiss(): void {
    this.#stream.greet(IDLE_FRAME);
  }

  /** Closes the session after the replies already written. */
  end(): void {
    this.#stream.end();
  }

  requestsIn(bytes: Buffer): readonly ClientOp[] {
    this.#used();
    this.#stalledMs = this.#env.listener.pauses.unreadMs;
    this.#window.received(bytes.length);
    const frame = decodeClientFrame(bytes);
    const whole = frame.chunk === undefined ? undefined : this.#chunks.add(frame.chunk);
    // Acknowledge each chunk, so that the client sees progress during a slow upload.
    if (frame.chunk !== undefined && whole === undefined) this.#stream.greet(EMPTY_FRAME);
    const ops = whole === undefined ? frame.ops : [...frame.ops, ...decodeClientFrame(whole).ops];
    for (const op of ops) op.remainingMs = remainingFrom(op.remainingMs);
    return ops;
  }

  requestBytes({ request }: ClientOp): number {
    return clientOpBytes(request);
  }

  isUnsafeLate({ request }: ClientOp): boolean {
    return isWrite(request);
  }

  expired(op: ClientOp): OpResult {
    const result = new KvError('KV_OVERLOADED', 'the node could not start the operation in time');
    // The operation of a direct part may have succeeded without it.
    if (op.request.direct === undefined) this.#env.meter.failed(result);
    recordIfSlow(this.#env, this.#arrivalOf(op, 0), {
      startMs: this.#env.clock.monotonicMs(),
      result,
    });
    return { id: op.id, result };
  }

  serve(op: ClientOp, remainingMs: number, done: (respond: OpResult) => void): void {
    const { id, request } = op;
    if (mayWaitForLocks(request)) this.#showBusy();
    executeAuthorized(this.#env, this.#arrivalOf(op, remainingMs), (result) => {
      done({ id, result });
    });
  }

  /** A call may wait in a line for seconds. Its client must not take that for a stalled node. */
  #showBusy(): void {
    this.#busyTimer ??= this.#env.clock.after(LIMITS.busyFrameMs, () => {
      this.#busyTimer = undefined;
      if (!this.#stream.isBusy()) return;
      this.#stream.greet(EMPTY_FRAME);
      this.#showBusy();
    });
  }

  #arrivalOf({ request, claim }: ClientOp, remainingMs: number): Arrival {
    const caller = claim === undefined ? this.#caller : this.#routed.callerOf(claim);
    const unreadMs = Math.max(this.#stream.unreadMs, this.#stalledMs);
    return { request, context: { caller, remainingMs }, protocol: 'stream', unreadMs };
  }
}
