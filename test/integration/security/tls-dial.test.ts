import { once } from 'node:events';
import {
  createSecureServer,
  createServer,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import {
  createServer as createTcpServer,
  type AddressInfo,
  type Server,
  type Socket,
} from 'node:net';
import tls from 'node:tls';
import { Client } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { KvClient } from '../../../src/client/client.js';
import type { SecurityOptions } from '../../../src/client/credentials.js';
import { connect } from '../../../src/client/grpc/connect.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import { KvError } from '../../../src/core/errors.js';
import { tlsRequired } from '../../../src/core/security/tls-required.js';
import { AdminService } from '../../../src/generated/kv/v1/admin.js';
import { Connection } from '../../../src/rpc/connection.js';
import { DialCredentials } from '../../../src/rpc/grpc-internals/dial-credentials.js';
import { encodeError, ERROR_TRAILER } from '../../../src/rpc/wire/error-message.js';
import { EXPIRED, NOT_YET_VALID, testAuthority } from '../../support/security/certificates.js';
import { rawCall } from '../../support/security/secured-port.js';

const authority = await testAuthority('prod');
const { ca } = authority;
const n1 = await authority.node('n1', { hosts: ['n1.example.org'] });
const app = await authority.user('app');
const LOGIN = { tls: { ca }, user: 'app', password: 'pä:ss' };
const REACHED = new KvError('KV_NAMESPACE_UNKNOWN', 'reached');

/** Serves every call with one coded error, and records what arrives. */
async function serve(server: Server, response = REACHED) {
  const calls: IncomingHttpHeaders[] = [];
  const sockets: Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket));
  server.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    calls.push(headers);
    stream.on('error', () => undefined);
    const status = { 'grpc-status': 7, [ERROR_TRAILER]: encodeError(response).toString('base64') };
    stream.respond({ 'content-type': 'application/grpc', ...status }, { endStream: true });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port, calls, sockets };
}

function clientOf(options: SecurityOptions, ...nodes: { host: string; port: number }[]) {
  const endpoints = nodes.map(({ host, port }) => ({ host, port }));
  const env = systemEnv();
  const transport = new GrpcClientTransport(env, options);
  const client = new KvClient({ ...env, transport, endpoints, routing: 'any' });
  onTestFinished(() => client.close());
  return client;
}

