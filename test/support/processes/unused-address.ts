import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type AddressInfo } from 'node:net';

/**
 * Returns a loopback host of its own for a node that must return to its address. On 127.0.0.1, any
 * other listener or connection may take the port meanwhile. Only Linux has the other hosts by default.
 */
export function ownHost(): string {
  if (process.platform !== 'linux') return '127.0.0.1';
  return `127.${randomInt(1, 255)}.${randomInt(256)}.${randomInt(1, 255)}`;
}

/**
 * Returns a loopback address with no listener. A server may listen there, also after a restart.
 *
 * An idle connection holds the port until this process ends. Otherwise the system could give it to
 * any other socket, such as one of a test that runs at the same time.
 */
export async function unusedAddress(): Promise<string> {
  const server = createServer((socket) => socket.unref()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  // A TCP server always has an AddressInfo.
  const { port } = server.address() as AddressInfo;
  connect(port, '127.0.0.1').unref();
  await once(server, 'connection');
  server.close();
  return `127.0.0.1:${port}`;
}
