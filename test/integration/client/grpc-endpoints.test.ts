import { createServer as createHttpServer } from 'node:http';
import { constants, createServer as createHttp2Server } from 'node:http2';
import { createServer, type Server } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import type { ClientRequest } from '../../../src/core/operations.js';
import type { Clock } from '../../../src/env/clock.js';
import { nextTurn } from '../../../src/host/turn.js';
import { GrpcClientServer } from '../../../src/node/io/grpc/grpc-client-server.js';
import { assert } from '../../../src/stdx/assert.js';
import { openPeer, realEnv } from '../../support/rpc/grpc-fixtures.js';

const PUT: ClientRequest = {
  kind: 'delete',
  namespace: 'default',
  key: Uint8Array.of(1),
  level: 'quorum',
  trace: false,
  version: undefined,
};

describe('an address where no node serves clients', () => {
  const servers: Server[] = [];

  afterEach(() => {
    for (const server of servers.splice(0)) server.close();
  });

  async function listen(server: Server): Promise<number> {
    servers.push(server);
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const address = server.address();
    assert(address !== null && typeof address === 'object', 'a TCP server has a port');
    return address.port;
  }

  async function failures(port: number): Promise<unknown[]> {
    const connection = new GrpcClientTransport(realEnv(), { dialMs: 300 }).connect({
      host: '127.0.0.1',
      port,
    });
    const pending = await connection.describe(5_000).catch((error: unknown) => error);
    const operated = await new Promise((resolve) => {
      connection.operate(PUT, 5_000, resolve);
    });
    connection.close();
    return [pending, operated];
  }

  it('is reported as not a kv node if it speaks another protocol', async () => {
    const http = createHttpServer((_, response) => response.end('hello'));
    const text = createServer((socket) => {
      socket.on('error', () => undefined);
      socket.on('data', () => socket.write('-ERR unknown command\r\n'));
    });
    for (const server of [http, text])
      for (const failure of await failures(await listen(server)))
        expect(failure).toMatchObject({ code: 'KV_NOT_A_KV_NODE', outcome: 'not_applied' });
  });

  it('is reported as not a kv node if it is the peer port', async () => {
    const peer = await openPeer('n1');
    for (const failure of await failures(peer.address.port))
      expect(failure).toMatchObject({ code: 'KV_NOT_A_KV_NODE' });
    await peer.transport.close();
  });

  it('is reported as unreachable if it is closed or silent', async () => {
    const silent = createServer((socket) => socket.on('error', () => undefined));
    const closed = createServer();
    const closedPort = await listen(closed);
    await new Promise((resolve) => closed.close(resolve));
    servers.pop();
    for (const failure of await failures(closedPort))
      expect(failure).toMatchObject({
        code: 'KV_UNREACHABLE',
        message: expect.stringContaining('refused') as string,
      });
    for (const failure of await failures(await listen(silent)))
      expect(failure).toMatchObject({ code: 'KV_UNREACHABLE' });
  });

  it('gets a call again, a bounded number of times, if it closes the stream', async () => {
    let streams = 0;
    const server = createHttp2Server().on('stream', (stream) => {
      streams += 1;
      stream.resume().close();
    });
    const endpoint = { host: '127.0.0.1', port: await listen(server) };
    const connection = new GrpcClientTransport(realEnv()).connect(endpoint);
    await expect(connection.describe(30_000)).rejects.toMatchObject({ code: 'KV_UNREACHABLE' });
    connection.close();
    expect(streams).toBeGreaterThanOrEqual(3);
  });

  it('gets an order again only while it refuses the stream, which proves it did nothing', async () => {
    const ends = [constants.NGHTTP2_REFUSED_STREAM, constants.NGHTTP2_INTERNAL_ERROR];
    let streams = 0;
    const server = createHttp2Server().on('stream', (stream) => {
      stream.on('error', () => undefined);
      stream.close(ends[streams++]);
    });
    const endpoint = { host: '127.0.0.1', port: await listen(server) };
    const connection = new GrpcClientTransport(realEnv()).connect(endpoint);
    await expect(connection.drain(true, 30_000)).rejects.toMatchObject({ code: 'KV_ANSWER_LOST' });
    connection.close();
    expect(streams).toBe(2);
  });

  it('is redialled over a single socket while it stays silent', async () => {
    let accepted = 0;
    const silent = createServer((socket) => {
      accepted += 1;
      socket.on('error', () => undefined);
    });
    const env = realEnv();
    const dialMs = 20;
    let dials = 0;
    const clock: Clock = {
      wallMs: () => env.clock.wallMs(),
      monotonicMs: () => env.clock.monotonicMs(),
      after: (delayMs, run) => {
        if (delayMs === dialMs) dials += 1;
        return env.clock.after(delayMs, run);
      },
    };
    const port = await listen(silent);
    const transport = new GrpcClientTransport({ clock, random: env.random }, { dialMs });
    const connection = transport.connect({ host: '127.0.0.1', port });
    connection.operate(PUT, 5_000, () => undefined);
    while (dials < 5) await nextTurn();
    expect(accepted).toBe(1);
    connection.close();
  });

  it('cannot be bound if it is in use', async () => {
    const port = await listen(createServer());
    const facade = { execute: () => undefined, admin: {} } as never;
    const server = new GrpcClientServer({ ...realEnv(), facade });
    await expect(server.listen({ host: '127.0.0.1', port })).rejects.toMatchObject({
      code: 'KV_ADDRESS_IN_USE',
    });
    server.close();
  });
});
