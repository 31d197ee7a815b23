import type { WriteResult } from '../../client/client.js';
import { formatVersion } from '../../core/version/version.js';
import { formatDuration } from '../../stdx/duration.js';
import type { Look } from '../look.js';
import { showKey } from '../show-key.js';
import { document } from './lines.js';

/** One line per key: `cart:9 written by n2 n3 in 3.4ms, version ...`. */
export function renderWritten(
  verb: 'written' | 'deleted',
  items: readonly { readonly key: Uint8Array; readonly result: WriteResult }[],
  look: Look,
): string {
  return document(
    items.map(({ key, result }) => {
      const by = result.acks.length === 0 ? 'only as a hint' : `by ${result.acks.join(' ')}`;
      const took = formatDuration(result.tookMs);
      return `${showKey(key, look)} ${verb} ${by} in ${took}, version ${formatVersion(result.version)}`;
    }),
  );
}
