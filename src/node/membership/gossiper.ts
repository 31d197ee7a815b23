import { KvError } from '../../core/errors.js';
import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { ControlReply, EndpointDelta } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { PeerLink } from '../../env/transport.js';
import type { ContextParts } from '../services.js';
import type { ClockOffsets } from './clock-offset.js';
import type { ContactLog } from './contact-log.js';
import { beat } from './endpoint-state.js';
import type { EndpointTable } from './endpoint-table.js';
import { gossipBytes } from './gossip-size.js';
import {
  replyToDigests,
  applyDeltas,
  deltasFor,
  heartbeatsIn,
  makeDigests,
  type AppliedDeltas,
  type Digests,
  type GossipTurn,
} from './gossip.js';
import type { MembershipMetrics } from './membership-metrics.js';
import { sample, selectPeers, type Candidates, type Draw } from './peer-selection.js';

/** The message budget under buggify: a few digests, or two or three deltas. */
const SMALL_MESSAGE_BYTES = 320;

export interface GossiperOptions extends ContextParts<'clock' | 'log' | 'buggify'> {
  readonly draw: Draw;
  readonly metrics: MembershipMetrics;
  readonly table: EndpointTable;
  readonly clocks: ClockOffsets;
  readonly contacts: ContactLog;
  readonly candidates: () => Candidates;
  /** Returns the time that a step of an exchange may take now. */
  readonly exchangeMs: () => number;
  readonly linkTo: (nodeId: NodeId) => PeerLink | undefined;
  /** Called after the deltas from a peer have been merged into the table. */
  readonly onDeltas: (applied: AppliedDeltas, from: NodeId) => void;
}

/**
 * Exchanges endpoint states with random peers in three steps: digests, deltas plus requests, and
 * any requested deltas. At most one exchange runs per peer and the total is bounded, so a slow peer
 * does not delay others and rounds do not pile up.
 */
export class Gossiper {
  readonly #options: GossiperOptions;
  readonly #exchangingWith = new Set<NodeId>();
  #round = 0;
  /** The round in which the latest reply arrived. */
  #repliedRound = -Infinity;
  #stopped = false;

  constructor(options: GossiperOptions) {
    this.#options = options;
  }

  round(): number {
    return this.#round;
  }

