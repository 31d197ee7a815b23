import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import type { ClientConnection } from '../../../src/client/transport.js';
import type { ServedAdminCalls } from '../../../src/core/admin-calls.js';
import { KvError } from '../../../src/core/errors.js';
import type { DataReply, Hello, ReadRequest } from '../../../src/core/messages.js';
import { METADATA_FORMAT } from '../../../src/core/metadata/cluster-metadata.js';
import type { ClientRequest, ClientResult } from '../../../src/core/operations.js';
import type { PeerAddress } from '../../../src/env/transport.js';
import { PeerService } from '../../../src/generated/kv/peer/v1/peer.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { createMeasures } from '../../../src/measures/thread-sampler.js';
import type { ClientFacade } from '../../../src/node/io/grpc/client-facade.js';
import {
  GrpcClientServer,
  type ClientServerEnv,
} from '../../../src/node/io/grpc/grpc-client-server.js';
import { GrpcTransport } from '../../../src/node/io/grpc/grpc-transport.js';
import type { CallContext } from '../../../src/server/grpc/data-facade.js';
import { GrpcListener } from '../../../src/server/grpc/grpc-listener.js';
import { rawMethod } from '../../../src/server/grpc/raw-method.js';
import type { FrameServerCall } from '../../../src/server/grpc/serving-stream.js';
import { SystemRandom } from '../../../src/server/process/system-random.js';
import { LogRecorder, MetricsRecorder } from '../../../src/sim/recorders.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';

const STAMP = { ms: 1_767_225_600_123, logical: 7 };
const LOOPBACK = { host: '127.0.0.1', port: 0 };

/** A sample read request. */
export const READ: ReadRequest = {
  kind: 'read',
  epoch: 5,
  namespace: 1,
  key: Uint8Array.of(1, 2, 3),
  mode: 'value',
  stamp: STAMP,
};

/** Returns an environment with the real clock and randomness that records metrics and logs. */
export function realEnv(): Omit<ClientServerEnv, 'facade'> & {
  metrics: MetricsRecorder;
  random: SystemRandom;
} {
  const clock = new SystemClock();
  return {
    clock,
    ...createMeasures(clock),
    random: new SystemRandom(),
    log: new LogRecorder().logger('test'),
    metrics: new MetricsRecorder(),
  };
}

/** The hello of a peer that speaks protocol version 1. */
export function firstHello(name: string): Hello {
  return {
    clusterId: 'c1',
    nodeId: name.padStart(16, '0'),
    name,
    boot: 1,
    nonce: '0000000000000000',
    sequence: 0,
    wireMin: 1,
    wireMax: 1,
    format: METADATA_FORMAT,
  };
}

/** A peer on a free port. */
export interface OpenPeer {
  readonly transport: GrpcTransport;
  readonly address: PeerAddress;
  readonly metrics: MetricsRecorder;
  readonly listener: 'peer';
  /** The number of requests received, and the reply to send. */
  readonly node: { seen: number; reply: DataReply | undefined };
}

/** Opens a peer that admits every node and sends the same reply to every request. */
export async function openPeer(
  name: string,
  clock = new SystemClock(),
  at: PeerAddress = LOOPBACK,
): Promise<OpenPeer> {
  const env = realEnv();
  const transport = new GrpcTransport({ ...env, clock });
  const node: OpenPeer['node'] = {
    seen: 0,
    reply: { kind: 'value', record: Uint8Array.of(1), stamp: STAMP },
  };
  const hello = firstHello(name);
  const handler = {
    admit: () => undefined,
    refused: () => undefined,
    data: (_from: Hello, _call: unknown, done: (reply: DataReply) => void) => {
      node.seen += 1;
      if (node.reply !== undefined) done(node.reply);
    },
    control: async () => ({ kind: 'ok' }) as const,
    meta: async () => ({ kind: 'ok' }) as const,
    repair: async () =>
      ({ kind: 'applied', queuedBytes: 0, clients: { state: 'none', pressure: 0 } }) as const,
  };
  transport.start(handler, () => hello);
  const port = await transport.listen(at);
  const address = { host: LOOPBACK.host, port };
  return { transport, address, metrics: env.metrics, listener: 'peer', node };
}

