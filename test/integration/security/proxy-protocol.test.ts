import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { listenOn } from '../../../src/server/grpc/grpc-listener.js';
import { TlsAcceptor, type AcceptorParts } from '../../../src/server/tls/tls-acceptor.js';
import { testAuthority } from '../../support/security/certificates.js';

const files = await (await testAuthority()).node('n1');

/** Connects to a port that greets and then echoes. Its timers stand still. */
async function dial(parts: Pick<AcceptorParts, 'tls' | 'protocol'>) {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const failed = vi.fn<AcceptorParts['failed']>();
  const acceptor = new TlsAcceptor({
    ...parts,
    failed,
    serve: (socket) => socket.once('data', (chunk) => socket.end(chunk)).write('served '),
  });
  const server = createServer((socket) => acceptor.accept(socket));
  onTestFinished(() => {
    acceptor.close();
    server.close();
    vi.useRealTimers();
  });
  const socket = connect(await listenOn(server, { host: '127.0.0.1', port: 0 }), '127.0.0.1');
  await once(server, 'connection');
  return { socket, failed };
}

describe.each([
  ['1', 'PROXY TCP4 192.0.2.1 192.0.2.2 40000 7400\r\n'],
  ['1 without addresses', 'PROXY UNKNOWN\r\n'],
  ['2', '\r\n\r\n\0\r\nQUIT\n\x20\0\0\0'],
])('a PROXY header of version %s', (_, header) => {
  it.each([
    ['gRPC', { tls: undefined, protocol: 'h2' }, /^$/],
    ['TLS', { tls: { current: () => files }, protocol: undefined }, /^$/],
    ['Redis', { tls: undefined, protocol: undefined }, /^-ERR .*PROXY protocol/],
    ['HTTP', { tls: undefined, protocol: 'http/1.1' }, /^HTTP\/1.0 400[^]*PROXY protocol/],
  ] as const)('is refused by name on a %s port', async (_port, parts, reply) => {
    const { socket, failed } = await dial(parts);
    socket.write(header);
    expect(await text(socket)).toMatch(reply);
    expect(failed.mock.calls).toEqual([['127.0.0.1', expect.stringContaining('PROXY protocol')]]);
  });
});

it('a plain port serves a client that waits for the server to speak first', async () => {
  const { socket } = await dial({ tls: undefined, protocol: 'h2' });
  vi.advanceTimersByTime(60_000);
  await once(socket, 'readable');
  socket.write('late');
  expect(await text(socket)).toBe('served late');
});
