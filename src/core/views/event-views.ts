import type { GossipActivity, GossipView } from './gossip-views.js';
import type { RingView } from './ring-views.js';
import type { StatusView } from './status-views.js';
import { VIEW_LIMITS } from './view-limits.js';

export const EVENT_KINDS = [
  'gossip',
  'metadata',
  'store',
  'node',
  'clock',
  'transport',
  'hint',
  'repair',
] as const;

/** A peer's new state in a gossip event, or whether a metadata event is about a plan. */
type EventReason = 'up' | 'suspect' | 'down' | 'restarted' | 'plan' | 'entry';

/** An entry in a node's event log. */
export interface EventView {
  /** Increases by one per event on a node. Gaps mean that events were dropped. */
  readonly sequence: number;
  readonly atMs: number;
  /** The node that recorded the event. */
  readonly node: string;
  readonly kind: (typeof EVENT_KINDS)[number];
  readonly severity: 'info' | 'warn' | 'bad';
  readonly message: string;
  /** An `EventReason`. Later releases may add reasons. */
  readonly reason?: string | undefined;
  /** The peer that a gossip event is about. */
  readonly subject?: string | undefined;
}

/** An event as its source reports it. */
export interface NewEvent extends Pick<EventView, 'kind' | 'severity' | 'message' | 'subject'> {
  readonly reason?: EventReason;
}

/** A change of a peer's state. The message follows the peer's name. */
export type PeerEvent = Required<Pick<NewEvent, 'severity' | 'message' | 'reason'>>;

/** Which of a node's latest events to return. */
export interface EventsQuery {
  readonly limit: number;
  /**
   * Replaces `limit`. The newest event of all is always included, so that a reader can continue
   * from it.
   */
  readonly selection?: EventSelection | undefined;
}

/** The latest `limit` events that match. An empty list matches all. */
interface EventSelection {
  readonly limit: number;
  readonly sinceMs: number;
  readonly severities: readonly string[];
  readonly kinds: readonly string[];
}

/** The interval of a watch, and whether it wants complete reports and observers. */
export interface WatchQuery {
  readonly intervalMs: number;
  readonly complete?: boolean | undefined;
}

/**
 * One tick of the live view. It carries the full state, so a dropped tick is harmless. Events are
 * never dropped silently.
 */
export interface WatchTick {
  readonly status: StatusView;
  readonly ring: RingView;
  readonly gossip: GossipView;
  readonly activity?: GossipActivity | undefined;
  /** Events since the previous tick. */
  readonly events: readonly EventView[];
}

/** Returns the interval between ticks. A large cluster's are costly, so they come less often. */
export function tickIntervalMs(wantedMs: number, members: number): number {
  return Math.max(
    wantedMs,
    Math.min(VIEW_LIMITS.tickSlowestMs, members * VIEW_LIMITS.tickMsPerMember),
  );
}

/** The bounded event log (node/admin). */
export interface EventSink {
  emit(event: NewEvent): void;
}
