import { nearest, quoted } from '../../stdx/nearest.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { Doubt } from './file-errors.js';
import type { Fields } from './rows.js';

/** Returns the function that throws a Doubt for a field that is not `known`. `flagOf` may name another way on. */
export function fieldCheck(
  known: Iterable<string>,
  flagOf?: (fields: Fields, name: string) => string | undefined,
): (fields: Fields) => void {
  const names = new Set(known);
  return (fields) => {
    const name = fields.names.find((one) => !names.has(one));
    if (name === undefined) return;
    const flag = flagOf?.(fields, name);
    const near = nearest(name, [...names]);
    const fix = flag ? `pass ${flag}` : near ? `rename it to ${quoted(near)}` : 'remove it';
    throw new Doubt(
      `the field ${quoted(name)} is unknown: ${fix}, or pass --ignore-fields ${shellQuote(name)}`,
    );
  };
}

/** Says why a record does not belong in a namespace, if it names another. */
export function namespaceMismatch(fields: Fields, namespace: string): string | undefined {
  const own = fields.text('namespace');
  if (!own || own === namespace) return undefined;
  return `the key is from namespace ${quoted(own)}, not ${quoted(namespace)}: pass -n ${shellQuote(own)}`;
}

export function without(row: Fields, hidden: readonly string[]): Fields {
  if (hidden.length === 0) return row;
  return renamed(row, (name) => (hidden.includes(name) ? undefined : name));
}

/** Takes the text of each field from the one that `sourceOf` names, and hides those without one. */
export function renamed(row: Fields, sourceOf: (name: string) => string | undefined): Fields {
  return {
    names: row.names.filter((name) => sourceOf(name) !== undefined),
    text: (name) => {
      const source = sourceOf(name);
      return source === undefined ? undefined : row.text(source);
    },
    isText: (name) => row.isText(name),
    isNested: (name) => row.isNested(name),
    inside: (name) => row.inside(name),
    json: () => row.json(),
  };
}
