import { LIMITS } from '../../core/limits.js';
import type { EventsQuery, EventView } from '../../core/views/event-views.js';

/** The new events from one poll of a node. */
export interface FreshEvents {
  readonly events: readonly EventView[];
  /** Number of events that the node evicted between two polls. */
  readonly missed: number;
}

/** Finds each node's unseen events, even after a restart resets its sequence numbers. */
export class EventFeed {
  /** The latest event of each node that has responded; undefined if it had none. */
  readonly #last = new Map<string, EventView | undefined>();
  readonly #sinceMs: number;

  /**
   * @param sinceMs start of the first poll, in Unix ms; older events in a node's first response are
   * skipped
   */
  constructor(sinceMs: number) {
    this.#sinceMs = sinceMs;
  }

  /** Returns the time from which a node's next response must have its events. */
  lastMs(node: string): number {
    return this.#last.has(node) ? (this.#last.get(node)?.atMs ?? 0) : this.#sinceMs;
  }

  /** @param events the node's latest events, oldest first */
  take(node: string, events: readonly EventView[]): FreshEvents {
    const isKnown = this.#last.has(node);
    const last = this.#last.get(node);
    this.#last.set(node, events.at(-1) ?? last);
    if (!isKnown) return { events: events.filter(({ atMs }) => atMs >= this.#sinceMs), missed: 0 };
    if (last === undefined || isAnotherRun(last, events)) return { events, missed: 0 };
    const fresh = events.filter(({ sequence }) => sequence > last.sequence);
    const [first] = fresh;
    return { events: fresh, missed: first === undefined ? 0 : first.sequence - last.sequence - 1 };
  }
}

/** Every node reports each entry of the metadata log. This keeps the first report of each. */
export class FirstReports {
  /** The messages of the latest entries. Each starts with its epoch. */
  readonly #seen = new Set<string>();

  /** @param events oldest first */
  take(events: readonly EventView[]): readonly EventView[] {
    const kept = events.filter(({ reason, severity, message }) => {
      if ((reason !== 'entry' && reason !== 'plan') || severity !== 'info') return true;
      const isFirst = !this.#seen.has(message);
      this.#seen.add(message);
      return isFirst;
    });
    for (const oldest of this.#seen) if (this.#seen.size > LIMITS.events) this.#seen.delete(oldest);
    return kept;
  }
}

function isAnotherRun(last: EventView, events: readonly EventView[]): boolean {
  const newest = events.at(-1);
  if (newest !== undefined && newest.sequence < last.sequence) return true;
  const same = events.find(({ sequence }) => sequence === last.sequence);
  return same !== undefined && same.atMs !== last.atMs;
}

const SEVERITIES = ['info', 'warn', 'bad'] as const satisfies readonly EventView['severity'][];

export interface EventFilter {
  /** Minimum severity. */
  readonly severity: EventView['severity'];
  readonly kind: EventView['kind'] | undefined;
  /** Earliest event time, in Unix ms. */
  readonly sinceMs: number;
}

/** The most events that one poll reads from all nodes together. */
const EVENTS_MAX = 1_000_000;

/** Selects what each of `nodes` must send for the latest `limit` events of all, or for all if 0. */
export function firstSelection(
  { severity, kind, sinceMs }: EventFilter,
  { limit, nodes }: { readonly limit: number; readonly nodes: number },
): EventsQuery['selection'] {
  return {
    limit: Math.min(limit || LIMITS.events, Math.ceil(EVENTS_MAX / nodes)),
    sinceMs,
    severities: SEVERITIES.slice(SEVERITIES.indexOf(severity)),
    kinds: kind === undefined ? [] : [kind],
  };
}

/** Filters the events of several nodes and sorts them by time. */
export function chosenEvents(
  events: readonly EventView[],
  { severity, kind, sinceMs }: EventFilter,
): readonly EventView[] {
  const min = SEVERITIES.indexOf(severity);
  return events
    .filter((event) => SEVERITIES.indexOf(event.severity) >= min)
    .filter((event) => (kind === undefined || event.kind === kind) && event.atMs >= sinceMs)
    .sort((a, b) => a.atMs - b.atMs || a.sequence - b.sequence);
}
