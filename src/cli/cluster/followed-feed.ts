import type { KvClient } from '../../client/client.js';
import type { Change, ChangesOptions, ChangesPage } from '../../client/feed.js';
import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import type { Clock } from '../../env/clock.js';
import { within } from '../../env/within.js';
import { asError } from '../../stdx/as-error.js';
import type { KeyChanges } from '../../tui/source.js';

/** The most pages for one refresh. */
const PAGES = 4;
/** How long a refresh waits for a change. A later one is kept for the next refresh. */
const WAIT_MS = 200;

/** The feed that the Keys view follows. It stays open between refreshes, so an idle one polls no node. */
export class FollowedFeed {
  /** Continues after the changes that `take` has returned. */
  cursor: string | undefined;
  readonly #clock: Clock;
  readonly #stopping = new AbortController();
  readonly #pages: AsyncGenerator<ChangesPage, void, undefined>;
  #next: Promise<IteratorResult<ChangesPage, void> | Error> | undefined;

  constructor(client: KvClient, options: ChangesOptions, clock: Clock) {
    const { signal } = this.#stopping;
    this.#clock = clock;
    // With a timeout, the feed reports an outage instead of waiting for its end.
    this.#pages = client.changes({ signal, timeoutMs: FEED_LIMITS.pageMs, ...options }).pages();
  }

  /** Returns the changes since the last call, and no cursor if there are too many. @throws KvError */
  async take(): Promise<KeyChanges> {
    const changes: Change[] = [];
    for (let pages = 0; pages < PAGES; pages++) {
      this.#next ??= this.#pages.next().catch(asError);
      const mayWait = this.cursor === undefined || pages > 0;
      const next = await (mayWait ? this.#next : within(this.#clock, WAIT_MS, this.#next));
      if (next instanceof Error) throw next;
      if (next === undefined || next.done === true) return { changes, cursor: this.cursor };
      this.#next = undefined;
      this.cursor = next.value.cursor;
      changes.push(...next.value.changes);
      if (!isFull(next.value)) return { changes, cursor: this.cursor };
    }
    return { changes, cursor: undefined };
  }

  stop(): void {
    this.#stopping.abort();
  }
}

function isFull({ changes }: ChangesPage): boolean {
  const bytes = changes.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0);
  // A node also counts the records' headers.
  return changes.length >= SCAN_LIMITS.pageEntries || bytes >= 0.9 * SCAN_LIMITS.pageBytes;
}
