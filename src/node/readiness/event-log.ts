import { LIMITS } from '../../core/limits.js';
import type { EventSink, EventsQuery, EventView, NewEvent } from '../../core/views/event-views.js';
import type { Clock } from '../../env/clock.js';
import type { Logger } from '../../env/log.js';
import { RingBuffer } from '../../stdx/ring-buffer.js';

/**
 * Holds this node's recent events and writes each one to the log. Events are numbered so that a
 * reader can detect gaps.
 */
export class EventLog implements EventSink {
  readonly #events = new RingBuffer<EventView>(LIMITS.events);
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #node: () => string;
  #sequence = 0;

  constructor(clock: Clock, log: Logger, node: () => string) {
    this.#clock = clock;
    this.#log = log;
    this.#node = node;
  }

  emit(event: NewEvent): void {
    this.#sequence += 1;
    this.#events.push({
      sequence: this.#sequence,
      atMs: this.#clock.wallMs(),
      node: this.#node(),
      ...event,
    });
    const level = event.severity === 'info' ? 'info' : event.severity === 'warn' ? 'warn' : 'error';
    this.#log[level](event.message, { event: event.kind, sequence: this.#sequence });
  }

  /** Returns the sequence number of the newest event, or zero if there is none. */
  sequence(): number {
    return this.#sequence;
  }

  /** Returns the latest events that a query selects, oldest first. */
  select({ limit, selection }: EventsQuery): readonly EventView[] {
    if (selection === undefined) return this.after(0, limit);
    const { sinceMs, severities, kinds } = selection;
    const all = this.#events.toArray();
    const matching = all.filter(
      ({ atMs, severity, kind }) =>
        atMs >= sinceMs &&
        (severities.length === 0 || severities.includes(severity)) &&
        (kinds.length === 0 || kinds.includes(kind)),
    );
    const latest = matching.slice(Math.max(0, matching.length - selection.limit));
    return latest.at(-1) === all.at(-1) ? latest : [...latest, ...all.slice(-1)];
  }

  /** Returns the newest `limit` events after `sequence`, oldest first. */
  after(sequence: number, limit: number = LIMITS.events): readonly EventView[] {
    const later = this.#events.toArray().filter((event) => event.sequence > sequence);
    return later.slice(Math.max(0, later.length - limit));
  }
}
