import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { ChannelCredentials } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { AdminService } from '../../../src/generated/kv/v1/admin.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { nextTurn } from '../../../src/host/turn.js';
import { Connection } from '../../../src/rpc/connection.js';
import { DialCredentials } from '../../../src/rpc/grpc-internals/dial-credentials.js';
import { StreamLink } from '../../../src/rpc/stream-link.js';
import { openClientPort, realEnv } from '../../support/rpc/grpc-fixtures.js';

const BOUNDS = { dialMs: 10, redialMs: 50 };

describe('a host that accepts connections but never responds', () => {
  let server: Server;
  let target: { readonly host: string; readonly port: number };
  let accepted: Socket[];
  /** The port to forward connections to. While it is undefined, their data is discarded. */
  let port: number | undefined;

  beforeEach(async () => {
    accepted = [];
    port = undefined;
    server = createServer((socket) => {
      accepted.push(socket);
      socket.on('error', () => undefined);
      if (port === undefined) socket.resume();
      else socket.pipe(connect(port, '127.0.0.1')).pipe(socket);
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    // A TCP server always has an AddressInfo.
    target = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  });

  afterEach(() => {
    for (const socket of accepted) socket.destroy();
    server.close();
  });

  it('is redialled after a delay, over one socket at a time', async () => {
    const connection = new Connection(target, realEnv().clock, BOUNDS);
    while (accepted.length < 4) {
      const response = connection.unary(AdminService.status, {}, 1_000);
      await expect(response).rejects.toMatchObject({ code: 'KV_UNREACHABLE' });
    }
    while (accepted.filter(({ destroyed }) => !destroyed).length > 1) await nextTurn();
    connection.discard();
    while (accepted.some(({ destroyed }) => !destroyed)) await nextTurn();
  });

  it('is reached by a stream once it recovers, although the first socket stays silent', async () => {
    const node = await openClientPort();
    const env = realEnv();
    const link: StreamLink = new StreamLink(
      new Connection(target, env.clock, { dialMs: 200, redialMs: 300 }),
      {
        path: KvService.session.path,
        opened: () => undefined,
        onHeaders: () => link.accept(),
        frame: () => undefined,
        broken: () => undefined,
        badFrame: () => undefined,
      },
      env,
    );
    link.connect();
    while (accepted.length === 0) await nextTurn();
    port = node.port;
    while (link.state() !== 'ready') await nextTurn();
    expect(accepted[0]?.destroyed).toBe(true);
    link.close();
    node.close();
  });

  it('gets no connection from a dial that completes after its channel was closed', async () => {
    const about = { path: `${target.host}:${target.port}` };
    const connector = new DialCredentials()._createSecureConnector(about, {});
    connector.destroy();
    const socket = connect(target.port, target.host);
    await expect(connector.connect(socket)).rejects.toThrow('the channel was closed');
    socket.destroy();
    expect(new DialCredentials()._equals(ChannelCredentials.createInsecure())).toBe(false);
  });
});
