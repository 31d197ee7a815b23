import { KvError } from '../../core/errors.js';
import { nearest } from '../../stdx/nearest.js';
import { quoted, RowError } from './file-errors.js';
import type { Fields } from './rows.js';

/** The innermost braces name a column, so `{{user}}:cart` puts a hash tag around one. */
const PLACEHOLDER = /(?<!\\)\{([^{}]+)\}/;
/** Maximum number of columns listed in a message. */
const LISTED = 12;

/** Finds a column by its exact name, or else ignoring case if only one matches. */
export function findColumn(name: string, columns: readonly string[]): string | undefined {
  if (columns.includes(name)) return name;
  const folded = (text: string): string => text.normalize('NFKC').trim().toLowerCase();
  const similar = columns.filter((column) => folded(column) === folded(name));
  return similar.length === 1 ? similar[0] : undefined;
}

/** Like `findColumn`. @throws KvError KV_USAGE naming `flag` and the columns that exist */
export function requireColumn(flag: string, name: string, columns: readonly string[]): string {
  const found = findColumn(name, columns);
  if (found !== undefined) return found;
  const near = nearest(name, columns);
  const advice =
    near === undefined
      ? `the columns are ${listColumns(columns)}`
      : `did you mean ${quoted(near)}?`;
  throw new KvError('KV_USAGE', `${flag}: there is no column ${quoted(name)}; ${advice}`);
}

export function listColumns(columns: readonly string[]): string {
  const more = columns.length > LISTED ? ` and ${columns.length - LISTED} more` : '';
  return columns.slice(0, LISTED).map(quoted).join(', ') + more;
}

/** Returns the columns that a value of --key names. */
export function templateColumns(template: string): readonly string[] {
  return partsOf(template).filter((_, i) => i % 2 === 1);
}

/**
 * Returns a function that builds the key of a row, or throws RowError.
 * @throws KvError KV_USAGE for an unknown column
 */
export function compileKey(
  template: string,
  columns: readonly string[],
): (fields: Fields) => string {
  const parts = partsOf(template).map((part, i) =>
    i % 2 === 0 ? part.replaceAll(/\\([{}])/g, '$1') : requireColumn('--key', part, columns),
  );
  return (fields) =>
    parts.reduce((key, part, i) => key + (i % 2 === 0 ? part : keyPart(fields, part)), '');
}

/** Returns literal text and column names in turn. */
function partsOf(template: string): readonly string[] {
  return PLACEHOLDER.test(template) ? template.split(PLACEHOLDER) : ['', template];
}

function keyPart(fields: Fields, column: string): string {
  const text = fields.text(column)?.trim() ?? '';
  if (text === '') throw new RowError(`the key column ${quoted(column)} is empty`);
  if (fields.isNested(column))
    throw new RowError(`the key column ${quoted(column)} holds an object or an array`);
  return text;
}
