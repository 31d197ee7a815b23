import { KvError } from '../../core/errors.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { Clock } from '../../env/clock.js';
import type { Logger } from '../../env/log.js';
import { pause } from '../../env/pause.js';
import { requestBatch, type PageScanner, type TreeStore } from './page-scanner.js';
import type { PageId } from './tree-keys.js';
import type { TreePages } from './tree-pages.js';

export interface TreeBuilderParts {
  readonly pages: TreePages;
  readonly scanner: PageScanner;
  readonly store: TreeStore;
  readonly clock: Clock;
  readonly log: Logger;
  readonly signal: AbortSignal;
}

/**
 * Computes unknown pages from their records, one at a time, in the scheduler's turns. A
 * failed page is retried only after all the others, because its records may be on a permanently
 * damaged part of the disk.
 */
export class TreeBuilder {
  readonly #parts: TreeBuilderParts;
  /** Pages that failed in the current round. */
  readonly #putOff = new Set<PageId>();
  #woken = Promise.withResolvers<void>();

  constructor(parts: TreeBuilderParts) {
    this.#parts = parts;
  }

  /** Runs until the signal is aborted. Never rejects with a KvError. */
  async run(): Promise<void> {
    const { clock, pages, signal } = this.#parts;
    const wake = (): void => {
      this.#woken.resolve();
    };
    pages.onUnknown(wake);
    signal.addEventListener('abort', wake, { once: true });
    while (!signal.aborted) await pause(clock, await this.#work(), signal);
  }

  /** Runs one step and returns the delay until the next, in ms. */
  async #work(): Promise<number> {
    const { log, signal } = this.#parts;
    try {
      if (await this.#step()) return 1;
      await this.#sleep();
      return 0;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (!signal.aborted)
        log.warn('could not compute part of the hash tree; will retry', { error });
      return STORE_LIMITS.treeAgainMs;
    }
  }

  async #sleep(): Promise<void> {
    const { pages, signal } = this.#parts;
    if (signal.aborted || pages.firstUnknown() !== undefined) return;
    await this.#woken.promise;
    this.#woken = Promise.withResolvers<void>();
  }

  /** Computes one unknown page. Returns false if none is left. */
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

  /**
   * Returns the next page to recompute, if any. Unbuilt pages take priority over pages that have
   * already failed.
   */
  #nextLost(): PageId | undefined {
    const { pages } = this.#parts;
    const lost = pages.firstUnknown(this.#putOff);
    if (lost !== undefined || pages.next !== Infinity) return lost;
    this.#putOff.clear();
    return pages.firstUnknown();
  }

  /** Computes the next unbuilt page that has records. */
  async #build(): Promise<void> {
    const { log, pages, scanner } = this.#parts;
    await scanner.findFrom(pages.next, (first) => {
      pages.advance(first);
    });
    if (pages.next !== Infinity) await this.#compute(pages.next);
    else {
      await requestBatch(this.#parts.store);
      log.info('the hash tree is complete');
    }
  }

  /** Computes a page, which becomes known with the batch that writes it. */
  async #compute(id: PageId): Promise<void> {
    const { pages, scanner } = this.#parts;
    await scanner.scan({ id, pauses: true }, async (scan) => {
      pages.offer(scan);
      try {
        await requestBatch(this.#parts.store);
      } finally {
        pages.withdraw();
      }
    });
    if (!pages.isKnown(id))
      throw new KvError(
        'KV_NOT_READY',
        'records changed while a page with corrupt records was scanned',
      );
  }
}
