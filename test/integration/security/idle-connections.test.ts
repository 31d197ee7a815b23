import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { listenOn } from '../../../src/server/grpc/grpc-listener.js';
import { TlsAcceptor } from '../../../src/server/tls/tls-acceptor.js';
import { testAuthority } from '../../support/security/certificates.js';

it('a port that allows idle connections closes only those that stall in a handshake', async () => {
  const files = await (await testAuthority()).node('n1');
  const acceptor = new TlsAcceptor({
    tls: { current: () => files },
    protocol: undefined,
    allowsIdle: true,
    openingMs: 50,
    serve: (socket) => socket.end('served'),
    failed: () => undefined,
  });
  const server = createServer((socket) => acceptor.accept(socket));
  const port = await listenOn(server, { host: '127.0.0.1', port: 0 });
  onTestFinished(() => {
    acceptor.close();
    server.close();
  });
  const idle = connect(port, '127.0.0.1');
  let received = '';
  idle.on('data', (chunk) => (received += chunk.toString()));
  const closed = once(idle, 'close');
  await once(server, 'connection');

  const stalled = connect(port, '127.0.0.1');
  stalled.write(Uint8Array.of(0x16));
  await once(stalled, 'close');
  idle.write('PING\r\n');
  await closed;
  expect(received).toBe('served');
});
