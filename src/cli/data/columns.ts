import { badUsage } from '../../core/errors.js';
import { nearest, quoted } from '../../stdx/nearest.js';
import { RowError } from './file-errors.js';
import type { Fields } from './rows.js';

/** Maximum number of columns listed in a message. */
const LISTED = 12;
const WRAPPERS_MAX = 3;

/** A column, followed by the names of fields inside it. */
export type Path = readonly string[];

/** The columns of a table, and for JSON its first rows. */
export interface Columns {
  readonly columns: readonly string[];
  readonly sample: readonly Fields[];
}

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
  const advice = adviceOn(name, columns, 'columns');
  throw badUsage(`${flag}: there is no column ${quoted(name)}; ${advice}`);
}

function adviceOn(name: string, names: readonly string[], noun: string): string {
  const near = nearest(name, names);
  return near === undefined
    ? `the ${noun} are ${listColumns(names)}`
    : `did you mean ${quoted(near)}?`;
}

export function listColumns(columns: readonly string[]): string {
  const more = columns.length > LISTED ? ` and ${columns.length - LISTED} more` : '';
  return columns.slice(0, LISTED).map(quoted).join(', ') + more;
}

/** Splits `a.b[0][c]` or `a.b.0.c` into its names. `\.` is a dot in a name. */
export function parsePath(text: string): Path {
  return text
    .replaceAll(/\[([\w$]+)\]/g, '.$1')
    .split(/(?<!\\)\./)
    .map((name) => name.replaceAll('\\.', '.'));
}

/** Reverses `parsePath`. */
export function formatPath(path: Path): string {
  return path.map((name) => name.replaceAll('.', '\\.')).join('.');
}

/** Returns the names that any of the rows has. */
export function namesIn(rows: readonly Fields[]): readonly string[] {
  const names = new Set<string>();
  for (const fields of rows) for (const name of fields.names) names.add(name);
  return [...names];
}

/** Follows a path as far as any row has it. `names` are the fields at that point. */
function follow(
  wanted: Path,
  { columns, sample }: Columns,
): { readonly found: Path; readonly names: readonly string[] } {
  const found: string[] = [];
  let names = columns;
  let rows = sample;
  for (const part of wanted) {
    const name = findColumn(part, names);
    if (name === undefined) break;
    found.push(name);
    if (found.length === wanted.length) break;
    rows = rows.flatMap((fields) => unlessInvalid(() => fields.inside(name)) ?? []);
    names = namesIn(rows);
  }
  return { found, names };
}

/** Finds a column with this name, or else a field with this path. */
export function findPath(text: string, table: Columns): Path | undefined {
  const column = findColumn(text, table.columns);
  if (column !== undefined) return [column];
  const wanted = parsePath(text);
  const { found } = follow(wanted, table);
  return found.length === wanted.length ? found : undefined;
}

/** Whether the text names a column, and also leads to a nested field. */
export function hasTwoMeanings(text: string, table: Columns): boolean {
  const wanted = parsePath(text);
  if (wanted.length === 1 || findColumn(text, table.columns) === undefined) return false;
  return follow(wanted, table).found.length === wanted.length;
}

/** Like `findPath`. @throws KvError KV_USAGE naming `flag` and the fields that exist */
export function requirePath(flag: string, text: string, table: Columns): Path {
  const path = findPath(text, table);
  if (path !== undefined) return path;
  const wanted = parsePath(text);
  const { found, names } = follow(wanted, table);
  if (found.length === 0) return [requireColumn(flag, text, table.columns)];
  const missing = wanted[found.length] ?? '';
  const advice =
    names.length > 0
      ? adviceOn(missing, names, 'fields')
      : 'a path leads only through JSON objects and arrays';
  const message = `${flag}: ${quoted(formatPath(found))} has no field ${quoted(missing)}; ${advice}`;
  throw badUsage(message);
}

/** Returns the fields that hold the end of a path, and its name there. @throws RowError */
export function locate(row: Fields, path: Path): readonly [Fields | undefined, string] {
  let fields: Fields | undefined = row;
  for (let i = 0; i < path.length - 1; i++) fields = fields?.inside(path[i]!);
  return [fields, path[path.length - 1]!];
}

/** Returns the trimmed text at a path. It looks through MongoDB's `{"$date":…}` and DynamoDB's `{"N":…}`. */
export function scalarAt(row: Fields, path: Path): string {
  let [fields, name] = locate(row, path);
  for (let depth = 0; depth < WRAPPERS_MAX; depth++) {
    const inside = fields?.inside(name);
    const [only, other] = inside?.names ?? [];
    if (only === undefined || other !== undefined || !/^(?:\$\w+|[NS])$/.test(only)) break;
    [fields, name] = [inside, only];
  }
  return fields?.text(name)?.trim() ?? '';
}

/** Returns a name in lower case and without punctuation. */
export function plainName(name: string): string {
  return name.toLowerCase().replaceAll(/[^a-z\d]/g, '');
}

/** Previews the first rows. A bad one is rejected later, when it is imported. */
export function unlessInvalid<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof RowError) return undefined;
    throw error;
  }
}
