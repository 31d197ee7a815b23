import { Metadata, type handleUnaryCall } from '@grpc/grpc-js';
import { asKvError, badUsage, KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type {
  ControlReply,
  ControlRequest,
  DataReply,
  DataRequest,
  Hello,
} from '../../../core/messages.js';
import type { RepairReply, RepairRequest } from '../../../core/repair/repair-messages.js';
import { repairReplyBytes } from '../../../core/repair/repair-size.js';
import type { Clock, Timer } from '../../../env/clock.js';
import type { PeerAddress, PeerHandler } from '../../../env/transport.js';
import {
  PeerService,
  type MetaRequest as MetaRequestMessage,
  type MetaResponse as MetaResponseMessage,
} from '../../../generated/kv/peer/v1/peer.js';
import { staleInput } from '../../../measures/pause-watch.js';
import type { FrameFormat } from '../../../rpc/frame-sender.js';
import { BadFrame } from '../../../rpc/wire/bad-frame.js';
import { ChunkAssembly } from '../../../rpc/wire/chunk.js';
import { controlCodec } from '../../../rpc/wire/control-codec.js';
import { dataCodec } from '../../../rpc/wire/data-codec.js';
import { errorToMessage } from '../../../rpc/wire/error-message.js';
import { metaReplyBody, metaRequestOf } from '../../../rpc/wire/meta-message.js';
import {
  decodePeerFrame,
  encodeHello,
  encodeRefusal,
  PEER_FRAME,
  type NumberedReply,
  type NumberedRequest,
  type PeerCodec,
} from '../../../rpc/wire/peer-frame.js';
import { refuseOversized, RepairCodec } from '../../../rpc/wire/repair-codec.js';
import { required } from '../../../rpc/wire/required.js';
import { failure } from '../../../server/grpc/failure.js';
import type { ServerCall } from '../../../server/grpc/grpc-listener.js';
import { rawMethod } from '../../../server/grpc/raw-method.js';
import {
  ServingStream,
  type FrameServerCall,
  type ServingEnv,
  type StreamService,
} from '../../../server/grpc/serving-stream.js';
import { assert } from '../../../stdx/assert.js';
import type { Sender } from '../../security/io/peer-gate.js';

/** The node behind the peer port. */
export interface PeerNode {
  readonly handler: PeerHandler;
  readonly hello: (to?: PeerAddress) => Hello;
  /** Returns an error unless the call's connection may speak for this sender. */
  readonly authenticate: (call: ServerCall, sender: Sender) => KvError | undefined;
}

/**
 * Serves kv.peer.v1 on the listener. Rejects calls until the node exists, and calls from peers that
 * it does not admit.
 */
export function addPeerService(env: ServingEnv, node: () => PeerNode | undefined): void {
  const stream =
    <Q, R>(protocol: (node: PeerNode) => PeerProtocol<Q, R>) =>
    (call: FrameServerCall): void => {
      const present = node();
      if (present === undefined) call.emit('error', failure(notReady()));
      else new PeerServing(present, protocol(present), { ...env, call }).start();
    };
  const unary =
    <Q, R>(
      serve: (request: Q, node: PeerNode, call: ServerCall) => Promise<R>,
    ): handleUnaryCall<Q, R> =>
    (call, callback) => {
      const present = node();
      const replied =
        present === undefined ? Promise.reject(notReady()) : serve(call.request, present, call);
      replied.then(
        (response) => {
          callback(null, response);
        },
        (error: unknown) => {
          if (error instanceof BadFrame) env.listener.disconnect(call, error.message);
          callback(failure(asKvError(error)));
        },
      );
    };
  env.listener.server.addService(
    {
      ...PeerService,
      data: rawMethod(PeerService.data),
      control: rawMethod(PeerService.control),
      repairs: rawMethod(PeerService.repairs),
    },
    {
      data: stream(dataProtocol),
      control: stream(controlProtocol),
      meta: unary((message: MetaRequestMessage, present, call) =>
        serveMeta(withoutPause(message, env.listener.pausedMsOf(call)), present, call),
      ),
      repairs: stream(repairProtocol),
    },
  );
}

function dataProtocol({ handler }: PeerNode): PeerProtocol<DataRequest, DataReply> {
  return {
    codec: dataCodec,
    serve: (from, call, done) => {
      handler.data(from, call, done);
    },
    // Every other request carries a version or a ballot, and so loses to later writes.
    lateReply: (request) =>
      request.kind === 'serial' && request.body.kind === 'forward'
        ? { kind: 'failed', code: 'timeout', message: 'the request expired before it started' }
        : undefined,
  };
}

function controlProtocol({
  handler,
}: PeerNode): PeerProtocol<ControlRequest, ControlReply | KvError> {
  return {
    codec: controlCodec,
    serve: (from, { request, remainingMs }, done) => {
      handler.control(from, request, remainingMs).then(done, (error: unknown) => {
        done(asKvError(error));
      });
    },
  };
}

function repairProtocol({ handler }: PeerNode): PeerProtocol<RepairRequest, RepairReply | KvError> {
  return {
    codec: new RepairCodec(),
    serve: (from, { request, remainingMs }, done) => {
      handler.repair(from, request, remainingMs).then(
        (reply) => done(refuseOversized(repairReplyBytes(reply)) ?? reply),
        (error: unknown) => done(asKvError(error)),
      );
    },
    // Each kind has its own limit in the handler, and some wait for seconds.
    hasOwnLimit: true,
    dropsLateReplies: true,
  };
}

/** Takes a pause off the time of a forwarded change. @throws KvError if none is left */
function withoutPause(message: MetaRequestMessage, pausedMs: number): MetaRequestMessage {
  const { body, remainingMs } = message;
  if (pausedMs === 0 || body?.$case !== 'admin' || !body.value.order) return message;
  if (pausedMs >= remainingMs) throw staleInput(pausedMs);
  return { ...message, remainingMs: remainingMs - pausedMs };
}

async function serveMeta(
  { hello, remainingMs, body }: MetaRequestMessage,
  node: PeerNode,
  call: ServerCall,
): Promise<MetaResponseMessage> {
  const remote = required(hello);
  const refusal = refuseHello(node, call, remote);
  if (refusal !== undefined)
    return {
      hello: refusal.hello,
      body: { $case: 'refused', value: errorToMessage(refusal.error) },
    };
  const requested = metaRequestOf(body);
  // A node may only ask to join under the name in its certificate.
  const request =
    requested.kind === 'join'
      ? { ...requested, authenticate: () => node.authenticate(call, requested.member) }
      : requested;
  const unproven = request.kind === 'join' ? request.authenticate() : undefined;
  if (unproven !== undefined) throw unproven;
  const reply = await node.handler.meta(remote, request, remainingMs);
  return { hello: node.hello(), body: metaReplyBody(reply) };
}

function notReady(): KvError {
  return new KvError('KV_NOT_READY', 'the node is starting');
}

/** Checks the hello of any peer call. Only an authenticated peer gets this node's hello back. */
function refuseHello(
  node: PeerNode,
  call: ServerCall,
  remote: Hello,
): { readonly error: KvError; readonly hello: Hello | undefined } | undefined {
  const unproven = node.authenticate(call, remote);
  if (unproven !== undefined) return { error: unproven, hello: undefined };
  const error = node.handler.admit(remote);
  return error && { error, hello: node.hello() };
}

/** One kind of peer stream: its codec and request handler. */
interface PeerProtocol<Q, R> {
  readonly codec: PeerCodec<Q, R>;
  serve(from: Hello, request: NumberedRequest<Q>, done: (reply: R) => void): void;
  /** Returns the refusal for a request that must not run after its sender has given up. */
  lateReply?(request: Q): R | undefined;
  /** Whether the handler itself bounds the requests. */
  readonly hasOwnLimit?: boolean;
  /** Whether to drop a queued reply once its caller has given up, so that it delays no later one. */
  readonly dropsLateReplies?: boolean;
}

/** A reply, and the monotonic time after which it is dropped. */
interface QueuedReply<R> extends NumberedReply<R> {
  readonly untilMs?: number | undefined;
}

/** Serves an inbound peer stream: a hello, then requests that get one reply each. */
class PeerServing<Q, R> implements StreamService<NumberedRequest<Q>, QueuedReply<R>> {
  readonly format: FrameFormat<QueuedReply<R>>;
  readonly limitBytes = LIMITS.peerQueueBytes;
  readonly #node: PeerNode;
  readonly #call: FrameServerCall;
  readonly #protocol: PeerProtocol<Q, R>;
  readonly #stream: ServingStream<NumberedRequest<Q>, QueuedReply<R>>;
  readonly #clock: Clock;
  readonly #chunks: ChunkAssembly;
  readonly #helloTimer: Timer;
  #from: Hello | undefined;

  constructor(
    node: PeerNode,
    protocol: PeerProtocol<Q, R>,
    env: ServingEnv & { readonly call: FrameServerCall },
  ) {
    this.#node = node;
    this.#call = env.call;
    this.#clock = env.clock;
    this.#protocol = protocol;
    const { codec } = protocol;
    this.#chunks = new ChunkAssembly(codec.chunkedBytes);
    this.format = {
      chunkField: PEER_FRAME.chunk,
      isDivisible: codec.readRecord !== undefined,
      messageBytes: () => LIMITS.streamMessageBytes,
      bytesOf: ({ reply }) => codec.replyBytes(reply),
      write: (writer, item) => {
        if (item.untilMs === undefined || env.clock.monotonicMs() <= item.untilMs)
          codec.writeReply(writer, item);
      },
    };
    this.#stream = new ServingStream(env.call, this, env);
    this.#helloTimer = env.clock.after(LIMITS.dialMs, () => {
      env.call.emit('error', failure(badUsage('timed out waiting for a hello on the stream')));
    });
  }

  start(): void {
    this.#stream.start();
  }

  requestsIn(bytes: Buffer): readonly NumberedRequest<Q>[] {
    const { codec } = this.#protocol;
    const frame = decodePeerFrame(bytes, codec);
    if (this.#from === undefined) {
      this.#greet(frame.hello);
      return [];
    }
    const whole = frame.chunk === undefined ? undefined : this.#chunks.add(frame.chunk);
    if (whole === undefined) return frame.requests;
    return [...frame.requests, ...decodePeerFrame(whole, codec).requests];
  }

  requestBytes({ request }: NumberedRequest<Q>): number {
    return this.#protocol.codec.requestBytes(request);
  }

  /** A replica that is slow behind this node must not stop the stream for the others. */
  hasOwnLimit({ forwardTo }: NumberedRequest<Q>): boolean {
    return forwardTo !== undefined || this.#protocol.hasOwnLimit === true;
  }

  isUnsafeLate({ request }: NumberedRequest<Q>): boolean {
    return this.#protocol.lateReply?.(request) !== undefined;
  }

  expired({ id, request }: NumberedRequest<Q>): NumberedReply<R> | undefined {
    const reply = this.#protocol.lateReply?.(request);
    return reply === undefined ? undefined : { id, reply };
  }

  serve(
    { id, request, forwardTo }: NumberedRequest<Q>,
    remainingMs: number,
    done: (respond: QueuedReply<R>) => void,
  ): void {
    assert(this.#from !== undefined, 'a request follows a hello');
    const { dropsLateReplies = false } = this.#protocol;
    const untilMs = dropsLateReplies ? this.#clock.monotonicMs() + remainingMs : undefined;
    this.#protocol.serve(this.#from, { id, request, remainingMs, forwardTo }, (reply) => {
      done({ id, reply, untilMs });
    });
  }

  ended(): void {
    this.#helloTimer.cancel();
  }

  #greet(hello: Hello | undefined): void {
    if (hello === undefined) throw new BadFrame('a stream that does not begin with a hello');
    this.#helloTimer.cancel();
    const refusal = refuseHello(this.#node, this.#call, hello);
    this.#call.sendMetadata(new Metadata());
    if (refusal === undefined) {
      this.#from = hello;
      this.#stream.greet(encodeHello(this.#node.hello()));
    } else {
      this.#stream.greet(encodeRefusal(refusal.error, refusal.hello));
      this.#stream.end();
    }
  }
}
