import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../../src/cli/dev/ports.js';

/** Linux assigns the ports from here on to connections. Other systems begin higher. */
const FIRST_EPHEMERAL_PORT = 32_768;

it('replaces taken ports with distinct ones that no connection can take meanwhile', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const ports: number[] = [];
  for (let node = 0; node < 10; node++) {
    const { client, peer, http } = await freePorts({ client: port, peer: port, http: port });
    ports.push(client, peer, http);
  }
  expect(new Set(ports).size).toBe(30);
  expect(Math.max(...ports)).toBeLessThan(FIRST_EPHEMERAL_PORT);
});
