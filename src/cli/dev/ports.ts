import { randomInt } from 'node:crypto';
import { createServer } from 'node:net';
import { KvError } from '../../core/errors.js';

const LAST_REDIS_PORT = 7_000;
/**
 * Ports for when the usual ones are taken. They lie below those that the system assigns, because any
 * connection could take one of those while its node is not listening.
 */
const SPARE_PORTS = { first: 20_000, count: 10_000 };

/** It starts at random, so that clusters which start together try different ports. */
let nextSpare = randomInt(SPARE_PORTS.count);

/** A node's three loopback ports. */
export interface NodePorts {
  readonly client: number;
  readonly peer: number;
  readonly http: number;
}

/** Returns the default ports of the n-th node, starting at 7401, 8401 and 9401 for node 1. */
export function defaultPorts(number: number): NodePorts {
  return { client: 7400 + number, peer: 8400 + number, http: 9400 + number };
}

/** Returns the requested ports if all are free, or else any three free ports. */
export async function freePorts(wanted: NodePorts): Promise<NodePorts> {
  if ((await busyPorts(wanted)).length === 0) return wanted;
  const [client, peer, http] = await anyPorts(3);
  return { client: client ?? 0, peer: peer ?? 0, http: http ?? 0 };
}

/**
 * Returns the router's previous addresses, or at first ports 7500 and 9500, or else free ones. Port
 * 7400 would send every command to the router, which refuses those that change the cluster.
 */
export async function routerAddresses(
  previous: { readonly listen: string; readonly http: string } | undefined,
): Promise<{ readonly listen: string; readonly http: string }> {
  const wanted = previous ? [portOf(previous.listen), portOf(previous.http)] : [7500, 9500];
  const areFree = (await Promise.all(wanted.map(isFree))).every(Boolean);
  const [client = 0, http = 0] = areFree ? wanted : await anyPorts(2);
  return { listen: loopback(client), http: loopback(http) };
}

export function loopback(port: number): string {
  return `127.0.0.1:${port}`;
}

/** Returns the same addresses with spare ports. */
export async function withSparePorts<Addresses extends Readonly<Record<string, string>>>(
  addresses: Addresses,
): Promise<Addresses> {
  const names = Object.keys(addresses);
  const ports = await anyPorts(names.length);
  const moved = names.map((name, at) => [name, loopback(ports[at]!)] as const);
  return { ...addresses, ...Object.fromEntries(moved) };
}

/** Hands out the ports for Redis clients: 6379, where they look by default, then the next free ones. */
export class RedisPorts {
  #next: number;

  constructor(first = 6379) {
    this.#next = first;
  }

  async take(): Promise<number> {
    while (this.#next < LAST_REDIS_PORT) {
      const port = this.#next++;
      if (await isFree(port)) return port;
    }
    const [port = 0] = await anyPorts(1);
    return port;
  }
}

/** Returns the ports that are in use. */
export async function busyPorts({ client, peer, http }: NodePorts): Promise<readonly number[]> {
  const ports = [client, peer, http];
  const free = await Promise.all(ports.map(isFree));
  return ports.filter((_, i) => free[i] === false);
}

/**
 * Checks that a member can restart on its previous ports, where peers expect it.
 * @throws KvError KV_ADDRESS_IN_USE
 */
export async function samePorts(name: string, ports: NodePorts): Promise<NodePorts> {
  const busy = await busyPorts(ports);
  if (busy.length === 0) return ports;
  throw new KvError(
    'KV_ADDRESS_IN_USE',
    `${name} needs its previous port ${busy.join(', ')}, but another process is listening there: stop that process, or delete this cluster's data with --fresh`,
  );
}

/** Returns a node's previous ports. */
export function recordedPorts(node: { listen: string; peer: string; http: string }): NodePorts {
  return { client: portOf(node.listen), peer: portOf(node.peer), http: portOf(node.http) };
}

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1));
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    // The only bind failure that matters here is a port in use.
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}

/** Takes the next free ports, so that nodes which have yet to start get different ones. @throws KvError KV_ADDRESS_IN_USE */
async function anyPorts(count: number): Promise<readonly number[]> {
  const ports: number[] = [];
  for (let tries = 0; tries < SPARE_PORTS.count; tries++) {
    const port = SPARE_PORTS.first + (nextSpare++ % SPARE_PORTS.count);
    if (await isFree(port)) ports.push(port);
    if (ports.length === count) return ports;
  }
  throw new KvError(
    'KV_ADDRESS_IN_USE',
    'cannot listen on any port of 127.0.0.1: check that the loopback interface is up',
  );
}
