import type { Findings } from './findings.js';

/** `refused` is a correct answer that is no success, such as a failed condition. */
export type CallEnd = 'succeeded' | 'refused' | 'failed';

/** With fewer calls than this, faults or chance may explain that none succeeds. */
const ENOUGH = { failed: 10, refused: 30 };

/** Checks that every kind of call succeeds at least once. No excuse applies. */
export class SuccessWatch {
  readonly #kinds = new Map<string, Record<CallEnd, number>>();

  count(kind: string, end: CallEnd): void {
    const counts = this.#kinds.getOrInsert(kind, { succeeded: 0, refused: 0, failed: 0 });
    counts[end] += 1;
  }

  check(findings: Findings): void {
    for (const [kind, { succeeded, refused, failed }] of this.#kinds)
      if (succeeded === 0 && (failed >= ENOUGH.failed || refused >= ENOUGH.refused))
        findings.add(
          'never-succeeds',
          `no ${kind} succeeded: ${failed} failed, and ${refused} were refused`,
        );
  }
}
