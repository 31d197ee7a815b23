import type { Hello } from '../../core/messages.js';
import type { Clock } from '../../env/clock.js';
import type { PeerAddress } from '../../env/transport.js';

/** A node of another cluster, found where a member was expected, or one whose log has forked. */
export interface OtherNode {
  /** This node's own cluster id after a fork. */
  readonly clusterId: string;
  readonly name: string;
  /** The member address at which it responds. Undefined if it connected to this node. */
  readonly address: PeerAddress | undefined;
}

/** A node not seen for this long is gone, because links redial every second. */
const FORGET_MS = 15_000;
/** Maximum number of nodes tracked. */
const MAX_TRACKED = 64;

/** Tracks the nodes of other clusters and of forks that were seen in the last few seconds. */
export class OtherClusters {
  readonly #clock: Clock;
  readonly #met = new Map<string, { readonly node: OtherNode; readonly atMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records a node and returns whether it is new. */
  note({ clusterId, name, nodeId }: Hello, address?: PeerAddress): boolean {
    const key = address === undefined ? nodeId : `${address.host}:${address.port}`;
    this.#forget();
    const known = this.#met.get(key);
    if (known === undefined && this.#met.size >= MAX_TRACKED) return false;
    this.#met.set(key, { node: { clusterId, name, address }, atMs: this.#clock.monotonicMs() });
    return known?.node.clusterId !== clusterId;
  }

  /** Returns the recently seen nodes. */
  all(): readonly OtherNode[] {
    this.#forget();
    return [...this.#met.values()].map(({ node }) => node);
  }

  #forget(): void {
    const sinceMs = this.#clock.monotonicMs() - FORGET_MS;
    for (const [key, { atMs }] of this.#met) if (atMs <= sinceMs) this.#met.delete(key);
  }
}
