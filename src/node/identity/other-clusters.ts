import type { Hello } from '../../core/messages.js';
import type { Clock } from '../../env/clock.js';
import type { PeerAddress } from '../../env/transport.js';

/** A node of another cluster that was met where only this cluster should be. */
export interface OtherNode {
  readonly clusterId: string;
  readonly name: string;
  /** Where it answers in the place of a member; undefined when it connects to this node. */
  readonly address: PeerAddress | undefined;
}

/** Links dial again every second: a node that was not met for so long is gone. */
const FORGET_MS = 15_000;
/** So many are remembered at once. */
const MOST = 64;

/** Remembers for some seconds which nodes of other clusters were met. */
export class OtherClusters {
  readonly #clock: Clock;
  readonly #met = new Map<string, { readonly node: OtherNode; readonly atMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Notes a node; true when it is news. */
  note({ clusterId, name, nodeId }: Hello, address?: PeerAddress): boolean {
    const key = address === undefined ? nodeId : `${address.host}:${address.port}`;
    this.#forget();
    const known = this.#met.get(key);
    if (known === undefined && this.#met.size >= MOST) return false;
    this.#met.set(key, { node: { clusterId, name, address }, atMs: this.#clock.monotonicMs() });
    return known?.node.clusterId !== clusterId;
  }

  /** Those that were met lately. */
  all(): readonly OtherNode[] {
    this.#forget();
    return [...this.#met.values()].map(({ node }) => node);
  }

  #forget(): void {
    const sinceMs = this.#clock.monotonicMs() - FORGET_MS;
    for (const [key, { atMs }] of this.#met) if (atMs <= sinceMs) this.#met.delete(key);
  }
}
