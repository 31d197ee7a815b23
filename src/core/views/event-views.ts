import type { GossipView } from './gossip-views.js';
import type { RingView } from './ring-views.js';
import type { StatusView } from './status-views.js';

/** An entry in a node's event log. */
export interface EventView {
  /** Increases by one per event on a node. Gaps mean that events were dropped. */
  readonly sequence: number;
  readonly atMs: number;
  /** The node that recorded the event. */
  readonly node: string;
  readonly kind:
    'gossip' | 'metadata' | 'store' | 'node' | 'clock' | 'transport' | 'hint' | 'repair';
  readonly severity: 'info' | 'warn' | 'bad';
  readonly message: string;
}

/**
 * One tick of the live view. It carries the full state, so a dropped tick is harmless. Events are
 * never dropped silently.
 */
export interface WatchTick {
  readonly status: StatusView;
  readonly ring: RingView;
  readonly gossip: GossipView;
  /** Events since the previous tick. */
  readonly events: readonly EventView[];
}
