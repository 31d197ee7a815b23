import type { ScanEntry } from '../../client/scan-entry.js';
import type { Sibling } from '../../core/operations.js';
import { formatVersion } from '../../core/version/version.js';
import { encodeKey, encodeValue, type KeyEncoding } from '../../host/key-encoding.js';
import { clipText, padText, textWidth } from '../../host/text-width.js';
import { utf8DecodeStrict } from '../../stdx/bytes.js';
import { inertJson, isPrintable } from '../../stdx/inert-text.js';
import { formatSize } from '../../stdx/size.js';
import { timeText } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { showKey } from '../output/show-key.js';

/** What `kv scan` shows of each key. */
export interface ScanForm {
  readonly namespace: string;
  readonly encoding: KeyEncoding;
  readonly keysOnly: boolean;
}

const GAP = '  ';
const MIN_VALUE_CELLS = 16;

/** Renders a scan as it arrives: a table on a terminal, and tab-separated lines elsewhere. */
export class ScanTable {
  readonly #form: ScanForm;
  readonly #renderOptions: RenderOptions;
  /** Columns only ever widen, because earlier rows are already on the screen. */
  readonly #widths: number[] = [];

  constructor(form: ScanForm, options: RenderOptions) {
    this.#form = form;
    this.#renderOptions = options;
  }

  /** Returns one line per key, or per sibling. */
  render(entries: readonly ScanEntry[]): string {
    const { bounded, header, wide, width, paint } = this.#renderOptions;
    const rows = entries.flatMap((entry) =>
      (entry.siblings ?? [entry]).map((one) => this.#cells(entry, one)),
    );
    const titles = [
      'KEY',
      ...(wide ? ['SIZE', 'WRITTEN', 'EXPIRES'] : []),
      ...(this.#form.keysOnly ? [] : ['VALUE']),
    ];
    if (!bounded || titles.length === 1)
      return rows.map((cells) => `${cells.join('\t')}\n`).join('');
    if (header && this.#widths.length === 0 && rows.length > 0) rows.unshift(titles);
    for (const cells of rows)
      for (const [at, cell] of cells.slice(0, -1).entries())
        this.#widths[at] = Math.max(this.#widths[at] ?? 0, Math.min(width >>> 1, textWidth(cell)));
    return rows
      .map(
        (cells) => `${cells === titles ? paint('bold', this.#line(cells)) : this.#line(cells)}\n`,
      )
      .join('');
  }

  #line(cells: readonly string[]): string {
    const { wide, width } = this.#renderOptions;
    const start = this.#widths
      .map((cellWidth, at) => padText(cells[at]!, cellWidth) + GAP)
      .join('');
    const last = cells.at(-1) ?? '';
    return (
      start + (wide ? last : clipText(last, Math.max(MIN_VALUE_CELLS, width - textWidth(start))))
    );
  }

  #cells(
    { key, sizeBytes }: ScanEntry,
    { value, version, expiresAtMs }: Sibling,
  ): readonly string[] {
    const { encoding, keysOnly } = this.#form;
    const cells = [
      encoding === 'utf8' ? showKey(key, { bounded: false }) : encodeKey(key, encoding).text,
    ];
    if (this.#renderOptions.wide)
      cells.push(
        formatSize(keysOnly ? sizeBytes : value.length),
        timeText(version.ms),
        expiresAtMs === undefined ? 'never' : timeText(expiresAtMs),
      );
    if (!keysOnly) cells.push(valueText(value));
    return cells;
  }
}

/** Builds the JSON for one key, with the fields of `kv get`. Several siblings leave no single `value`. */
export function scanItem(entry: ScanEntry, { namespace, encoding, keysOnly }: ScanForm): object {
  const { key, value, sizeBytes, context, siblings } = entry;
  const named = encodeKey(key, encoding);
  return {
    key: named.text,
    encoding: named.encoding,
    namespace,
    sizeBytes,
    context: context?.toHex(),
    siblings: siblings?.map((one) => ({ ...encodeValue(one.value), ...timesOf(one) })),
    ...(keysOnly || (siblings?.length ?? 1) > 1 ? {} : encodeValue(value)),
    ...timesOf(entry),
  };
}

function timesOf({ version, expiresAtMs }: Sibling): object {
  return {
    version: formatVersion(version),
    writtenAt: new Date(version.ms).toISOString(),
    expiresAt: expiresAtMs === undefined ? undefined : new Date(expiresAtMs).toISOString(),
  };
}

/** Keeps a value on one line, and keeps it from controlling the terminal. */
export function valueText(value: Uint8Array): string {
  const text = utf8DecodeStrict(value);
  if (text === undefined) return `0x${value.toHex()}`;
  if (text === '' || isPrintable(text)) return text;
  return inertJson(JSON.stringify(text));
}
