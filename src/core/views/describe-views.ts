import type { MembershipState } from '../metadata/cluster-metadata.js';
import type { ModeView } from './namespace-views.js';
import type { LivenessState } from './node-views.js';

/** The options of `Describe`. */
export interface DescribeQuery {
  /** The node first learns what a majority of the voters has applied. */
  readonly sync?: boolean | undefined;
}

/** The `Describe` response, open to any caller. It has enough information to join and to route. */
export interface DescribeView {
  readonly clusterId: string;
  readonly cluster: string;
  readonly nodeId: string;
  readonly name: string;
  readonly release: string;
  readonly epoch: number;
  readonly opened: boolean;
  readonly replicationFactor: number;
  readonly valueBytesMax: number;
  readonly nodes: readonly DescribedNode[];
  readonly namespaces: readonly DescribedNamespace[];
  /** Absent before metadata format 6. */
  readonly formats?: Formats | undefined;
  /** The node's time, in ms since 1970. */
  readonly atMs?: number | undefined;
  /** Set only if a router passed this response on: the router's data centre. */
  readonly routerDc?: string | undefined;
  /** Set while a restore by node is unfinished. */
  readonly restoring?: boolean | undefined;
  /** The security stage, so that a new node can decline to join an open cluster. */
  readonly stage?: string | undefined;
}

/** The formats that decide which versions of kv a node can work with. */
export interface Formats {
  /** The newest metadata format that the node supports. */
  readonly metadata: number;
  /** The format that the cluster's metadata has reached. */
  readonly metadataInUse: number;
  /** The format of the node's data directory. */
  readonly data: number;
}

/** The namespace details that a routing client needs. */
interface DescribedNamespace extends ModeView {
  readonly name: string;
  readonly id?: number | undefined;
  /** Replicas per data centre, capped by its node count. */
  readonly copies: Readonly<Record<string, number>>;
  /** The level of a request that names none. */
  readonly defaultLevel?: string | undefined;
}

/** The member details that a routing client or joining node needs. */
export interface DescribedNode {
  readonly nodeId: string;
  readonly name: string;
  readonly membership: MembershipState;
  readonly liveness: LivenessState;
  readonly host: string;
  readonly rack: string;
  readonly dc: string;
  readonly addressHost: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly httpPort: number;
  readonly tokens: readonly number[];
  /** The future tokens of a node that is joining or part of a rebalance. */
  readonly plannedTokens: readonly number[];
}

/**
 * Whether two node lists of one epoch agree on what can change within it: liveness and addresses.
 */
export function hasSameGossip(a: readonly DescribedNode[], b: readonly DescribedNode[]): boolean {
  const isSame = (one: DescribedNode, other: DescribedNode): boolean =>
    one.liveness === other.liveness &&
    one.addressHost === other.addressHost &&
    one.clientPort === other.clientPort &&
    one.peerPort === other.peerPort &&
    one.httpPort === other.httpPort;
  return a.length === b.length && a.every((one, at) => isSame(one, b[at]!));
}

/** The cluster that an endpoint belongs to. */
export interface EndpointCluster extends Pick<DescribeView, 'clusterId' | 'cluster'> {
  /** `host:port` */
  readonly address: string;
}

/** Which endpoints belong to which cluster: `n1:7400 to kv (5f…), n2:7400 and n3:7400 to kv (a0…)`. */
export function clustersText(found: readonly EndpointCluster[]): string {
  const ids = [...new Set(found.map(({ clusterId }) => clusterId))];
  return ids
    .map((id) => {
      const members = found.filter(({ clusterId }) => clusterId === id);
      const addresses = members.map(({ address }) => address).join(' and ');
      return `${addresses} to ${members[0]?.cluster ?? ''} (${id})`;
    })
    .join(', ');
}
