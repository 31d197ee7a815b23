import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { pause } from '../../env/pause.js';
import type { HostPort } from '../../host/host-port.js';
import { describeAt } from '../../rpc/grpc-admin-calls.js';
import { formatAddress } from '../../stdx/address.js';
import type { KvNode } from '../node.js';
import type { SeedEnv } from './seeds.js';

export interface PeerFinderParts {
  readonly env: SeedEnv;
  readonly node: Pick<KvNode, 'nodeId' | 'clusterId' | 'peers'>;
  /** Client addresses from --join. */
  readonly join: readonly HostPort[];
}

/** Delay before each round of queries. */
const RETRY_MS = 2_000;

/**
 * Rediscovers peers when all nodes restart at new addresses. It polls the --join addresses until
 * this node hears from a peer. One peer is enough, because gossip then spreads all addresses,
 * including this node's.
 */
export class PeerFinder {
  readonly #parts: PeerFinderParts;
  readonly #abort = new AbortController();
  #running: Promise<void> | undefined;

  constructor(parts: PeerFinderParts) {
    this.#parts = parts;
  }

  /** Polls until a peer is heard from or `stop` is called. */
  start(): void {
    this.#running ??= this.#run();
  }

  /** Stops polling and waits for in-flight queries. */
  async stop(): Promise<void> {
    this.#abort.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { env, node, join } = this.#parts;
    const { signal } = this.#abort;
    if (join.length === 0) return;
    for (;;) {
      // Wait first: a node whose peers are reachable hears from them in this time and sends no
      // query.
      await pause(env.clock, RETRY_MS, signal);
      if (signal.aborted || !node.peers.isAlone()) return;
      await Promise.all(join.map((endpoint) => this.#query(endpoint)));
    }
  }

  async #query(endpoint: HostPort): Promise<void> {
    const { env, node } = this.#parts;
    try {
      const view = await describeAt(endpoint, env, LIMITS.requestMs);
      // Trust only the responder's own address. Its addresses for other nodes may be stale.
      const there = view.nodes.find(({ nodeId }) => nodeId === view.nodeId);
      if (there === undefined || view.clusterId !== node.clusterId()) return;
      if (there.nodeId === node.nodeId || this.#abort.signal.aborted) return;
      const address = { host: there.addressHost, port: there.peerPort };
      env.log.info(
        `${there.name} is at ${formatAddress(address)}, according to ${formatAddress(endpoint)}`,
      );
      node.peers.setAddress(there.nodeId, address);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      env.log.debug('a --join address is not responding', {
        address: formatAddress(endpoint),
        code: error.code,
      });
    }
  }
}
