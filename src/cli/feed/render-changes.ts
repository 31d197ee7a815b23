import type { Change } from '../../client/feed.js';
import { formatVersion } from '../../core/version/version.js';
import { clipText, textWidth } from '../../host/text-width.js';
import { jsonLine, recordItem, type KeyRecord } from '../data/records.js';
import { valueText } from '../keys/render-scan.js';
import { timeText } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { showKey } from '../output/show-key.js';

/** Returns what an import stores for a change. A deletion has no values. */
export function recordOf({ key, value, expiresAtMs, siblings }: Change): KeyRecord {
  return { key, values: siblings ?? (value === undefined ? [] : [{ value, expiresAtMs }]) };
}

/** Formats a change as a record of `kv export`, with its kind first, by which an import knows it. */
export function changeLine(change: Change, namespace: string): string {
  const { deleted } = change;
  const item = recordItem(recordOf(change));
  const version = change.version && formatVersion(change.version);
  if (!deleted) return jsonLine({ change: 'put', ...item, version, namespace });
  return jsonLine({ change: 'delete', key: item.key, encoding: item.encoding, version, namespace });
}

const MIN_VALUE_CELLS = 16;

/** Renders one line for a deletion, and one for each value. */
export function renderChange(
  change: Change,
  { paint, bounded, wide, width }: RenderOptions,
): string {
  const key = showKey(change.key, { bounded: false });
  const { value, version, expiresAtMs } = change;
  const start = (ms: number | undefined): string =>
    (ms === undefined ? '' : timeText(ms)).padEnd(timeText(0).length);
  if (value === undefined)
    return `${start(expiresAtMs ?? version?.ms)}  ${paint('warn', expiresAtMs === undefined ? 'delete' : 'expire')}  ${key}\n`;
  const lines = (change.siblings ?? [{ value, version }]).map((one) => {
    const head = `${start(one.version?.ms)}  put     ${key}  `;
    const room = bounded && !wide ? Math.max(MIN_VALUE_CELLS, width - textWidth(head)) : undefined;
    const text = valueText(one.value);
    return `${head}${room === undefined ? text : clipText(text, room)}\n`;
  });
  return lines.join('');
}
