import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import type { Endpoint } from '../../../src/client/transport.js';
import { startNode, type RealNode } from '../../support/processes/real-node.js';
import type { Stage } from '../../support/processes/stage.js';

/** The host that the nodes advertise. Peers can reach them there, but clients cannot. */
const ADVERTISED = '127.0.0.2';

const HIDDEN = [
  ...['--advertise', ADVERTISED],
  ...['--peer-listen', `${ADVERTISED}:0`, '--http-listen', `${ADVERTISED}:0`],
];

/**
 * A cluster whose advertised client addresses are unusable, as behind a port mapping, tunnel or
 * load balancer.
 *
 * Those addresses accept connections but never respond. Each node serves clients at an address that
 * it does not advertise.
 */
export class HiddenCluster {
  readonly #stage: Stage;
  readonly #nodes = new Map<string, RealNode>();
  readonly #traps: Server[] = [];
  readonly #sockets = new Set<Socket>();
  #dials = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  /** The number of connections made to advertised client addresses. */
  get dials(): number {
    return this.#dials;
  }

  /** Starts a node. The first one creates the cluster. */
  async start(name: string): Promise<RealNode> {
    const [first] = this.#nodes.values();
    const how = first === undefined ? ['--init'] : ['--join', first.ready.listen];
    const node = await startNode(this.#stage, name, [...HIDDEN, ...how]);
    this.#nodes.set(name, node);
    await this.#trap(node.client.port);
    return node;
  }

  /** Returns the working client address of a node. */
  endpointOf(name: string): Endpoint {
    return this.#at(name).client;
  }

  async kill(name: string): Promise<void> {
    await this.#at(name).process.kill();
  }

  close(): void {
    for (const server of this.#traps) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #at(name: string): RealNode {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new Error(`${name} was not started`);
    return node;
  }

  async #trap(port: number): Promise<void> {
    const server = createServer((socket) => {
      this.#dials += 1;
      this.#sockets.add(socket);
      socket.on('error', () => undefined);
    });
    this.#traps.push(server);
    server.listen(port, ADVERTISED);
    await once(server, 'listening');
  }
}

/** Opens a local port that forwards connections to `to`. */
export async function openTunnel(
  to: Endpoint,
): Promise<{ endpoint: Endpoint; dials: () => number; close: () => void }> {
  const sockets = new Set<Socket>();
  const server = createServer((near) => {
    const far = connect(to.port, to.host);
    for (const socket of [near, far]) {
      sockets.add(socket);
      socket.on('error', () => undefined);
    }
    near.pipe(far).pipe(near);
    near.on('close', () => far.destroy());
    far.on('close', () => near.destroy());
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo; // a TCP server
  return {
    endpoint: { host: '127.0.0.1', port },
    dials: () => sockets.size / 2,
    close: () => {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
