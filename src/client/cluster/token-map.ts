import { Placement } from '../../core/ring/placement.js';
import { Ring, type LazyRing } from '../../core/ring/ring.js';
import { tokenOf } from '../../core/ring/token.js';
import {
  hasSameGossip,
  type DescribedNode,
  type DescribeView,
} from '../../core/views/describe-views.js';
import { formatAddress } from '../../stdx/address.js';
import { mapped } from '../../stdx/filled.js';
import type { Steps } from '../../stdx/steps.js';
import type { Endpoint } from '../transport.js';

/** The nodes that share the reads of a hot key. */
const SPREADERS = 16;

/** Routing information for one node. */
export interface RoutedNode {
  readonly nodeId: string;
  readonly name: string;
  readonly dc: string;
  readonly rack: string;
  readonly endpoint: Endpoint;
  /** False if the view reports the node as down. */
  readonly alive: boolean;
}

/**
 * The client's ring at one epoch: the replicas of each key, and the other possible coordinators.
 */
export class TokenMap {
  readonly epoch: number;
  readonly nodes: readonly RoutedNode[];
  readonly namespaces: DescribeView['namespaces'];
  /** The ring came through a router, so the client must not dial its nodes. */
  readonly isFromRouter: boolean;
  /** The data centre that all nodes share; undefined if there are several. */
  readonly onlyDc: string | undefined;
  /** The home data centre, if any, of each namespace in serial mode. */
  readonly serialHomes: ReadonlyMap<string, string | undefined>;
  readonly #clusterId: string;
  readonly #described: readonly DescribedNode[];
  readonly #modes: ReadonlyMap<string, string>;
  readonly #levels: ReadonlyMap<string, string | undefined>;
  readonly #byId: ReadonlyMap<string, RoutedNode>;
  readonly #dcByAddress: ReadonlyMap<string, string>;
  readonly #ring: LazyRing | undefined;
  readonly #copies: ReadonlyMap<string, Readonly<Record<string, number>>>;
  /** Replica counts for namespaces that this map does not know. */
  readonly #defaultCopies: Readonly<Record<string, number>>;
  readonly #placements: Map<string, Placement>;
  /**
   * Nodes by replica set. Keyed by identity, because a placement returns the same array each time.
   */
  readonly #nodesOf = new Map<readonly string[], readonly RoutedNode[]>();

  /**
   * Reuses the ring of `before`, the previous map, so that frequent refreshes compute it only once
   * per epoch.
   */
  constructor(view: DescribeView, before?: TokenMap) {
    this.epoch = view.epoch;
    this.isFromRouter = view.routerDc !== undefined;
    this.#clusterId = view.clusterId;
    this.#described = view.nodes;
    this.namespaces = view.namespaces;
    const serial = view.namespaces.filter(({ mode }) => mode === 'serial');
    this.serialHomes = new Map(serial.map(({ name, home }) => [name, home]));
    this.#modes = new Map(view.namespaces.map(({ name, mode = 'lww' }) => [name, mode]));
    this.#levels = new Map(view.namespaces.map(({ name, defaultLevel }) => [name, defaultLevel]));
    const serving = view.nodes.filter((node) => node.membership !== 'removed');
    this.nodes = mapped(serving, routed);
    this.#byId = new Map(this.nodes.map((node) => [node.nodeId, node]));
    this.#dcByAddress = new Map(this.nodes.map((node) => [formatAddress(node.endpoint), node.dc]));
    const [dc, ...others] = new Set(this.#dcByAddress.values());
    this.onlyDc = others.length === 0 ? dc : undefined;
    if (before?.epoch === view.epoch && before.#clusterId === view.clusterId) {
      this.#copies = before.#copies;
      this.#defaultCopies = before.#defaultCopies;
      this.#ring = before.#ring;
      this.#placements = before.#placements;
      return;
    }
    const owners = serving.filter((node) => node.tokens.length > 0);
    this.#placements = new Map();
    this.#copies = new Map(view.namespaces.map(({ name, copies }) => [name, copies]));
    this.#defaultCopies = Object.fromEntries(
      owners.map((node) => [node.dc, view.replicationFactor]),
    );
    if (owners.length > 0) this.#ring = Ring.lazy(owners, [before && before.#ring]);
  }

