import type { RuleName, Violation } from '../workload/history.js';

/** Violations kept per rule. Later ones usually repeat the first. */
const PER_RULE = 5;

/** A known limit of kv, for which a rule lets pass what would otherwise violate it. */
export type Excuse =
  | 'network-fault'
  | 'wrong-clocks'
  | 'corrupt-record'
  | 'long-cut'
  | 'long-outage'
  | 'lost-decider'
  | 'far-contention'
  | 'slow-contention'
  | 'lost-snapshot'
  | 'plan-overlap'
  | 'purged-record'
  | 'late-expiry'
  | 'early-expiry'
  | 'needed-machine'
  | 'needed-copy';

/** How often each excuse applied. */
export type Excused = Readonly<Partial<Record<Excuse, number>>>;

/** Collects rule violations, and counts the excuses, so that one that hides too much is noticed. */
export class Findings {
  readonly #found: Violation[] = [];
  readonly #nowMs: () => number;
  readonly #counts = new Map<RuleName, number>();
  readonly #excused = new Map<Excuse, number>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  add(
    rule: RuleName,
    message: string,
    about: Partial<Pick<Violation, 'key' | 'operations'>> = {},
  ): void {
    const { key, operations = [] } = about;
    this.take({ rule, message, key, operations, atMs: this.#nowMs() });
  }

  take(violation: Violation): void {
    const count = this.#counts.get(violation.rule) ?? 0;
    this.#counts.set(violation.rule, count + 1);
    if (count < PER_RULE) this.#found.push(violation);
  }

  excuse(excuse: Excuse): void {
    this.#excused.set(excuse, (this.#excused.get(excuse) ?? 0) + 1);
  }

  excused(): Excused {
    return Object.fromEntries(this.#excused);
  }

  /** All violations by virtual time of detection. Investigate the first one first. */
  all(): readonly Violation[] {
    return this.#found.toSorted((a, b) => a.atMs - b.atMs);
  }
}
