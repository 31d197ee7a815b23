import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { KvClient } from '../../../src/client/client.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import type { Endpoint } from '../../../src/client/transport.js';
import type { ClientRequest, ClientResult } from '../../../src/core/operations.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { openClientPort, type ClientPort } from '../../support/rpc/grpc-fixtures.js';

/** Transferring this value takes longer than the client's timeout for a silent node. */
const VALUE = new Uint8Array(600 * 1024).fill(7);
const VERSION = { ms: 1_767_225_600_123, logical: 7, writerHi: 1, writerLo: 1 };
const REPLY = { coordinator: 'n1', tookMs: 1, trace: undefined, version: VERSION };

let node: ClientPort;
let line: SlowLine;
let client: KvClient;

beforeEach(async () => {
  node = await openClientPort({
    execute: ({ kind }: ClientRequest, done: (result: ClientResult) => void) => {
      if (kind === 'get')
        done({ kind: 'read', found: true, value: VALUE, expiresAtMs: undefined, ...REPLY });
      else done({ kind: 'written', acks: ['n1'], warnings: [], ...REPLY });
    },
  });
  line = await SlowLine.to(node.port);
  const env = systemEnv();
  client = new KvClient({
    ...env,
    endpoints: [line.endpoint],
    transport: new GrpcClientTransport(env),
    routing: 'any',
    timeoutMs: 60_000,
  });
});

afterEach(() => {
  client.close();
  line.close();
  node.close();
});

it('a write that takes longer to transfer than the silence timeout succeeds without a retry', async () => {
  expect(await client.put(utf8Encode('k'), VALUE)).toMatchObject({ kind: 'written' });
  expect(node.requests).toHaveLength(1);
});

it('a read that takes longer to transfer than the silence timeout succeeds without a retry', async () => {
  const { value } = await client.get(utf8Encode('k'));
  expect(value?.length).toBe(VALUE.length);
  expect(node.requests).toHaveLength(1);
});

it('small concurrent writes that together exceed the silence timeout succeed without retries', async () => {
  line.bytesPerSecond = 64 * 1024;
  const value = new Uint8Array(10_000);
  const keys = Array.from({ length: 20 }, (_, i) => utf8Encode(`k${i}`));
  await Promise.all(keys.map((key) => client.put(key, value)));
  expect(node.requests).toHaveLength(keys.length);
});

/** A proxy that limits the bandwidth in each direction. */
class SlowLine {
  readonly endpoint: Endpoint;
  bytesPerSecond = 256 * 1024;
  readonly #server: Server;
  readonly #sockets: Set<Socket>;

  private constructor(server: Server, sockets: Set<Socket>) {
    this.#server = server;
    this.#sockets = sockets;
    this.endpoint = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  }

  static async to(port: number): Promise<SlowLine> {
    const sockets = new Set<Socket>();
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const made = new SlowLine(server, sockets);
    server.on('connection', (near) => {
      const far = connect(port, '127.0.0.1');
      for (const socket of [near, far]) {
        sockets.add(socket);
        socket.on('error', () => undefined);
      }
      made.#throttle(near, far);
      made.#throttle(far, near);
    });
    return made;
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#server.close();
  }

  #throttle(from: Socket, to: Socket): void {
    from.on('data', (bytes) => {
      to.write(bytes);
      from.pause();
      setTimeout(() => from.resume(), (bytes.length / this.bytesPerSecond) * 1_000);
    });
    from.on('close', () => to.destroy());
  }
}
