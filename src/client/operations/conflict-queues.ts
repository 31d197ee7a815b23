import type { Clock, Timer } from '../../env/clock.js';
import { Deferred } from '../../stdx/deferred.js';
import { LinkedList, type Linked } from '../../stdx/linked-list.js';

/** A turn ends after this time, so that a slow or nested transaction does not block the others. */
const TURN_MAX_MS = 500;

/** One transaction's access to the queue of its hash tag. Keys are given by any unique name. */
export interface QueueTicket {
  /** Whether a queued transaction has read this key. */
  readonly isContended: (key: string) => boolean;
  /**
   * Joins the queue unless already in it, and marks `keys` as contended. Resolves true once it is
   * this transaction's turn, and false at the deadline or after `leave`.
   */
  readonly wait: (keys: Iterable<string>, deadlineMs: number) => Promise<boolean>;
  readonly leave: () => void;
}

interface Entry extends Linked<Entry> {
  readonly ticket: QueueTicket;
  readonly queue: Queue;
  readonly keys: Set<string>;
  readonly turn: Deferred<boolean>;
  /** Ends the wait, and later the turn. */
  timer: Timer;
}

interface Queue {
  /** The first entry has the turn. */
  readonly entries: LinkedList<Entry>;
  /** The number of entries that have read each key. */
  readonly readers: Map<string, number>;
}

/**
 * Runs one client's conflicting transactions on a hash tag one at a time, in order of arrival.
 * Otherwise each commit would fail all the others, and n transactions would need n² / 2 attempts.
 *
 * The queue only saves attempts. The conditions of each commit still provide the isolation.
 */
export class ConflictQueues {
  readonly #clock: Clock;
  readonly #queues = new Map<string, Queue>();
  readonly #entries = new Map<QueueTicket, Entry>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `name` identifies a namespace and hash tag. */
  ticket(name: string): QueueTicket {
    const ticket: QueueTicket = {
      isContended: (key) => this.#queues.get(name)?.readers.has(key) === true,
      wait: (keys, deadlineMs) => {
        const entry = this.#entries.get(ticket) ?? this.#join(name, ticket, deadlineMs);
        const { readers } = entry.queue;
        for (const key of keys) {
          if (!entry.keys.has(key)) readers.set(key, (readers.get(key) ?? 0) + 1);
          entry.keys.add(key);
        }
        return entry.turn.promise;
      },
      leave: () => {
        this.#leave(name, ticket);
      },
    };
    return ticket;
  }

  #join(name: string, ticket: QueueTicket, deadlineMs: number): Entry {
    const queue: Queue = this.#queues.get(name) ?? {
      entries: new LinkedList(),
      readers: new Map(),
    };
    this.#queues.set(name, queue);
    const waitMs = Math.max(0, deadlineMs - this.#clock.monotonicMs());
    const entry: Entry = {
      ticket,
      queue,
      keys: new Set(),
      turn: new Deferred(),
      timer: this.#clock.after(waitMs, ticket.leave),
      previous: undefined,
      next: undefined,
    };
    this.#entries.set(ticket, entry);
    queue.entries.add(entry);
    if (queue.entries.first === entry) this.#grant(entry);
    return entry;
  }

  #leave(name: string, ticket: QueueTicket): void {
    const entry = this.#entries.get(ticket);
    if (entry === undefined) return;
    const { entries, readers } = entry.queue;
    const hadTurn = entries.first === entry;
    this.#entries.delete(ticket);
    entries.delete(entry);
    entry.timer.cancel();
    entry.turn.resolve(false);
    for (const key of entry.keys) {
      const others = (readers.get(key) ?? 1) - 1;
      if (others === 0) readers.delete(key);
      else readers.set(key, others);
    }
    if (entries.first === undefined) this.#queues.delete(name);
    else if (hadTurn) this.#grant(entries.first);
  }

  #grant(entry: Entry): void {
    entry.timer.cancel();
    entry.timer = this.#clock.after(TURN_MAX_MS, entry.ticket.leave);
    entry.turn.resolve(true);
  }
}
