import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ExchangeView, GossipActivity, ProbeView } from '../../core/views/gossip-views.js';
import type { Clock } from '../../env/clock.js';
import { RingBuffer } from '../../stdx/ring-buffer.js';

/** A contact as it is recorded, with node ids in place of names. */
type Contact<View> = Omit<View, 'ageMs'>;

/** Keeps a node's latest gossip exchanges and probe rounds, for the dashboard. */
export class ContactLog {
  readonly #clock: Clock;
  readonly #exchanges = new RingBuffer<[number, Contact<ExchangeView>]>(GOSSIP_LIMITS.keptContacts);
  readonly #probes = new RingBuffer<[number, Contact<ProbeView>]>(GOSSIP_LIMITS.keptContacts);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  recordExchange(exchange: Contact<ExchangeView>): void {
    this.#exchanges.push([this.#clock.monotonicMs(), exchange]);
  }

  recordProbe(probe: Contact<ProbeView>): void {
    this.#probes.push([this.#clock.monotonicMs(), probe]);
  }

  view(nameOf: (nodeId: NodeId) => string): Pick<GossipActivity, 'exchanges' | 'probes'> {
    const nowMs = this.#clock.monotonicMs();
    const listed = <T extends { peer: NodeId }>(kept: RingBuffer<[number, T]>) =>
      kept
        .toArray()
        .map(([atMs, one]) => ({ ...one, peer: nameOf(one.peer), ageMs: Math.round(nowMs - atMs) }))
        .reverse();
    return {
      exchanges: listed(this.#exchanges),
      probes: listed(this.#probes).map((one) => ({ ...one, helpers: one.helpers.map(nameOf) })),
    };
  }
}
