import { Metadata } from '@grpc/grpc-js';
import type { Caller } from '../../../core/access/caller.js';
import { KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { CLUSTER_HEADER } from '../../../rpc/channel-options.js';
import type { FrameFormat } from '../../../rpc/frame-sender.js';
import { ChunkAssembly } from '../../../rpc/wire/chunk.js';
import {
  clientOpBytes,
  decodeClientFrame,
  SESSION_CHUNK_FIELD,
  type ClientOp,
} from '../../../rpc/wire/client-frame.js';
import { opResultBytes, writeOpResult, type OpResult } from '../../../rpc/wire/server-frame.js';
import { remainingFrom } from './call-deadline.js';
import type { ClientServiceEnv } from './client-env.js';
import { executeAuthorized } from './execute-authorized.js';
import { ServingStream, type FrameServerCall, type StreamService } from './serving-stream.js';

const EMPTY_FRAME = Buffer.alloc(0);

/** One session of a client: operations as they come, answers as they are ready. */
export class SessionServing implements StreamService<ClientOp, OpResult> {
  readonly format: FrameFormat<OpResult> = {
    chunkField: SESSION_CHUNK_FIELD,
    messageBytes: () => LIMITS.sessionMessageBytes,
    bytesOf: ({ result }) => opResultBytes(result),
    write: writeOpResult,
  };
  readonly limitBytes = LIMITS.sessionQueueBytes;
  readonly ended: () => void;
  readonly #env: ClientServiceEnv;
  readonly #caller: Caller;
  readonly #stream: ServingStream<ClientOp, OpResult>;
  readonly #chunks = new ChunkAssembly();
  /** As the client was told. */
  readonly #clusterId: string;

  /** `ended` is called once, when the stream is gone. */
  constructor(call: FrameServerCall, env: ClientServiceEnv, ended: () => void) {
    this.#env = env;
    this.ended = ended;
    this.#caller = env.identify(call);
    this.#stream = new ServingStream(call, this, env);
    // The headers at once: they tell the client that it has reached a node.
    const headers = new Metadata();
    this.#clusterId = env.facade.clusterId();
    headers.set(CLUSTER_HEADER, this.#clusterId);
    call.sendMetadata(headers);
    this.#stream.start();
  }

  /** Whether operations are in work, or answers are not taken yet. */
  isBusy(): boolean {
    return this.#stream.isBusy();
  }

  /** Whether the client was told that the node is in no cluster: it may have come to look for another one than the node is in now. */
  isBeforeCluster(): boolean {
    return this.#clusterId === '';
  }

  /** Ends the session after the answers that are written. */
  end(): void {
    this.#stream.end();
  }

  requestsIn(bytes: Buffer): readonly ClientOp[] {
    const frame = decodeClientFrame(bytes);
    const whole = frame.chunk === undefined ? undefined : this.#chunks.add(frame.chunk);
    // The client sees that its value gets through, however long that takes.
    if (frame.chunk !== undefined && whole === undefined) this.#stream.greet(EMPTY_FRAME);
    const chunked = whole === undefined ? [] : decodeClientFrame(whole).ops;
    return [...frame.ops, ...chunked].map((op) => ({
      ...op,
      remainingMs: remainingFrom(op.remainingMs),
    }));
  }

  requestBytes({ request }: ClientOp): number {
    return clientOpBytes(request);
  }

  expired({ id }: ClientOp): OpResult {
    return {
      id,
      result: new KvError('KV_OVERLOADED', 'the node could not begin the operation in time'),
    };
  }

  serve({ id, request }: ClientOp, remainingMs: number, done: (answer: OpResult) => void): void {
    const context = { caller: this.#caller, remainingMs };
    executeAuthorized(this.#env.facade, { request, context }, (result) => {
      done({ id, result });
    });
  }
}
