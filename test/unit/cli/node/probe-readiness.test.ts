import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { probeReadiness } from '../../../../src/cli/node/probe-readiness.js';

const host = '127.0.0.1';
const OK = 'HTTP/1.1 200 OK\r\n\r\n';

/** Returns the port of a server that answers every request in this way. */
async function serve(answer: (socket: Socket) => void): Promise<number> {
  const server = createServer((socket) => {
    socket.once('data', () => answer(socket)).on('error', () => socket.destroy());
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, host), 'listening');
  return (server.address() as AddressInfo).port;
}

describe('the readiness probe', () => {
  it('dials loopback for a node that listens on all interfaces', async () => {
    const port = await serve((socket) => socket.end(`${OK}ready\n`));
    expect(await probeReadiness({ host: '0.0.0.0', port }, 2 ** 40)).toBe(`${host}:${port}`);
  });

  it.each<readonly [string, (socket: Socket) => void]>([
    ['another page', (socket) => socket.end(`${OK}<html>`)],
    ['no such page', (socket) => socket.end('HTTP/1.1 404 Not Found\r\n\r\n')],
    ['another protocol', (socket) => socket.end('-ERR unknown command\r\n')],
    ['a body without an end', (socket) => socket.write(OK + 'x'.repeat(10_000))],
  ])('does not take a server with %s for a node', async (_, answer) => {
    const probed = probeReadiness({ host, port: await serve(answer) }, 60_000);
    await expect(probed).rejects.toMatchObject({ code: 'KV_NOT_A_KV_NODE' });
  });

  it.each<readonly [string, (socket: Socket) => void]>([
    ['is silent', () => undefined],
    ['stops after the headers', (socket) => socket.write(OK)],
    ['closes the connection', (socket) => socket.destroy()],
  ])('gives up on a server that %s', async (_, answer) => {
    const probed = probeReadiness({ host, port: await serve(answer) }, 50);
    await expect(probed).rejects.toMatchObject({ code: 'KV_UNREACHABLE' });
  });

  it('cannot find a node that picks its own port', async () => {
    await expect(probeReadiness({ host, port: 0 }, 50)).rejects.toMatchObject({ code: 'KV_USAGE' });
  });
});