describe('a client that dials with TLS', () => {
  it('presents its certificate', async () => {
    const node = await serve(createSecureServer({ ...n1, requestCert: true }));
    await expect(clientOf({ tls: app }, node).status()).rejects.toThrow('reached');
  });

  it('sends its login with unary calls and sessions', async () => {
    const node = await serve(createSecureServer(n1));
    const client = clientOf(LOGIN, node);
    await expect(client.status()).rejects.toThrow('reached');
    await expect(client.get('k')).rejects.toThrow('reached');
    const headers = new Set(node.calls.map((call) => call.authorization));
    expect([...headers]).toEqual(['Basic YXBwOnDDpDpzcw==']);
  });

  it.each<[string, () => Promise<Server>, RegExp]>([
    [
      'an expired certificate',
      async () => createSecureServer(await authority.node('n1', EXPIRED)),
      /: the node's certificate expired on \d{4}-\d\d-\d\d\. Renew it: kv cert node n1 HOST\.\.\.$/,
    ],
    [
      'a name that is unsafe to paste',
      async () => createSecureServer(await authority.node('a; b', EXPIRED)),
      /kv cert node NAME HOST/,
    ],
    [
      'a certificate from the future',
      async () => createSecureServer(await authority.node('n1', NOT_YET_VALID)),
      /: the certificate is valid from .* UTC, but this clock says .* UTC\. Set the clock\.$/,
    ],
    [
      'another authority',
      async () => createSecureServer(await (await testAuthority('prod')).node('n1')),
      /: the certificate is from another authority\. Pass .* as tls\.ca\.$/,
    ],
    ["a user's certificate", async () => createSecureServer(app), /is not valid for a node/],
    [
      'TLS 1.2',
      async () => createSecureServer({ ...n1, maxVersion: 'TLSv1.2' }),
      /does not speak TLS 1\.3/,
    ],
    [
      'no TLS',
      async () => createServer(),
      /\d does not speak TLS\. Install its certificate, or .* tls /,
    ],
  ])('sends nothing to a node with %s, and says why', async (_, server, message) => {
    const node = await serve(await server());
    const failure = {
      code: 'KV_TLS_FAILED',
      outcome: 'not_applied',
      message: expect.stringMatching(message) as unknown,
    };
    await expect(clientOf(LOGIN, node).status()).rejects.toMatchObject(failure);
    expect(node.sockets).toHaveLength(1);
    await expect(clientOf(LOGIN, node).put('k', 'v')).rejects.toMatchObject(failure);
    await expect(clientOf(LOGIN, node).hints(node, 'pause', 'n2')).rejects.toMatchObject(failure);
    await expect(connect(`${node.host}:${node.port}`, LOGIN)).rejects.toMatchObject(failure);
    expect(node.calls).toEqual([]);
  });

  it("checks the host, and keeps Node's code", async () => {
    const { port } = await serve(createSecureServer(n1));
    // Another spelling of the loopback address, which the certificate does not list.
    await expect(clientOf(LOGIN, { host: '127.1', port }).status()).rejects.toMatchObject({
      message: `127.1:${port}: the certificate covers n1.example.org, not 127.1. Use that name, or add 127.1: kv cert node n1 HOST...`,
      cause: { tlsCode: 'ERR_TLS_CERT_ALTNAME_INVALID' },
    });
  });

  it.each([
    ['::1', undefined],
    ['FD00:0::0:11', undefined],
    ['fe80::11%eth0', undefined],
    ['10.0.0.11', undefined],
    ['fd00::12', 'ERR_TLS_CERT_ALTNAME_INVALID'],
    ['10.0.0.12', 'ERR_TLS_CERT_ALTNAME_INVALID'],
  ])('checks the address %s without the help of Node.js', async (host, code) => {
    // Node.js 26.4 matches no IPv6 address.
    vi.spyOn(tls, 'checkServerIdentity').mockReturnValue(new Error('no DNS name'));
    const hosts = ['fd00::11', 'fe80::11', '10.0.0.11'];
    const node = await serve(createSecureServer(await authority.node('n1', { hosts })));
    // The socket goes to loopback, whatever host the certificate must cover.
    const address = `127.0.0.1:${node.port}`;
    const dial = new DialCredentials({ tls: { ca }, host, address, clock: systemEnv().clock });
    const client = new Client(address, dial, { 'grpc.enable_http_proxy': 0 });
    onTestFinished(() => client.close());

    await rawCall(client, { path: AdminService.status.path });

    expect(dial.failure?.tlsCode).toBe(code);
    expect(node.calls).toHaveLength(code === undefined ? 1 : 0);
  });

  it('uses the next node when one has a bad certificate', async () => {
    const bad = await serve(createSecureServer(await authority.node('n2', EXPIRED)));
    const good = await serve(createSecureServer(n1));
    await expect(clientOf(LOGIN, bad, good).status()).rejects.toThrow('reached');
    await expect(clientOf(LOGIN, bad, good).put('k', 'v')).rejects.toThrow('reached');
  });

  it("lets a peer check the certificate's subject instead of the host", async () => {
    const { port } = await serve(createSecureServer(n1));
    let problem: { message: string } | undefined = { message: 'it is not n2' };
    const connection = new Connection({ host: '127.1', port }, systemEnv().clock, {
      security: () => ({ tls: { ca, checkServer: () => problem } }),
    });
    onTestFinished(() => connection.discard());
    await expect(connection.unary(AdminService.describe, {}, 5000)).rejects.toThrow('it is not n2');
    problem = undefined;
    await expect(connection.unary(AdminService.describe, {}, 5000)).rejects.toThrow('reached');
  });

  it('closes a socket whose handshake gets no response', async () => {
    const server = createTcpServer();
    const client = clientOf(LOGIN, await serve(server));
    const pending = expect(client.status()).rejects.toMatchObject({ code: 'KV_UNREACHABLE' });
    const [socket] = (await once(server, 'connection')) as [Socket];
    await once(socket, 'data');
    client.close();
    await Promise.all([once(socket, 'close'), pending]);
  });
});

describe('the security options', () => {
  it('are suggested by a node that requires TLS', async () => {
    const node = await serve(createServer(), tlsRequired());
    await expect(connect(`${node.host}:${node.port}`)).rejects.toThrow(
      /^127.0.0.1:\d+ requires TLS\. Pass tls: /,
    );
  });

  it.each<[string, unknown]>([
    ['only over TLS', { user: 'app', password: 'secret' }],
    ['pass both', { tls: { ca }, user: 'app' }],
    ['pass both', { tls: { ca, cert: app.cert } }],
    ['not its path', { tls: { ca: 'ca.crt' } }],
    ['is not the key of', { tls: { ...app, key: n1.key } }],
    ['ca must be', { tls: {} }],
    ['unknown option', { tls: { ca, rejectUnauthorized: false } }],
    ['password must be a string$', { ...LOGIN, password: 1234 }],
  ])('are checked before any dial: %s', (message, options) => {
    expect(() => new GrpcClientTransport(systemEnv(), options as SecurityOptions)).toThrow(
      new RegExp(message),
    );
  });
});
