import type { ChangesOptions } from '../../client/feed.js';
import type { ScanPage } from '../../client/scan.js';
import { shareBounds } from '../../core/feed/feed-cursor.js';
import { RING_SIZE, tokenOf } from '../../core/ring/token.js';
import { decodeCursor, encodeCursor } from '../../core/scan/scan-cursor.js';

/** Yields the pages of a scan within a worker's share of the ring, and skips the rest. @throws KvError */
export async function* sharePages(
  pageAt: (cursor: string | undefined) => Promise<IteratorResult<ScanPage, void>>,
  worker: ChangesOptions['worker'],
): AsyncGenerator<Pick<ScanPage, 'entries' | 'progress'>, void, undefined> {
  const { fromToken, toToken } = shareBounds(worker?.index, worker?.count);
  const isOwn = (token: number): boolean => token >= fromToken && token < toToken;
  for (let cursor: string | undefined; ;) {
    const { done, value: page } = await pageAt(cursor);
    if (done === true) return;
    const entries = page.entries.filter(({ key }) => isOwn(tokenOf(key)));
    const progress = (page.progress * RING_SIZE - fromToken) / (toToken - fromToken);
    yield { entries, progress: Math.min(1, Math.max(0, progress)) };
    cursor = page.cursor;
    const at = cursor === undefined ? undefined : decodeCursor(cursor);
    if (at === undefined || at.token >= toToken) return;
    if (at.token < fromToken)
      cursor = encodeCursor({ ...at, token: fromToken, key: new Uint8Array(0) });
  }
}
