import { utf8DecodeStrict } from '../../stdx/bytes.js';
import { formatDuration } from '../../stdx/duration.js';
import { shortened } from '../../stdx/nearest.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { document, timeText } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText, showKey } from '../output/show-key.js';
import { listColumns } from './columns.js';
import type { ImportReport } from './import-run.js';
import type { ImportSource } from './import-source.js';
import type { KeyRecord } from './records.js';

const FORMATS = { csv: 'CSV', tsv: 'TSV', json: 'JSON', jsonl: 'JSON Lines' };
/** Maximum characters of a value in a preview. JSON output has the full value. */
const VALUE_SHOWN = 1000;
const NOTES_SHOWN = 5;

/** Describes how a file is read. */
export function renderLayout(
  { input, table, options, lineEnds }: ImportSource,
  ttlMs: number | undefined,
  files = 1,
): string {
  const {
    format,
    separator,
    quote,
    escape,
    rowsPath = '',
    headerLine = 1,
    columns,
    notes,
  } = table.layout;
  const quotes = quote === '' ? 'no quotes' : quote === '"' ? 'double quotes' : 'single quotes';
  const dialect =
    separator === undefined
      ? []
      : [
          separator === '\t' ? 'tabs' : `separator "${separator}"`,
          quotes,
          ...(escape ? ['backslash escapes'] : []),
        ];
  const text = [input.encoding, `${lineEnds} line ends`, ...(input.isGzip ? ['gzip'] : [])];
  const skipped = `line ${headerLine}; ${countOf(headerLine - 1, 'line')} above it skipped`;
  const value = options.value === undefined ? 'the row as JSON' : `column ${options.value}`;
  const lifetime = [options.ttlColumn ?? [], options.expiryColumn ?? []].flat();
  const facts = [
    ['files', files > 1 ? `${files} with content; the first is ${input.name}` : ''],
    ['format', [FORMATS[format], ...dialect, ...text].join(', ')],
    ['header', headerLine > 1 ? skipped : ''],
    [
      'rows',
      rowsPath && `the ${options.entries === true ? 'object' : 'array'} ${shortened(rowsPath)}`,
    ],
    ['columns', listColumns(columns)],
    ['key', shortened(options.key ?? '')],
    ['value', options.key === undefined ? '' : value],
    [
      'decoded',
      [
        options.keyEncoding && `keys from ${options.keyEncoding}`,
        options.valueEncoding && `values from ${options.valueEncoding}`,
        options.valueEncodingColumn &&
          `values as column ${shortened(options.valueEncodingColumn)} says`,
      ]
        .filter(Boolean)
        .join(', '),
    ],
    ['expiry', lifetime.map((name) => `column ${shortened(name)}`).join(', ')],
    ['sample', input.sample.text ?? ''],
    ['ttl', ttlMs === undefined ? '' : formatDuration(ttlMs)],
    ...notes.slice(0, NOTES_SHOWN).map((note) => ['note', note] as const),
  ] as const;
  const lines = facts.flatMap(([label, fact]) => (fact === '' ? [] : label.padEnd(9) + fact));
  return cleanText(lines.join('\n'));
}

/** Renders the result of an import or a dry run. */
export function renderImport(
  report: ImportReport & {
    readonly namespace: string;
    readonly tookMs: number;
    readonly files: readonly string[];
  },
  options: RenderOptions,
): string {
  const { preview, namespace, written, duplicates, expired, emptyRows, rejected } = report;
  const rows = `${countOf(written, 'row')} into namespace ${namespace}`;
  const where =
    report.rejectedFiles === undefined
      ? ''
      : `; correct and import ${namesText(report.rejectedFiles)}`;
  const details = [
    [duplicates, `${countOf(duplicates, 'duplicate key')}; the last row wins`],
    [emptyRows, `${countOf(emptyRows, 'empty row')} skipped`],
    [expired, `${countOf(expired, 'expired row')}; an expired row deletes its key`],
    [rejected, `${countOf(rejected, 'row')} rejected${where}`],
  ] as const;
  return cleanText(
    document([
      ...(preview ?? []).flatMap((record) => previewLines(record, options)),
      preview === undefined
        ? `imported ${rows} in ${formatDuration(report.tookMs)}`
        : `would import ${rows}; nothing was written`,
      ...details.flatMap(([count, text]) => (count === 0 ? [] : text)),
      ...report.problems.map(
        ({ file, line, reason }) =>
          `  ${report.files.length > 1 ? `${file}, ` : ''}line ${line}: ${reason}`,
      ),
    ]),
  );
}

function previewLines({ key, values }: KeyRecord, options: RenderOptions): readonly string[] {
  if (values.length === 0) return [`${showKey(key, options)}  (deleted)`];
  return values.map(({ value, ttlMs, expiresAtMs }) => {
    const text = utf8DecodeStrict(value) ?? `(${countOf(value.length, 'byte')}, not text)`;
    const shown = text.length > VALUE_SHOWN ? `${text.slice(0, VALUE_SHOWN)}...` : text;
    const expiry =
      expiresAtMs === undefined ? ttlMs && `in ${formatDuration(ttlMs)}` : timeText(expiresAtMs);
    const end = expiry ? `  (expires ${expiry})` : '';
    return `${showKey(key, options)}  ${shown.replaceAll('\n', '\\n')}${end}`;
  });
}
