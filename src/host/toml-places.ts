import { parse } from 'smol-toml';

/** A source position. Line and column start at 1. */
export interface Place {
  readonly line: number;
  readonly column: number;
}

/** The position of a top-level TOML key and its value. */
export interface KeyPlace {
  readonly key: Place;
  /** The same as `key` for a table. */
  readonly value: Place;
}

/** Upper bound on the lines of one statement. */
const STATEMENT_LINES = 1000;
const PART = /(?:"(?:[^"\\]|\\.)*"|'[^']*'|[\w-]+)/.source;
/** Matches a key, possibly dotted or quoted, up to its value. */
const KEY = new RegExp(`^\\s*${PART}(?:\\s*\\.\\s*${PART})*\\s*=\\s*`);

/**
 * Locates each top-level key in a valid document with `\n` line endings. The parser reports no
 * positions, so this parses one statement at a time: the shortest run of lines that is a valid
 * document. That handles quoted keys, dotted keys and multi-line values.
 */
export function keyPlaces(text: string): ReadonlyMap<string, KeyPlace> {
  const places = new Map<string, KeyPlace>();
  const lines = text.split('\n');
  let inTable = false;
  let at = 0;
  while (at < lines.length) {
    const statement = statementAt(lines, at);
    if (statement === undefined) return places;
    const first = lines[at]!;
    const isTable = first.trimStart().startsWith('[');
    inTable ||= isTable;
    for (const key of isTable || !inTable ? statement.keys : []) {
      const begin = { line: at + 1, column: first.length - first.trimStart().length + 1 };
      const value = isTable ? begin.column : (KEY.exec(first)?.[0].length ?? 0) + 1;
      places.getOrInsert(key, { key: begin, value: { ...begin, column: value } });
    }
    at = statement.end;
  }
  return places;
}

/** Finds the shortest run of lines starting at `from` that parses on its own. */
function statementAt(
  lines: readonly string[],
  from: number,
): { readonly keys: readonly string[]; readonly end: number } | undefined {
  for (let end = from + 1; end <= lines.length && end - from <= STATEMENT_LINES; end++) {
    const document = parsed(lines.slice(from, end).join('\n'));
    if (document !== undefined) return { keys: Object.keys(document), end };
  }
  return undefined;
}

/** Parses TOML, or returns undefined if it is invalid. */
export function parsed(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    return parse(text);
  } catch {
    // Callers either try another text or already have the error.
    return undefined;
  }
}
