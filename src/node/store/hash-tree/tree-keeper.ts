import { KvError } from '../../../core/errors.js';
import { STORE_LIMITS } from '../../../core/store-limits.js';
import type { Clock } from '../../../env/clock.js';
import type { Logger } from '../../../env/log.js';
import { pause } from '../../../env/pause.js';
import { Deferred } from '../../../stdx/deferred.js';
import type { ApplyOutcome } from '../mutation.js';
import type { TreeStore, PageScanner } from './page-scanner.js';
import type { PageId } from './tree-keys.js';
import type { TreePages } from './tree-pages.js';

export interface TreeKeeperParts {
  readonly pages: TreePages;
  readonly scanner: PageScanner;
  readonly store: TreeStore;
  readonly clock: Clock;
  readonly log: Logger;
  readonly signal: AbortSignal;
}

/**
 * Computes the pages that are not known from their records, one after the other, and rests for as long as it works. One that cannot be
 * computed is tried again when all others have had their turn: its records may lie in a part of the disk that is damaged for good.
 */
export class TreeKeeper {
  readonly #parts: TreeKeeperParts;
  /** Could not be computed since all others had their turn. */
  readonly #putOff = new Set<PageId>();
  #woken = new Deferred<void>();

  constructor(parts: TreeKeeperParts) {
    this.#parts = parts;
  }

  /** Works until the signal; never rejects for what a store may fail with. */
  async run(): Promise<void> {
    const { clock, pages, signal } = this.#parts;
    const wake = (): void => {
      this.#woken.resolve();
    };
    pages.onUnknown(wake);
    signal.addEventListener('abort', wake, { once: true });
    while (!signal.aborted) await pause(clock, await this.#work(), signal);
  }

  /** Gives how long to rest. */
  async #work(): Promise<number> {
    const { clock, log, signal } = this.#parts;
    const startMs = clock.monotonicMs();
    try {
      if (await this.#step()) return Math.max(1, clock.monotonicMs() - startMs);
      await this.#sleep();
      return 0;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (!signal.aborted) log.warn('a part of the hash grid cannot be computed yet', { error });
      return STORE_LIMITS.treeAgainMs;
    }
  }

  async #sleep(): Promise<void> {
    const { pages, signal } = this.#parts;
    if (signal.aborted || pages.firstUnknown() !== undefined) return;
    await this.#woken.promise;
    this.#woken = new Deferred<void>();
  }

  /** False when there is nothing to do. */
  async #step(): Promise<boolean> {
    const { pages, signal } = this.#parts;
    const lost = this.#nextLost();
    if (lost === undefined && pages.next === Infinity) return false;
    try {
      if (lost === undefined) await this.#build();
      else await this.#compute(lost);
    } catch (error) {
      if (!signal.aborted) this.#putOff.add(lost ?? pages.passNext());
      throw error;
    }
    return true;
  }

  /** A page to be computed again; undefined while one that was never built comes first. */
  #nextLost(): PageId | undefined {
    const { pages } = this.#parts;
    const lost = pages.firstUnknown(this.#putOff);
    if (lost !== undefined || pages.next !== Infinity) return lost;
    this.#putOff.clear();
    return pages.firstUnknown();
  }

  /** Computes the next page that was never built and has records. */
  async #build(): Promise<void> {
    const { log, pages, scanner } = this.#parts;
    await scanner.findFrom(pages.next, (first) => {
      pages.advance(first);
    });
    if (pages.next !== Infinity) await this.#compute(pages.next);
    else {
      await this.#write();
      log.info('the hash grid is complete');
    }
  }

  /** Computes a page; the batch that carries it makes it known. */
  async #compute(id: PageId): Promise<void> {
    const { pages, scanner } = this.#parts;
    await scanner.scan({ id }, async (scan) => {
      pages.offer(scan);
      try {
        await this.#write();
      } finally {
        pages.withdraw();
      }
    });
    if (!pages.isKnown(id)) throw new KvError('KV_NOT_READY', 'Records of it change and rot.');
  }

  /** Has a batch written, whatever is in it. */
  async #write(): Promise<void> {
    const outcome = await new Promise<ApplyOutcome>((resolve) => {
      this.#parts.store.writeSystem({ operations: [], priority: 'background' }, resolve);
    });
    if (outcome.kind === 'failed') throw outcome.error;
    if (outcome.kind === 'overloaded')
      throw new KvError('KV_OVERLOADED', 'The queue of the store is full.');
  }
}
