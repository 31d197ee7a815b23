import { isOutage, type ChangesPage } from '../../client/feed.js';
import { KvError } from '../../core/errors.js';
import { quoteBytes } from '../../core/quote-bytes.js';
import { pause } from '../../env/pause.js';
import { SystemClock } from '../../host/system-clock.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { byteText } from '../../stdx/byte-text.js';
import type { KeyRecord } from '../data/records.js';
import { storeRecord, type RecordTarget } from '../data/store-record.js';
import type { CursorFile } from './cursor-file.js';
import { recordOf } from './render-changes.js';

const WRITES_AT_ONCE = 512;
const RETRY_MS = 500;

export interface MirrorTask {
  readonly target: RecordTarget;
  readonly cursorFile: CursorFile;
  /** If set, a write is repeated until the target's outage is over. */
  readonly onRetry: ((error: KvError) => void) | undefined;
  /** Called after each page is stored. */
  readonly onStored: (page: ChangesPage) => Promise<void>;
}

/**
 * Stores a feed in another namespace. A page is stored whole before its cursor is saved and before
 * the next page is written, so the cursor never runs ahead of the target, and no key goes back.
 * @throws KvError
 */
export async function mirror(pages: AsyncIterable<ChangesPage>, task: MirrorTask): Promise<void> {
  const iterator = pages[Symbol.asyncIterator]();
  for (let next = await iterator.next(); next.done !== true;) {
    // The next page travels while this one is written.
    const fetching = iterator.next().catch((error: unknown) => ({ error }));
    await storePage(next.value, task);
    const fetched = await fetching;
    if ('error' in fetched) throw fetched.error;
    next = fetched;
  }
}

async function storePage(page: ChangesPage, task: MirrorTask): Promise<void> {
  const latest = new Map(page.changes.map((change) => [byteText(change.key), recordOf(change)]));
  await eachAtOnce(latest.values(), Math.min(latest.size, WRITES_AT_ONCE), (record) =>
    store(record, task),
  );
  await task.cursorFile.advance(page.cursor);
  await task.onStored(page);
}

async function store({ key, values }: KeyRecord, { target, onRetry }: MirrorTask): Promise<void> {
  for (;;) {
    // A value that has expired on the way must still replace the one before it.
    const live = values.filter(({ expiresAtMs = Infinity }) => expiresAtMs > target.nowMs());
    try {
      await storeRecord({ key, values: live }, target);
      return;
    } catch (error) {
      if (!(error instanceof KvError) || target.signal.aborted) throw error;
      const { code, hints, outcome } = error;
      const message = `the target did not store ${quoteBytes(key)}: ${error.message}`;
      const failure = new KvError(code, message, { hints, outcome, cause: error });
      if (onRetry === undefined || !isOutage(error)) throw failure;
      onRetry(failure);
      await pause(new SystemClock(), RETRY_MS, target.signal);
    }
  }
}