  /** Advances the local heartbeat and starts an exchange with each peer selected for this round. */
  runRound(): void {
    const { metrics, candidates, draw, buggify } = this.#options;
    this.#round += 1;
    metrics.rounds.inc();
    this.beat();
    if (buggify('gossip.skipped-round')) return;
    const { live, down, seeds } = candidates();
    const free = (id: NodeId): boolean => !this.#exchangingWith.has(id);
    const idle = { live: live.filter(free), down: down.filter(free), seeds: seeds.filter(free) };
    for (const peer of selectPeers(idle, GOSSIP_LIMITS.fanout, draw)) {
      if (this.#exchangingWith.size >= GOSSIP_LIMITS.exchanges) return;
      void this.#exchangeWith(peer);
    }
  }

  /** Handles the second step of an exchange that `from` started. */
  replyToDigests(received: Digests & { readonly from: NodeId }): ControlReply {
    const { table, metrics, clock, clocks, contacts } = this.#options;
    const heartbeats = heartbeatsIn(table, received.digests);
    this.accept(heartbeats, received.from);
    const { deltas, wanted } = replyToDigests(table, received, this.#drawTurn());
    metrics.sentBytes.inc(gossipBytes(wanted, deltas));
    const news = { received: heartbeats.length + wanted.length, sent: deltas.length };
    contacts.recordExchange({ peer: received.from, inbound: true, error: '', ...news });
    return {
      kind: 'gossip-deltas',
      deltas,
      wanted,
      wallMs: clock.wallMs(),
      ahead: clocks.lead?.ahead(),
    };
  }

  /** Merges deltas from an exchange or an unsolicited update. */
  accept(deltas: readonly EndpointDelta[], from: NodeId): void {
    const { table, metrics, onDeltas } = this.#options;
    const applied = applyDeltas(table, deltas, this.#round);
    metrics.malformedDeltas.inc(applied.malformed);
    onDeltas(applied, from);
  }

  /**
   * Immediately pushes the full local state to a sample of these peers. The rest receive it through
   * gossip.
   */
  async sendOwnState(peers: readonly NodeId[], remainingMs: number): Promise<void> {
    const chosen = sample(peers, GOSSIP_LIMITS.stoppingFanout, this.#options.draw);
    await Promise.all(chosen.map((peer) => this.sendOwnStateTo(peer, remainingMs)));
  }

  /** Returns whether the peer replied. */
  async sendOwnStateTo(peer: NodeId, remainingMs: number): Promise<boolean> {
    const { table, metrics, linkTo, log } = this.#options;
    const deltas = [table.self()];
    const link = linkTo(peer);
    if (link === undefined) return false;
    metrics.sentBytes.inc(gossipBytes([], deltas));
    try {
      await link.control({ kind: 'gossip-deltas', deltas }, remainingMs);
      return true;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      log.debug('could not push the local state to a peer', { peer, code: error.code });
      return false;
    }
  }

  /** Advances the local heartbeat. */
  beat(): void {
    const { table } = this.#options;
    table.setSelf(beat(table.self()), this.#round);
  }

  /** Ignores all later replies. */
  stop(): void {
    this.#stopped = true;
  }

  /** Runs one exchange with whichever node the link leads to, and returns its error, if any. */
  async exchangeOver(link: PeerLink, peer: string): Promise<KvError | undefined> {
    const { metrics, clock, log, contacts } = this.#options;
    const startMs = clock.monotonicMs();
    try {
      await this.#exchange(peer, link);
      metrics.exchangeSeconds.observe((clock.monotonicMs() - startMs) / 1000);
      return undefined;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      metrics.failedExchanges.inc();
      contacts.recordExchange({ peer, inbound: false, error: error.code, received: 0, sent: 0 });
      log.debug('gossip exchange failed', { peer, code: error.code, message: error.message });
      return error;
    }
  }

  async #exchangeWith(peer: NodeId): Promise<void> {
    const link = this.#options.linkTo(peer);
    if (link === undefined) return;
    this.#exchangingWith.add(peer);
    try {
      await this.exchangeOver(link, peer);
    } finally {
      this.#exchangingWith.delete(peer);
    }
  }

  async #exchange(peer: NodeId, link: PeerLink): Promise<void> {
    const { table, clock, clocks, metrics, contacts, exchangeMs } = this.#options;
    const sentMonoMs = clock.monotonicMs();
    const digests = this.#digests();
    metrics.sentBytes.inc(gossipBytes(digests.digests, []));
    const request = { kind: 'gossip-digests', wallMs: clock.wallMs(), ...digests } as const;
    const reply = await link.control(request, exchangeMs());
    if (this.#stopped) return;
    if (reply.kind !== 'gossip-deltas')
      throw new KvError('KV_INTERNAL', `unexpected reply to digests: ${reply.kind}`);
    this.#repliedRound = this.#round;
    // Another node may have taken over the address. Its gossip is valid, but must not be attributed
    // to `peer`.
    const from = link.remote()?.nodeId ?? peer;
    const receivedMonoMs = clock.monotonicMs();
    clocks.note(from, { peerWallMs: reply.wallMs, ahead: reply.ahead, sentMonoMs, receivedMonoMs });
    this.accept(reply.deltas, from);
    const deltas = deltasFor(table, reply.wanted, this.#drawTurn());
    const tookMs = receivedMonoMs - sentMonoMs;
    const news = { received: reply.deltas.length, sent: deltas.length };
    contacts.recordExchange({ peer: from, inbound: false, error: '', tookMs, ...news });
    if (deltas.length === 0) return;
    metrics.sentBytes.inc(gossipBytes([], deltas));
    await link.control({ kind: 'gossip-deltas', deltas }, exchangeMs());
  }

  /** A node that gets no replies omits the tags. Its peers would otherwise keep a deaf node up. */
  #digests(): Digests {
    const { digests, complete } = makeDigests(this.#options.table, this.#drawTurn());
    if (this.#round - this.#repliedRound <= 1) return { digests, complete };
    return { digests: digests.map((one) => ({ ...one, factsTag: undefined })), complete };
  }

  #drawTurn(): GossipTurn {
    const { draw, buggify } = this.#options;
    const small = buggify('gossip.small-message');
    return {
      rotation: draw(0x1_0000_0000),
      round: this.#round,
      budgetBytes: small ? SMALL_MESSAGE_BYTES : GOSSIP_LIMITS.messageBytes,
    };
  }
}
