import { isLoopback, isWildcard, parseAddress, type HostPort } from '../../../host/host-port.js';
import type { ListenerPeers } from '../../../redis/server/listener.js';
import type { OtherListeners } from '../../../server/redis/redis-port.js';
import { formatAddress } from '../../../stdx/address.js';
import { FACT } from '../../membership/fact-names.js';
import type { KvNode } from '../../node.js';
import type { NodeConfig } from '../config/node-config.js';

const ANNOUNCE_MS = 250;

/** Returns the address that other listeners name, or undefined if only this machine reaches it. */
export function advertisedListener(
  { listen, advertise }: Pick<NodeConfig, 'listen' | 'advertise'>,
  { host, port }: HostPort,
): HostPort | undefined {
  if (isWildcard(host) || host === listen.host) return { host: advertise, port };
  return isLoopback(host) && !isLoopback(advertise) ? undefined : { host, port };
}

/** Tells the members about a node's Redis listener, and finds those that can stand in for it. */
export class ListenerGossip implements OtherListeners {
  readonly #node: KvNode;
  readonly #own: HostPort;
  readonly #prefix: string;
  readonly #unsubscribe: () => void;

  constructor(node: KvNode, own: HostPort, namespace: string) {
    const { readiness, metadata, nodeId } = node;
    const dc = metadata.current()?.metadata.members.find((one) => one.nodeId === nodeId)?.dc;
    this.#node = node;
    this.#own = own;
    this.#prefix = `${dc ?? ''} ${namespace} `;
    const follow = (): void => void this.#announce(readiness.refusesClients() === undefined);
    this.#unsubscribe = readiness.subscribe(follow);
    follow();
  }

  peers(): ListenerPeers {
    void this.#node.peers.announce(FACT.redisCluster, 'used', ANNOUNCE_MS);
    return { own: this.#own, ready: this.#listReady() };
  }

  hasStandIn(): boolean {
    return this.#isClusterModeUsed() && this.#listReady().length > 0;
  }

  #isClusterModeUsed(): boolean {
    return this.#node.peers.liveFacts(FACT.redisCluster).length > 0;
  }

  #listReady(): readonly HostPort[] {
    return this.#node.peers
      .liveFacts(FACT.redis)
      .filter((fact) => fact.startsWith(this.#prefix))
      .map((fact) => parseAddress(fact.slice(this.#prefix.length)))
      .filter((address) => 'port' in address);
  }

  withdraw(): Promise<void> {
    this.#unsubscribe();
    return this.#announce(false);
  }

  #announce(isReady: boolean): Promise<void> {
    // Repeating it keeps the knowledge through a rolling restart.
    if (this.#isClusterModeUsed()) this.#node.peers.setFact(FACT.redisCluster, 'used');
    const fact = isReady ? this.#prefix + formatAddress(this.#own) : '';
    return this.#node.peers.announce(FACT.redis, fact, ANNOUNCE_MS);
  }
}
