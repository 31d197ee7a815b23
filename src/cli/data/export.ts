import { extname } from 'node:path';
import { stringify } from 'csv-stringify/sync';
import type { ScanPage } from '../../client/scan.js';
import { badUsage } from '../../core/errors.js';
import { guardFormula } from './formula-guard.js';
import { jsonLine, recordItem, type KeyRecord } from './records.js';
import { FILE_FORMATS, type FileFormat } from './table.js';

const COLUMNS = [
  'key',
  'value',
  'encoding',
  'valueEncoding',
  'expiresAt',
  'siblings',
  'namespace',
] as const;
/** CSV has no escapes, and spreadsheets and terminals do not keep these characters as they are. */
const CONTROLS = /[^\P{Cc}\t\n]/u;

/** How one format writes records. */
interface ExportWriter {
  readonly start: string;
  /** Formats at least one record. `isFirst` means that none came before. */
  records(records: readonly KeyRecord[], isFirst: boolean): string;
  readonly end: string;
}

/** Returns the format that a file's name asks for. @throws KvError KV_USAGE */
export function formatOfName(path: string): FileFormat {
  const extension = extname(path).slice(1).toLowerCase().replace('ndjson', 'jsonl');
  const format = FILE_FORMATS.find((one) => one === extension);
  if (format !== undefined) return format;
  const message = `-o ${path}: name a file that ends in .csv, .tsv, .json or .jsonl, or choose the format with --format`;
  throw badUsage(message);
}

export function exportWriter(
  format: FileFormat,
  namespace: string,
  hasHeader = true,
): ExportWriter {
  const lines = (records: readonly KeyRecord[]): readonly string[] =>
    records.map((one) => lineOf(one, namespace));
  if (format === 'jsonl') return { start: '', records: (all) => lines(all).join(''), end: '' };
  if (format === 'json')
    return {
      start: '[',
      records: (all, isFirst) =>
        lines(all)
          .map((line, i) => `${isFirst && i === 0 ? '' : ','}\n${line.trimEnd()}`)
          .join(''),
      end: '\n]\n',
    };
  const delimiter = format === 'tsv' ? '\t' : ',';
  return {
    start: hasHeader ? `${COLUMNS.join(delimiter)}\n` : '',
    // A spreadsheet may split at any of these, and what follows could be a formula.
    records: (all) =>
      stringify(
        all.map((one) => cellsOf(one, namespace)),
        { delimiter, quoted_match: /[,;\t]/ },
      ),
    end: '',
  };
}

function lineOf(record: KeyRecord, namespace: string): string {
  const item = Object.assign(recordItem(record), { namespace });
  if (item.valueEncoding !== 'base64') return jsonLine(item);
  // Base64 needs no escapes, and searching it for them would take longer than encoding it.
  const line = jsonLine({ ...item, value: '' });
  const at = line.lastIndexOf('","valueEncoding"');
  return `${line.slice(0, at)}${item.value ?? ''}${line.slice(at)}`;
}

function cellsOf(record: KeyRecord, namespace: string): readonly string[] {
  const item = recordItem(record, CONTROLS);
  const cells = { namespace, ...item, siblings: item.siblings && JSON.stringify(item.siblings) };
  return COLUMNS.map((name) => guardFormula(cells[name] ?? ''));
}

/** The size of a finished export. */
export interface ExportSize {
  readonly keys: number;
  readonly bytes: number;
}

interface ExportSink {
  readonly write: (text: string) => Promise<void>;
  readonly progress: (keys: number, share: number) => Promise<void>;
}

/** Writes the pages of a scan one at a time. Writes nothing if the first page fails. */
export async function exportPages(
  pages: AsyncIterable<Pick<ScanPage, 'entries' | 'progress'>>,
  writer: ExportWriter,
  { write, progress }: ExportSink,
): Promise<ExportSize> {
  let keys = 0;
  let bytes = 0;
  const append = async (text: string): Promise<void> => {
    const all = keys === 0 ? writer.start + text : text;
    bytes += Buffer.byteLength(all);
    await write(all);
  };
  for await (const page of pages) {
    const records = page.entries.map((entry) => ({
      key: entry.key,
      values: entry.siblings ?? [entry],
    }));
    if (records.length > 0) await append(writer.records(records, keys === 0));
    keys += records.length;
    await progress(keys, page.progress);
  }
  await append(writer.end);
  return { keys, bytes };
}
