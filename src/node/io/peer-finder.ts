import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { NodeEnv } from '../../env/env.js';
import { pause } from '../../env/pause.js';
import { describeAt } from '../../rpc/grpc-admin-calls.js';
import type { KvNode } from '../node.js';
import { formatAddress, type HostPort } from './config/host-port.js';

export interface PeerFinderParts {
  readonly env: Pick<NodeEnv, 'clock' | 'random' | 'log'>;
  readonly node: Pick<KvNode, 'nodeId' | 'clusterId' | 'peers'>;
  /** Client addresses, as --join gives them. */
  readonly join: readonly HostPort[];
}

/** Before each round of questions. */
const ASK_AGAIN_MS = 2_000;

/**
 * Finds the others where all nodes have come back at other addresses than they left: asks the addresses of --join who is there, as long as
 * nobody has been heard. One that is found is enough; gossip tells where the rest are, and tells them where this node is.
 */
export class PeerFinder {
  readonly #parts: PeerFinderParts;
  readonly #abort = new AbortController();
  #running: Promise<void> | undefined;

  constructor(parts: PeerFinderParts) {
    this.#parts = parts;
  }

  /** Asks from now on, until somebody is heard or it is stopped. */
  start(): void {
    this.#running ??= this.#run();
  }

  /** Resolves when nothing is asked any more. */
  async stop(): Promise<void> {
    this.#abort.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { env, node, join } = this.#parts;
    const { signal } = this.#abort;
    if (join.length === 0) return;
    for (;;) {
      // Whoever starts among others has heard of them by then, and asks nobody.
      await pause(env.clock, ASK_AGAIN_MS, signal);
      if (signal.aborted || !node.peers.isAlone()) return;
      await Promise.all(join.map((endpoint) => this.#ask(endpoint)));
    }
  }

  async #ask(endpoint: HostPort): Promise<void> {
    const { env, node } = this.#parts;
    try {
      const view = await describeAt(endpoint, env.clock, LIMITS.requestMs);
      // What it says of itself is true now; where it takes the others to be may be long ago.
      const there = view.nodes.find(({ nodeId }) => nodeId === view.nodeId);
      if (there === undefined || view.clusterId !== node.clusterId()) return;
      if (there.nodeId === node.nodeId || this.#abort.signal.aborted) return;
      const address = { host: there.addressHost, port: there.peerPort };
      env.log.info(
        `${there.name} is at ${formatAddress(address)}, says ${formatAddress(endpoint)}`,
      );
      node.peers.tellAddress(there.nodeId, address);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      env.log.debug('an address of --join does not answer', {
        address: formatAddress(endpoint),
        code: error.code,
      });
    }
  }
}
