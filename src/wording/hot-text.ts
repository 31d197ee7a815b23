import { formatDuration } from '../stdx/duration.js';
import { formatRate } from '../stdx/figures.js';
import { namesText } from '../stdx/wording.js';
import { HOT_LIMITS } from '../core/hot/hot-limits.js';
import type { HotKeyView, HotQuery, HotView } from '../core/hot/hot-views.js';

/** Whether a row's key is hot, and not merely among the busiest. */
export function isHot({ loadPerSecond }: HotKeyView): boolean {
  return loadPerSecond >= HOT_LIMITS.hotPerSecond;
}

/** Whether large values make up much of a row's load, so that its rates do not explain its rank. */
export function hasLargeValues(row: HotKeyView): boolean {
  return row.loadPerSecond > 1.5 * (row.readsPerSecond + row.writesPerSecond);
}

/** Names a row's key: `post:9`, `{cart}*` or `(hidden)`. `show` makes bytes safe to print. */
export function hotKeyText({ key, isTag }: HotKeyView, show: (key: Uint8Array) => string): string {
  if (key === undefined) return isTag ? '(hidden tag)' : '(hidden)';
  return isTag ? `{${show(key)}}*` : show(key);
}

/** Names the contended keys of `kv latency`, if there are any. */
export function contendedText(
  rows: readonly HotKeyView[] = [],
  show: (key: Uint8Array) => string,
): string[] {
  return rows.map(
    (row) =>
      `key ${hotKeyText(row, show)} in namespace ${row.namespace} is contended, with ${formatRate(row.waiters)} waiters`,
  );
}

/** Says that a query found nothing. */
export function noKeysText({ sinceMs = HOT_LIMITS.periodMs, namespace }: HotQuery): string {
  const where = namespace === undefined ? '' : ` in namespace ${namespace}`;
  return `no hot keys${where} in the last ${formatDuration(sinceMs).replace('.0s', 's')}`;
}

/** The nodes that a view lacks for one cause. */
export interface UncountedGroup {
  readonly nodes: readonly string[];
  readonly reason: string;
  /** One line with the names and the reason. */
  readonly text: string;
}

/** Groups the nodes whose operations a view does not include. */
export function uncountedGroups({ uncounted }: HotView): UncountedGroup[] {
  return [...new Set(uncounted.map(({ cause }) => cause))].map((cause) => {
    const nodes = uncounted.filter((one) => one.cause === cause).map(({ node }) => node);
    const reason = cause === 'down' ? 'down' : 'no response';
    return { nodes, reason, text: `the rates do not include ${namesText(nodes)}: ${reason}` };
  });
}
