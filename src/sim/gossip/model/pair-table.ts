import type { Prng } from '../../../stdx/prng.js';

/** Every node's heartbeat, and the time, at the start of a run. */
const START_HEARTBEAT = 100;
export const START_MS = 60_000;

/**
 * Every node's view of every other node, as numeric columns. At 14 bytes per pair, the hundred
 * million pairs of 10,000 nodes fit in memory. A pair's index is `node * nodes + other`.
 */
export class PairTable {
  readonly nodes: number;
  /** Newest known heartbeat. The diagonal holds each node's own. */
  readonly heartbeats: Uint32Array;
  /** When the peer was last heard from, in whole ms. */
  readonly lastHeardMs: Uint32Array;
  /** The arrival window (`node/membership/phi-accrual.ts`). */
  readonly sumMs: Float32Array;
  readonly counts: Uint8Array;
  /** 1 if the observer does not consider the peer up. */
  readonly suspected: Uint8Array;

  constructor(nodes: number) {
    this.nodes = nodes;
    const pairs = nodes * nodes;
    this.heartbeats = new Uint32Array(pairs);
    this.lastHeardMs = new Uint32Array(pairs);
    this.sumMs = new Float32Array(pairs);
    this.counts = new Uint8Array(pairs);
    this.suspected = new Uint8Array(pairs);
  }

  /**
   * A steady-state table: all nodes are up and were heard from recently, and heartbeats lag by the
   * usual propagation delay.
   */
  static ofNodesThatMet(nodes: number, prng: Prng): PairTable {
    const table = new PairTable(nodes);
    const hops = Math.round((32 - Math.clz32(nodes)) / 3);
    for (let pair = 0; pair < table.heartbeats.length; pair++) {
      const chance = prng.nextU32();
      table.heartbeats[pair] = START_HEARTBEAT - hops - (chance & 1);
      table.lastHeardMs[pair] = START_MS - ((chance >>> 1) % 1000);
    }
    for (let node = 0; node < nodes; node++)
      table.heartbeats[node * nodes + node] = START_HEARTBEAT;
    return table;
  }
}
