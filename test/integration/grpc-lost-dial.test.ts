import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { ChannelCredentials } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { AdminService } from '../../src/generated/kv/v1/admin.js';
import { KvService } from '../../src/generated/kv/v1/kv.js';
import { nextTurn } from '../../src/node/io/turn.js';
import { Connection, DialCredentials } from '../../src/rpc/connection.js';
import { StreamLink } from '../../src/rpc/stream-link.js';
import { openClientPort, realEnv } from './grpc-fixtures.js';

const BOUNDS = { dialMs: 10, redialMs: 50 };

describe('a host that accepts a connection and never answers over it', () => {
  let server: Server;
  let target: { readonly host: string; readonly port: number };
  let accepted: Socket[];
  /** Where connections lead; nowhere while it is undefined. */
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
    // A server on a TCP port has an address of this form.
    target = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  });

  afterEach(() => {
    for (const socket of accepted) socket.destroy();
    server.close();
  });

  it('is dialled anew after a while, over one socket at a time', async () => {
    const connection = new Connection(target, realEnv().clock, BOUNDS);
    while (accepted.length < 4) {
      const answer = connection.unary(AdminService.status, {}, 1_000);
      await expect(answer).rejects.toMatchObject({ code: 'KV_UNREACHABLE' });
    }
    while (accepted.filter(({ destroyed }) => !destroyed).length > 1) await nextTurn();
    connection.discard();
    while (accepted.some(({ destroyed }) => !destroyed)) await nextTurn();
  });

  it('is found by a stream when it answers again, though the first socket stays silent', async () => {
    const node = await openClientPort();
    const env = realEnv();
    const link: StreamLink = new StreamLink(
      new Connection(target, env.clock, { dialMs: 200, redialMs: 300 }),
      {
        path: KvService.session.path,
        opened: () => undefined,
        answered: () => link.accept(),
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

  it('gets no connection that is only made when its channel was closed', async () => {
    const about = { path: `${target.host}:${target.port}` };
    const connector = new DialCredentials()._createSecureConnector(about, {});
    connector.destroy();
    const socket = connect(target.port, target.host);
    await expect(connector.connect(socket)).rejects.toThrow('the channel was closed');
    socket.destroy();
    expect(new DialCredentials()._equals(ChannelCredentials.createInsecure())).toBe(false);
  });
});
