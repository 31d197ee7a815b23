import type { RuleName, Violation } from '../workload/history.js';

/** Violations kept per rule. Later ones usually repeat the first. */
const PER_RULE = 5;

/** Collects rule violations. */
export class Findings {
  readonly #found: Violation[] = [];
  readonly #nowMs: () => number;
  readonly #counts = new Map<RuleName, number>();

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

  /** All violations by virtual time of detection. Investigate the first one first. */
  all(): readonly Violation[] {
    return this.#found.toSorted((a, b) => a.atMs - b.atMs);
  }
}