  /** Builds the ring and its placements, which the first lookup would otherwise do at once. */
  *place(): Steps<void> {
    if (this.#ring === undefined) return;
    const ring = yield* this.#ring.built.steps();
    for (const copies of this.#copies.values()) yield* Placement.lazy(ring, copies).steps();
  }

  /** Whether a map of this view would be the same. */
  isOf({ clusterId, epoch, routerDc, nodes }: DescribeView): boolean {
    if (clusterId !== this.#clusterId || epoch !== this.epoch) return false;
    return this.isFromRouter === (routerDc !== undefined) && hasSameGossip(nodes, this.#described);
  }

  /** True when the view shows the same cluster at an earlier epoch. */
  isNewerThan(view: DescribeView): boolean {
    return view.clusterId === this.#clusterId && view.epoch < this.epoch;
  }

  /**
   * Returns the data centre of the node at an endpoint, or undefined if no node has that address.
   */
  dcOf(endpoint: Endpoint): string | undefined {
    return this.#dcByAddress.get(formatAddress(endpoint));
  }

  /** Returns the mode of a namespace, or undefined if this map does not know the namespace. */
  modeOf(namespace: string): string | undefined {
    return this.#modes.get(namespace);
  }

  /** Returns the default level of a namespace, or undefined if this map does not know it. */
  defaultLevelOf(namespace: string): string | undefined {
    return this.#levels.get(namespace);
  }

  /** Returns a key's replicas in preference order; empty if no node owns tokens yet. */
  replicasOf(key: Uint8Array, namespace: string): readonly RoutedNode[] {
    const placement = this.#placementOf(namespace);
    if (placement === undefined) return [];
    const ids = placement.replicaSetOf(tokenOf(key));
    return this.#nodesOf.getOrInsertComputed(ids, () =>
      ids.flatMap((id) => this.#byId.get(id) ?? []),
    );
  }

  /**
   * Returns the nodes of a data centre that share a hot key's reads: the next ones on the ring that
   * are no replicas. With too few of those, the replicas take a share too. Empty if there are none.
   */
  spreadersOf(
    { key, namespace }: { readonly key: Uint8Array; readonly namespace: string },
    dc: string,
  ): readonly RoutedNode[] {
    const ring = this.#ring?.built.get();
    if (ring === undefined) return [];
    const replicas = this.replicasOf(key, namespace).filter((node) => node.dc === dc);
    const others = ring.members.filter((member) => member.dc === dc).length - replicas.length;
    const wanted = Math.min(SPREADERS, others);
    const found = new Set<RoutedNode>();
    const first = ring.rangeIndexOf(tokenOf(key));
    for (let i = 0; i < ring.size && found.size < wanted; i++) {
      const { nodeId } = ring.members[ring.ownerOfRange((first + i) % ring.size)]!;
      const node = this.#byId.get(nodeId);
      if (node?.dc === dc && !replicas.includes(node)) found.add(node);
    }
    return found.size === 0 ? [] : [...found, ...replicas].slice(0, SPREADERS);
  }

  #placementOf(namespace: string): Placement | undefined {
    if (this.#ring === undefined) return undefined;
    const copies = this.#copies.get(namespace);
    // Unknown namespaces share one placement, which keeps the cache bounded.
    const name = copies === undefined ? '' : namespace;
    const { built } = this.#ring;
    return this.#placements.getOrInsertComputed(name, () =>
      Placement.of(built.get(), copies ?? this.#defaultCopies),
    );
  }
}

function routed(node: DescribedNode): RoutedNode {
  return {
    nodeId: node.nodeId,
    name: node.name,
    dc: node.dc,
    rack: node.rack,
    endpoint: { host: node.addressHost, port: node.clientPort },
    alive: node.liveness !== 'down',
  };
}
