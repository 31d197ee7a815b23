import { GOSSIP_LIMITS } from '../../../core/gossip-limits.js';
import type { Prng } from '../../../stdx/prng.js';
import type { LossModel } from '../loss-model.js';
import type { Timeline } from '../timeline.js';
import {
  listCapacity,
  messageBytes,
  putReply,
  putDigests,
  putWanted,
  type Side,
} from './heartbeat-exchange.js';
import { HeartbeatList, ListPool } from './heartbeat-list.js';
import type { ModelDetector } from './model-detector.js';
import type { PairTable } from './pair-table.js';

export interface ModelWorld {
  readonly timeline: Timeline;
  readonly prng: Prng;
  readonly lossModel: LossModel;
  readonly pairs: PairTable;
  readonly detector: ModelDetector;
}

/**
 * Maximum draws when choosing a round's peers. Only a node that considers nearly all peers down
 * needs this many.
 */
const DRAWS = 50;

/**
 * Models `Gossiper`: three messages per exchange, at most one exchange per peer, and a bounded
 * total.
 */
export class ModelGossip {
  readonly #world: ModelWorld;
  readonly #lists: ListPool;
  readonly #deltaRequests: HeartbeatList;
  /** For each node, the peers with an exchange in progress. */
  readonly #exchangingWith: readonly Set<number>[];
  #sentBytes = 0;
  #largestMessageBytes = 0;

  constructor(world: ModelWorld) {
    const { nodes } = world.pairs;
    this.#world = world;
    this.#lists = new ListPool(listCapacity(nodes));
    this.#deltaRequests = new HeartbeatList(listCapacity(nodes));
    this.#exchangingWith = Array.from({ length: nodes }, () => new Set<number>());
  }

  sentBytes(): number {
    return this.#sentBytes;
  }

  largestMessageBytes(): number {
    return this.#largestMessageBytes;
  }

  /** Starts every node's rounds at a random offset. */
  start(): void {
    const { timeline, prng, pairs } = this.#world;
    for (let node = 0; node < pairs.nodes; node++) {
      timeline.after(prng.nextFloat() * GOSSIP_LIMITS.intervalMs, () => {
        this.#round(node);
      });
    }
  }

  #round(node: number): void {
    const { timeline, prng, pairs } = this.#world;
    const jitter = 0.95 + prng.nextFloat() / 10;
    timeline.after(GOSSIP_LIMITS.intervalMs * jitter, () => {
      this.#round(node);
    });
    pairs.heartbeats[node * pairs.nodes + node]! += 1;
    for (const peer of this.#choosePeers(node)) {
      if (this.#exchangingWith[node]!.size >= GOSSIP_LIMITS.exchanges) return;
      this.#sendDigests(node, peer);
    }
  }

  /**
   * Picks distinct peers that are not considered down. Omits the extra down peer and seed that
   * `selectPeers` adds.
   */
  #choosePeers(node: number): ReadonlySet<number> {
    const { prng, pairs, detector } = this.#world;
    const suspicions = detector.suspicionsOf(node);
    const chosen = new Set<number>();
    for (let draw = 0; draw < DRAWS && chosen.size < GOSSIP_LIMITS.fanout; draw++) {
      const peer = prng.int(pairs.nodes);
      const isFree = peer !== node && !this.#exchangingWith[node]!.has(peer);
      if (isFree && suspicions.get(peer)?.kind !== 'down') chosen.add(peer);
    }
    return chosen;
  }

  #sendDigests(node: number, peer: number): void {
    const { timeline, lossModel, pairs } = this.#world;
    this.#exchangingWith[node]!.add(peer);
    const received = this.#lists.take();
    putDigests(pairs, this.#side(node), received);
    this.#count(received.count, 0);
    const latencyMs = lossModel.latencyMs();
    if (lossModel.isLost()) {
      this.#lists.give(received);
      this.#endAfter(GOSSIP_LIMITS.exchangeMs, [node, peer]);
      return;
    }
    timeline.after(latencyMs, () => {
      this.#sendReply([node, peer], received, latencyMs);
    });
  }

  #sendReply([node, peer]: ExchangePair, received: HeartbeatList, spentMs: number): void {
    const { timeline, lossModel, pairs } = this.#world;
    const deltas = this.#lists.take();
    const wanted = this.#lists.take();
    putReply(pairs, this.#side(peer), {
      received,
      deltaRequests: this.#deltaRequests,
      deltas,
      wanted,
    });
    this.#lists.give(received);
    this.#count(wanted.count, deltas.count);
    if (lossModel.isLost()) {
      this.#lists.give(deltas);
      this.#lists.give(wanted);
      this.#endAfter(GOSSIP_LIMITS.exchangeMs - spentMs, [node, peer]);
      return;
    }
    timeline.after(lossModel.latencyMs(), () => {
      this.#receive(node, peer, deltas);
      this.#sendLast([node, peer], wanted);
    });
  }

  #sendLast([node, peer]: ExchangePair, wanted: HeartbeatList): void {
    const { timeline, lossModel, pairs } = this.#world;
    const deltas = this.#lists.take();
    putWanted(pairs, this.#side(node), { wanted, deltaRequests: this.#deltaRequests, deltas });
    this.#lists.give(wanted);
    if (deltas.count === 0) {
      this.#lists.give(deltas);
      this.#exchangingWith[node]!.delete(peer);
      return;
    }
    this.#count(0, deltas.count);
    if (lossModel.isLost()) {
      this.#lists.give(deltas);
      this.#endAfter(GOSSIP_LIMITS.exchangeMs, [node, peer]);
      return;
    }
    const latencyMs = lossModel.latencyMs();
    timeline.after(latencyMs, () => {
      this.#receive(peer, node, deltas);
    });
    // The acknowledgement can be lost too.
    const endsAfterMs = lossModel.isLost()
      ? GOSSIP_LIMITS.exchangeMs
      : latencyMs + lossModel.latencyMs();
    this.#endAfter(endsAfterMs, [node, peer]);
  }

  #receive(observer: number, from: number, deltas: HeartbeatList): void {
    const { timeline, pairs, detector } = this.#world;
    const row = observer * pairs.nodes;
    const nowMs = Math.round(timeline.nowMs());
    for (let i = 0; i < deltas.count; i++) {
      const other = deltas.nodes[i]!;
      if (deltas.heartbeats[i]! <= pairs.heartbeats[row + other]!) continue;
      pairs.heartbeats[row + other] = deltas.heartbeats[i]!;
      detector.heartbeat({ observer, other }, other === from, nowMs);
    }
    this.#lists.give(deltas);
  }

  #endAfter(delayMs: number, [node, peer]: ExchangePair): void {
    this.#world.timeline.after(delayMs, () => {
      this.#exchangingWith[node]!.delete(peer);
    });
  }

  #side(node: number): Side {
    return { node, rotation: this.#world.prng.nextU32() };
  }

  #count(digests: number, deltas: number): void {
    const bytes = messageBytes(digests, deltas);
    this.#sentBytes += bytes;
    this.#largestMessageBytes = Math.max(this.#largestMessageBytes, bytes);
  }
}

/** The initiator of an exchange and its peer. */
type ExchangePair = readonly [node: number, peer: number];
