import { HOT_LIMITS } from '../core/hot/hot-limits.js';
import { isHot } from '../wording/hot-text.js';
import {
  isContended,
  type HotKeyView,
  type HotQuery,
  type HotView,
} from '../core/hot/hot-views.js';
import type { LatencyView } from '../core/latency/latency-views.js';
import { encodeKey, type KeyEncoding } from './key-encoding.js';

/** Builds the JSON of the busiest keys, for `kv hot` and for the dashboard's snapshots. */
export function hotJson(view: HotView, { sinceMs }: HotQuery, encoding: KeyEncoding): object {
  return {
    periodMs: HOT_LIMITS.periodMs,
    sinceMs,
    nodes: view.nodes,
    keys: rowsJson(view.keys, encoding),
  };
}

/** Encodes the keys in a view of the latency. */
export function latencyJson(
  view: LatencyView,
): Omit<LatencyView, 'contendedKeys'> & { readonly contendedKeys: object[] } {
  return { ...view, contendedKeys: rowsJson(view.contendedKeys ?? [], 'utf8') };
}

function rowsJson(rows: readonly HotKeyView[], encoding: KeyEncoding): object[] {
  return rows.map((row) => {
    const { key, peakAtMs, ...rest } = row;
    const named = key && encodeKey(key, encoding);
    return {
      key: named?.text ?? null,
      encoding: named?.encoding,
      hidden: key === undefined,
      hot: isHot(row),
      contended: isContended(row),
      ...rest,
      peakAt: peakAtMs === undefined ? undefined : new Date(peakAtMs).toISOString(),
    };
  });
}
