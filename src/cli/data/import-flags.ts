import { Flags, type Interfaces } from '@oclif/core';
import { badUsage } from '../../core/errors.js';
import { KEY_ENCODINGS } from '../../host/key-encoding.js';
import { quoted } from '../../stdx/nearest.js';
import { ignoreFieldsFlag } from '../keys/record-flags.js';
import { ESCAPES } from './csv-layout.js';
import { timeZoneNamed } from './expiry-text.js';
import type { SourceOptions } from './import-source.js';
import { FILE_FORMATS } from './table.js';
import { encodingNamed } from './transcoder.js';
import { TTL_UNITS } from './ttl-text.js';

const CSV = 'CSV AND TSV';
const QUOTES = { double: '"', single: "'", none: '' };

const columnsFlag = (summary: string) =>
  Flags.string({
    helpGroup: CSV,
    helpValue: 'NAME,..',
    summary,
    multiple: true,
    multipleNonGreedy: true,
    delimiter: ',',
  });

/** The flags that say how to read a file. */
export const SOURCE_FLAGS = {
  key: Flags.string({
    helpValue: 'COLUMN|TEMPLATE',
    summary: "column or JSON path that holds the key, or a template such as 'product:{sku}'",
  }),
  value: Flags.string({
    helpValue: 'COLUMN',
    summary: 'column or JSON path that holds the value [default: the whole row as JSON]',
    dependsOn: ['key'],
  }),
  'key-encoding': Flags.option({
    summary: 'how the key columns are written; they are stored decoded',
    options: KEY_ENCODINGS,
  })(),
  'value-encoding': Flags.option({
    summary: 'how the value is written; it is stored decoded',
    options: KEY_ENCODINGS,
  })(),
  'value-encoding-column': Flags.string({
    helpValue: 'COLUMN',
    summary: 'column or JSON path that says how each value is written; true stands for base64',
  }),
  'ttl-column': Flags.string({
    helpValue: 'COLUMN',
    summary: "column or JSON path that holds each row's time to live, such as 3600 or 12h",
    multiple: true,
    multipleNonGreedy: true,
  }),
  'ttl-unit': Flags.option({
    summary: 'unit of the numbers in --ttl-column [default: s for ttl, h for ttl_hours, and so on]',
    options: TTL_UNITS,
    dependsOn: ['ttl-column'],
  })(),
  'expiry-column': Flags.string({
    helpValue: 'COLUMN',
    summary: 'column or JSON path that holds when each row expires, as a Unix time or a date',
    multiple: true,
    multipleNonGreedy: true,
  }),
  'no-expiry-column': Flags.boolean({
    summary: 'a column such as ttl or expires_at is only data, unless a flag names it',
  }),
  'zero-means': Flags.option({
    summary: 'what 0, or the start of 1970, means as a TTL or an expiry',
    options: ['never', 'expired'] as const,
  })(),
  'ignore-fields': ignoreFieldsFlag(),
  'time-zone': Flags.string({
    helpValue: 'ZONE',
    summary: 'zone of the times in --expiry-column that name none: Europe/Berlin, UTC or +01:00',
    dependsOn: ['expiry-column'],
    parse: async (text) => {
      const zone = timeZoneNamed(text);
      if (zone !== undefined) return zone;
      throw badUsage(
        `--time-zone: ${quoted(text)} is unknown or ambiguous: give a name such as Europe/Berlin, UTC, or an offset such as +01:00`,
      );
    },
  }),
  'clock-change': Flags.option({
    summary: 'which reading to take of a time that daylight saving repeats or skips',
    options: ['earlier', 'later'] as const,
    dependsOn: ['expiry-column'],
  })(),
  entries: Flags.boolean({
    summary: 'read a JSON object from key to value; --rows names a nested one',
  }),
  rows: Flags.string({
    helpValue: 'PATH',
    summary:
      'array inside a JSON object that holds the rows, such as data.items, or . for none [default: detected]',
  }),
  format: Flags.option({
    summary: 'format of the input [default: detected]',
    options: FILE_FORMATS,
  })(),
  encoding: Flags.string({
    helpValue: 'NAME',
    summary: 'text encoding, such as windows-1251, or binary to keep all bytes [default: utf-8]',
    parse: async (label) => encodingNamed(label),
  }),
  separator: Flags.string({
    helpGroup: CSV,
    helpValue: 'CHAR',
    summary: 'field separator: one character, which a space may follow, or tab [default: detected]',
    parse: async (text) => {
      if (text === 'tab' || text === '\\t') return '\t';
      if (/^[^"'\r\n\w] ?$/u.test(text)) return text;
      throw badUsage(
        `--separator: ${quoted(text)} is not usable: give one character such as ';', or tab`,
      );
    },
  }),
  quote: Flags.option({
    helpGroup: CSV,
    summary: 'quotes around fields [default: detected]',
    options: ['double', 'single', 'none'] as const,
  })(),
  escape: Flags.option({
    helpGroup: CSV,
    summary:
      'whether backslashes are escapes; once or twice says how often, and cqlsh escapes twice',
    options: ESCAPES,
  })(),
  'header-line': Flags.integer({
    helpGroup: CSV,
    helpValue: 'N',
    summary: 'line that holds the column names [default: detected]',
    min: 1,
  }),
  columns: columnsFlag(
    'column names for a file without a header, or to replace those in --header-line',
  ),
  number: columnsFlag('columns to store as JSON numbers instead of text'),
  decimal: Flags.option({
    helpGroup: CSV,
    summary: 'decimal mark in --number and --ttl-column [default: detected]',
    options: ['point', 'comma'] as const,
  })(),
  date: columnsFlag('columns of dates to store as YYYY-MM-DD'),
  'date-order': Flags.option({
    helpGroup: CSV,
    summary:
      'whether the day or the month comes first in --date and --expiry-column [default: detected]',
    options: ['dmy', 'mdy'] as const,
  })(),
  'keep-totals': Flags.boolean({
    helpGroup: CSV,
    summary: 'import the last row even if it is labelled as a total',
  }),
  'keep-headers': Flags.boolean({
    helpGroup: CSV,
    summary: 'import rows even if they look like a header',
  }),
};

export function sourceOptions(
  flags: Omit<Interfaces.InferredFlags<typeof SOURCE_FLAGS>, 'json'>,
): SourceOptions {
  if (flags['date-order'] !== undefined && (flags.date ?? flags['expiry-column']) === undefined)
    throw badUsage('--date-order needs --date or --expiry-column');
  if (flags.decimal !== undefined && (flags.number ?? flags['ttl-column']) === undefined)
    throw badUsage('--decimal needs --number or --ttl-column');
  if (
    flags['zero-means'] !== undefined &&
    (flags['ttl-column'] ?? flags['expiry-column']) === undefined
  )
    throw badUsage('--zero-means needs --ttl-column or --expiry-column');
  return {
    key: flags.key,
    value: flags.value,
    encoding: flags.encoding,
    format: flags.format,
    separator: flags.separator,
    quote: flags.quote && QUOTES[flags.quote],
    headerLine: flags['header-line'],
    columns: flags.columns,
    numbers: flags.number,
    decimal: flags.decimal,
    dates: flags.date,
    dateOrder: flags['date-order'],
    keepTotals: flags['keep-totals'],
    keepHeaders: flags['keep-headers'],
    escape: flags.escape,
    rows: flags.rows,
    entries: flags.entries,
    keyEncoding: flags['key-encoding'],
    valueEncoding: flags['value-encoding'],
    valueEncodingColumn: flags['value-encoding-column'],
    ttlColumn: flags['ttl-column'],
    ttlUnit: flags['ttl-unit'],
    expiryColumn: flags['expiry-column'],
    timeZone: flags['time-zone'],
    clockChange: flags['clock-change'],
    zeroMeans: flags['zero-means'],
    noExpiryColumn: flags['no-expiry-column'],
    ignoredFields: flags['ignore-fields'],
  };
}
