import type { NodeAddresses } from '../../core/metadata/cluster-metadata.js';
import type { HostPort } from '../../host/host-port.js';
import { formatAddress } from '../../stdx/address.js';
import type { KvNode } from '../node.js';
import type { NodeConfig } from './config/node-config.js';

/** The contents of the ready file: the node's identity and bound addresses. */
export interface ReadyFacts {
  readonly name: string;
  readonly nodeId: string;
  readonly clusterId: string;
  readonly pid: number;
  readonly listen: string;
  readonly peer: string;
  readonly http: string;
  /** Only with `--redis-listen`. */
  readonly redis?: string | undefined;
  readonly dataDir: string;
}

/** Other nodes do not learn the Redis address. */
type BoundAddresses = NodeAddresses & { readonly redis: HostPort | undefined };

/** Collects the ready file's contents for the node in this process. */
export function readyFacts(
  config: NodeConfig,
  addresses: BoundAddresses,
  node: KvNode,
): ReadyFacts {
  const at = (listen: HostPort, port: number): string => formatAddress({ host: listen.host, port });
  return {
    name: node.name,
    nodeId: node.nodeId,
    clusterId: node.clusterId(),
    pid: process.pid,
    listen: at(config.listen, addresses.clientPort),
    peer: at(config.peerListen, addresses.peerPort),
    http: at(config.httpListen, addresses.httpPort),
    redis: addresses.redis && formatAddress(addresses.redis),
    dataDir: config.dataDir,
  };
}