/** A client server on a free port, and a connection to it. */
export interface ClientPort {
  readonly server: GrpcClientServer;
  readonly port: number;
  readonly metrics: MetricsRecorder;
  readonly listener: 'client';
  readonly connection: ClientConnection;
  /** The operations that the node received, with their call contexts. */
  readonly requests: { request: ClientRequest; context: CallContext }[];
  readonly get: (key: string) => Promise<ClientResult | KvError>;
  readonly operate: (
    request: ClientRequest,
    remainingMs?: number,
  ) => Promise<ClientResult | KvError>;
  readonly close: () => void;
}

type Execute = (
  request: ClientRequest,
  done: (result: ClientResult | KvError) => void,
  context: CallContext,
) => void;

/** Overrides for the behaviour of a test's client port. */
export interface ClientPortOptions {
  /** By default, every operation returns a found value. */
  readonly execute?: Execute;
  readonly scan?: ClientFacade['scan'];
  readonly changes?: ClientFacade['changes'];
  readonly admin?: Partial<ServedAdminCalls>;
  readonly clusterId?: string;
  readonly forward?: ClientFacade['forward'];
  readonly access?: Partial<Omit<ClientServerEnv, 'facade'>>;
  /** If set, the port replies to peer data streams with these bytes instead. */
  readonly peerNoise?: Buffer;
}

/** A stub for calls that a test must not make. */
export const neverCalled = (): Promise<never> => Promise.reject(new Error('unexpected call'));

const found: ClientResult = {
  kind: 'read',
  found: true,
  value: utf8Encode('v'),
  version: undefined,
  expiresAtMs: undefined,
  coordinator: 'n1',
  tookMs: 0.5,
  trace: undefined,
};

/** Opens the client port of a stub node defined by `options`. */
export async function openClientPort(options: ClientPortOptions = {}): Promise<ClientPort> {
  const env = realEnv();
  const requests: ClientPort['requests'] = [];
  const server = new GrpcClientServer({
    ...env,
    ...options.access,
    facade: {
      execute: (request, context, done) => {
        requests.push({ request, context });
        if (options.execute === undefined) done(found);
        else options.execute(request, done, context);
      },
      clusterId: () => options.clusterId ?? 'c1',
      scan:
        options.scan ??
        (() => Promise.reject(new KvError('KV_NOT_READY', 'this server has no store'))),
      lease: () => Promise.reject(new KvError('KV_NOT_READY', 'this server has no store')),
      changes:
        options.changes ??
        (() => Promise.reject(new KvError('KV_NOT_READY', 'this server has no store'))),
      // A call that the test has not stubbed throws.
      admin: (options.admin ?? {}) as ServedAdminCalls,
      forward: options.forward ?? neverCalled,
      security: () => {
        throw new Error('unexpected call');
      },
    },
  });
  const noise = options.peerNoise === undefined ? undefined : await openNoise(options.peerNoise);
  const port = noise?.port ?? (await server.listen(LOOPBACK));
  const transport = new GrpcClientTransport(env);
  const connection = transport.connect({ host: LOOPBACK.host, port });
  const operate: ClientPort['operate'] = (request, remainingMs = 5_000) =>
    new Promise((resolve) => {
      connection.operate(request, remainingMs, resolve);
    });
  return {
    server,
    port,
    metrics: env.metrics,
    listener: 'client',
    connection,
    requests,
    operate,
    get: (key) =>
      operate({
        kind: 'get',
        namespace: 'default',
        key: utf8Encode(key),
        level: 'quorum',
        trace: false,
      }),
    close: () => {
      connection.close();
      server.close();
      noise?.close();
    },
  };
}

async function openNoise(noise: Buffer): Promise<{ port: number; close: () => void }> {
  const listener = new GrpcListener('peer', realEnv());
  listener.server.addService(
    { data: rawMethod(PeerService.data) },
    {
      data: (call: FrameServerCall) => {
        call.on('data', () => call.write(noise));
        call.on('error', () => undefined);
      },
    },
  );
  const port = await listener.listen(LOOPBACK);
  return {
    port,
    close: () => {
      listener.close();
    },
  };
}
