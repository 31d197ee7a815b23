import type { AuditFact } from '../../core/security/audit-views.js';
import type { Clock, Timer } from '../../env/clock.js';

const WINDOW_MS = 60_000;
/** Distinct records per window. Any more are counted by outcome alone. */
export const DISTINCT_MAX = 100;

/**
 * Merges repeated records, so that failures cannot push the history out of the log. The first of
 * a kind is recorded at once, and its repeats as one record at the end of the minute.
 */
export class Repeats {
  readonly #clock: Clock;
  readonly #record: (fact: AuditFact) => void;
  readonly #seen = new Map<string, { readonly fact: AuditFact; repeats: number }>();
  #timer: Timer | undefined;

  constructor(clock: Clock, record: (fact: AuditFact) => void) {
    this.#clock = clock;
    this.#record = record;
  }

  /** @param host the address without its port, which changes at every reconnection */
  add(fact: AuditFact, host: string | undefined): void {
    this.#timer ??= this.#clock.after(WINDOW_MS, () => this.endWindow());
    const { user, router, action, target, outcome, code } = fact;
    const kind = JSON.stringify([user, host, router, action, target, outcome, code]);
    const seen = this.#seen.get(kind) ?? this.#seen.get(outcome);
    if (seen !== undefined) {
      seen.repeats += 1;
    } else if (this.#seen.size >= DISTINCT_MAX) {
      this.#seen.set(outcome, { fact: { action: 'audit.merged', outcome }, repeats: 1 });
    } else {
      this.#seen.set(kind, { fact: { ...fact, address: host }, repeats: 0 });
      this.#record(fact);
    }
  }

  /** Records the repeats so far. */
  endWindow(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const { fact, repeats } of this.#seen.values())
      if (repeats > 0) this.#record({ ...fact, count: repeats });
    this.#seen.clear();
  }
}
