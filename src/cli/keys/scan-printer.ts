import type { ScanPage } from '../../client/scan.js';
import type { ScanEntry } from '../../client/scan-entry.js';
import { inertJson } from '../../stdx/inert-text.js';
import { countOf } from '../../stdx/wording.js';
import type { Failure } from '../errors/exit-codes.js';
import type { OutputFormat } from '../flags.js';
import { errorEnvelope, successEnvelope } from '../output/envelope.js';
import type { LiveText } from '../output/live-text.js';
import type { Output } from '../output/output.js';
import type { RenderOptions } from '../output/render-options.js';
import { scanItem, ScanTable, type ScanForm } from './render-scan.js';

interface PrinterParts extends ScanForm {
  readonly output: Output;
  readonly format: OutputFormat;
  readonly renderOptions: RenderOptions;
  readonly countsOnly: boolean;
  /** Shows how far a slow scan has come. */
  readonly progress: LiveText | undefined;
}

/** A terminal gets rows in batches, so that the columns of a short listing line up. */
const BATCH = { ms: 300, entries: 200, bytes: 1024 * 1024 };

/** Prints the pages of `kv scan` as they arrive. Even one JSON document is never held in memory. */
export class ScanPrinter {
  readonly #parts: PrinterParts;
  readonly #table: ScanTable;
  #held: ScanEntry[] = [];
  #shownMs = performance.now();
  #isDocumentOpen = false;
  #count = 0;
  #cursor: string | undefined;

  constructor(parts: PrinterParts) {
    this.#parts = parts;
    this.#table = new ScanTable(parts, parts.renderOptions);
  }

  get count(): number {
    return this.#count;
  }

  /** Continues after the last page; undefined before the first and at the end. */
  get cursor(): string | undefined {
    return this.#cursor;
  }

  /** Sets the cursor of a scan that failed before its first page. */
  remainAt(cursor: string): void {
    this.#cursor ??= cursor;
  }

  async add({ entries, cursor, progress: share }: ScanPage): Promise<void> {
    const { countsOnly, renderOptions, progress } = this.#parts;
    this.#count += entries.length;
    this.#cursor = cursor;
    if (!countsOnly) this.#held.push(...entries);
    const isDue = performance.now() - this.#shownMs >= BATCH.ms;
    const bytes = this.#held.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    if (
      !renderOptions.bounded ||
      isDue ||
      this.#held.length >= BATCH.entries ||
      bytes >= BATCH.bytes
    )
      await this.#flush();
    if (!isDue) return;
    this.#shownMs = performance.now();
    const done = share === 0 ? '' : `, ${Math.floor(share * 100)}% of the namespace`;
    await progress?.show(`scanning: ${countOf(this.#count, 'key')}${done}`);
  }

  /** Completes the output, also of a scan that ended early. JSON then has a `cursor`. */
  async end(failure?: Failure): Promise<void> {
    const { output, format, countsOnly, progress } = this.#parts;
    await this.#flush();
    await progress?.end();
    if (format !== 'json' && format !== 'ndjson') return;
    const summary = { count: this.#count, cursor: this.#cursor };
    const result = countsOnly ? summary : { items: [], ...summary };
    const document = {
      ...envelopeOf(result),
      ...(failure && errorEnvelope('scan', failure, Date.now())),
    };
    if (this.#isDocumentOpen)
      await output.data(`\n    ${inertJson(aroundItems(document).after)}\n`);
    else
      await output.data(
        `${inertJson(JSON.stringify(document, undefined, format === 'json' ? 2 : 0))}\n`,
      );
  }

  async #flush(): Promise<void> {
    const { output, progress, renderOptions } = this.#parts;
    if (this.#held.length === 0) return;
    const text = this.#render(this.#held);
    this.#held = [];
    // Both writes are queued at once, so an interruption cannot come between them.
    await Promise.all([renderOptions.bounded ? progress?.end() : undefined, output.data(text)]);
  }

  #render(entries: readonly ScanEntry[]): string {
    const { format } = this.#parts;
    if (format !== 'json' && format !== 'ndjson') return this.#table.render(entries);
    const items = entries.map((entry) => scanItem(entry, this.#parts));
    if (format === 'ndjson')
      return items
        .map((item) => `${inertJson(JSON.stringify(envelopeOf({ items: [item] })))}\n`)
        .join('');
    const before = this.#isDocumentOpen ? ',' : aroundItems(envelopeOf({ items: [] })).before;
    this.#isDocumentOpen = true;
    return before + items.map((item) => `\n      ${inertJson(JSON.stringify(item))}`).join(',');
  }
}

function envelopeOf(result: object): object {
  return successEnvelope('scan', { result }, Date.now());
}

/** Splits a document's text inside its first list, which is the empty `items`. */
function aroundItems(document: object): { readonly before: string; readonly after: string } {
  const text = JSON.stringify(document, undefined, 2);
  const at = text.indexOf('[]') + 1;
  return { before: text.slice(0, at), after: text.slice(at) };
}
