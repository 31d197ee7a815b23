import { expected, KvError } from '../../../core/errors.js';
import {
  compareAttempts,
  decodeLockTable,
  isSameIntent,
  type Intent,
} from '../../../core/serial/lock-table.js';
import type { PartitionId } from '../../../core/serial/state-format.js';
import { byteText } from '../../../stdx/byte-text.js';
import { keysUsedBy, stepOf, type Command } from '../paxos/commands.js';
import { isReservationOf } from './lock-table-draft.js';
import type { Resolver } from './resolver.js';

/** A command in a proposer's queue. */
interface Parkable {
  readonly submission: { readonly command: Command };
  readonly sinceMs: number;
}

/** Receives a command that waits no longer, with an error if its blocker cannot be ended. */
type OnFree<T> = (waiting: T, error: KvError | undefined) => void;

/** The commands of one partition that wait for an intent. They keep their places in the queue. */
export class Parking<T extends Parkable> {
  readonly #place: PartitionId;
  readonly #resolver: Resolver;
  readonly #onFree: OnFree<T>;
  readonly #blockers = new Map<T, Intent>();
  /** The intents that the resolver is asking about. */
  readonly #watched = new Set<Intent>();

  constructor(place: PartitionId, resolver: Resolver, onFree: OnFree<T>) {
    this.#place = place;
    this.#resolver = resolver;
    this.#onFree = onFree;
  }

  has(waiting: T): boolean {
    return this.#blockers.has(waiting);
  }

  delete(waiting: T): void {
    this.#blockers.delete(waiting);
  }

  add(waiting: T, intent: Intent): void {
    this.#blockers.set(waiting, intent);
    for (const watched of this.#watched) if (isSameIntent(intent, watched)) return;
    this.#watched.add(intent);
    void this.#resolver
      .outlast(this.#place, intent, () => this.#waitersOf(intent))
      .catch(expected)
      .then((end) => {
        const error = end instanceof KvError ? end : undefined;
        this.#watched.delete(intent);
        this.#free((blocker) => isSameIntent(blocker, intent), error);
      });
  }

  /** Frees the commands whose blockers are not in this lock table. If it is stale, they park again. */
  freeBy(lockTable: Uint8Array | undefined): void {
    const { intents } = decodeLockTable(lockTable);
    this.#free((blocker) => !intents.some((one) => isSameIntent(one, blocker)));
  }

  /**
   * Returns the blocker of an earlier command that shares a key with a new intent. Otherwise intents
   * that alternate on two keys would starve a command that needs both.
   * @param blocked the commands that the running batch has found blocked
   */
  ahead(waiting: T, blocked: ReadonlyMap<T, Intent> | undefined): Intent | undefined {
    const { command } = waiting.submission;
    const step = stepOf(command);
    if (step?.kind !== 'intend') return undefined;
    const keys = new Set(keysUsedBy(command).map((key) => byteText(key)));
    for (const [other, blocker] of [...this.#blockers, ...(blocked ?? [])]) {
      const earlier = other.submission.command;
      const rival = stepOf(earlier);
      const isAhead =
        rival?.kind === 'intend' || rival?.kind === 'decide'
          ? compareAttempts(rival, step) < 0
          : other.sinceMs <= waiting.sinceMs;
      // A call must not wait for those that wait for its own reservation.
      if (!isAhead || isReservationOf(blocker, step.part.turn)) continue;
      const isShared =
        earlier.kind === 'scan'
          ? step.part.writes.length > 0
          : keysUsedBy(earlier).some((key) => keys.has(byteText(key)));
      // Nor does it wait behind a command that cannot go on.
      if (isShared && !this.#resolver.isStuck(this.#place, blocker)) return blocker;
    }
    return undefined;
  }

  #waitersOf(intent: Intent): 'none' | 'younger' | 'older' {
    let found: 'none' | 'younger' = 'none';
    for (const [{ submission }, blocker] of this.#blockers) {
      if (!isSameIntent(blocker, intent)) continue;
      const step = stepOf(submission.command);
      const mayWound = step?.kind === 'decide' || (step?.kind === 'intend' && step.mayWound);
      if (mayWound && compareAttempts(step, intent) < 0) return 'older';
      found = 'younger';
    }
    return found;
  }

  #free(isGone: (blocker: Intent) => boolean, error?: KvError): void {
    for (const [waiting, blocker] of this.#blockers) {
      if (!isGone(blocker)) continue;
      this.#blockers.delete(waiting);
      this.#onFree(waiting, error);
    }
  }
}

/**
 * Orders the intents of a batch by age, so that a younger one does not take a key only to lose it.
 * A `decide` goes before them all, because it takes no key and may just have freed this one.
 */
export function oldestFirst<T extends Parkable>(batch: readonly T[]): readonly T[] {
  const steps = batch.flatMap((one, at) => {
    const step = stepOf(one.submission.command);
    return step?.kind === 'intend' || step?.kind === 'decide' ? [{ one, at, step }] : [];
  });
  const sorted = steps.toSorted(
    (a, b) =>
      Number(a.step.kind === 'intend') - Number(b.step.kind === 'intend') ||
      compareAttempts(a.step, b.step),
  );
  const ordered = [...batch];
  for (const [place, { at }] of steps.entries()) ordered[at] = sorted[place]!.one;
  return ordered;
}
