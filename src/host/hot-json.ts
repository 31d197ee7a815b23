import { HOT_LIMITS } from '../core/hot/hot-limits.js';
import { isHot } from '../wording/hot-text.js';
import type { HotQuery, HotView } from '../core/hot/hot-views.js';
import { encodeKey, type KeyEncoding } from './key-encoding.js';

/** Builds the JSON of the busiest keys, for `kv hot` and for the dashboard's snapshots. */
export function hotJson(view: HotView, { sinceMs }: HotQuery, encoding: KeyEncoding): object {
  const keys = view.keys.map((row) => {
    const { key, peakAtMs, ...rest } = row;
    const named = key && encodeKey(key, encoding);
    return {
      key: named?.text ?? null,
      encoding: named?.encoding,
      hidden: key === undefined,
      hot: isHot(row),
      ...rest,
      peakAt: peakAtMs === undefined ? undefined : new Date(peakAtMs).toISOString(),
    };
  });
  return { periodMs: HOT_LIMITS.periodMs, sinceMs, nodes: view.nodes, keys };
}
