import { findPath, parsePath, requirePath, scalarAt, type Path } from './columns.js';
import type { Input } from './input.js';
import type { Fields } from './rows.js';
import type { Table } from './table.js';

/** A column that a flag names, and that a row may leave out. */
export interface OptionalColumn {
  readonly name: string;
  readonly path: Path;
  /** Returns a row's text, which is empty if the row has none. */
  readonly cell: (row: Fields) => string;
}

/**
 * Finds a column. JSON may have it only in a late row, so the input notes whether any row had it.
 * @throws KvError KV_USAGE if the header of a table lacks it
 */
export function optionalColumn(
  input: Input,
  { layout, sample }: Table,
  { flag, name }: { readonly flag: string; readonly name: string },
): OptionalColumn {
  const table = { columns: layout.columns, sample };
  const found =
    layout.separator === undefined ? findPath(name, table) : requirePath(flag, name, table);
  const path = found ?? parsePath(name);
  const hasColumn = (input.sample.hasColumn ??= new Map());
  if (hasColumn.get(name) !== true) hasColumn.set(name, found !== undefined);
  const cell = (row: Fields): string => {
    const text = scalarAt(row, path);
    if (found === undefined && text !== '') hasColumn.set(name, true);
    return text;
  };
  return { name, path, cell };
}
