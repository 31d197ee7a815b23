import type { WriteResult } from '../../client/client.js';
import { formatVersion } from '../../core/version/version.js';
import { formatDuration } from '../../stdx/duration.js';
import { document } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { showKey } from '../output/show-key.js';

/** One line per key: `cart:9 written by n2 n3 in 3.4ms, version ...`. */
export function renderWritten(
  verb: 'written' | 'deleted',
  items: readonly { readonly key: Uint8Array; readonly result: WriteResult }[],
  options: RenderOptions,
): string {
  return document(
    items.map(({ key, result }) => `${showKey(key, options)} ${verb} ${receipt(result)}`),
  );
}

/** Renders a transaction's receipt and one line per write. */
export function renderTransaction(
  writes: readonly {
    readonly kind: string;
    readonly key: Uint8Array;
    readonly sum: bigint | undefined;
  }[],
  result: WriteResult,
  options: RenderOptions,
): string {
  if (writes.length === 0) return document(['all conditions hold']);
  return document([
    `applied ${receipt(result)}`,
    ...writes.map(({ kind, key, sum }) => {
      const verb = { delete: 'deleted', append: 'appended' }[kind] ?? 'written';
      return `  ${showKey(key, options)} ${sum === undefined ? verb : `= ${sum}`}`;
    }),
  ]);
}

function receipt({ acks, tookMs, version, repeated, overwrittenBy }: WriteResult): string {
  const by = acks.length === 0 ? 'only as a hint' : `by ${acks.join(' ')}`;
  const how = repeated === true ? 'earlier' : `${by} in ${formatDuration(tookMs)}`;
  const merged = overwrittenBy ? `, overwritten by ${formatVersion(overwrittenBy)}` : '';
  return `${how}, version ${formatVersion(version)}${merged}`;
}
