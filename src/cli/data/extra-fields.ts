import { nearest, quoted } from '../../stdx/nearest.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { listColumns } from './columns.js';
import { Doubt } from './file-errors.js';
import type { Fields } from './rows.js';
import type { FieldFlag } from './unused-fields.js';

/** The most fields that one message names. */
const NAMED_MAX = 12;

/** Returns the function that throws a Doubt for a field that is not `known`. `flagOf` may name another way on. */
export function fieldCheck(
  known: Iterable<string>,
  flagOf?: (fields: Fields, name: string) => FieldFlag | undefined,
): (fields: Fields) => void {
  const names = new Set(known);
  return (fields) => {
    const unknown = fields.names.filter((one) => !names.has(one)).slice(0, NAMED_MAX);
    if (unknown.length === 0) return;
    // A field that a flag can apply gets a message of its own.
    const flagged = unknown.find((one) => flagOf?.(fields, one) !== undefined);
    const named = flagged === undefined ? unknown : [flagged];
    const flag = flagged === undefined ? undefined : flagOf?.(fields, flagged);
    const fixes = named.flatMap((name) => {
      const near = nearest(name, [...names]);
      return near === undefined
        ? []
        : `rename ${named.length > 1 ? quoted(name) : 'it'} to ${quoted(near)}`;
    });
    const [noun, verb, them] = named.length > 1 ? ['fields', 'are', 'them'] : ['field', 'is', 'it'];
    const fix = flag ? `pass ${flag.typed}` : fixes.join(', ') || `remove ${them}`;
    const list = named.map((name) => name.replaceAll(',', '\\,')).join(',');
    throw new Doubt(
      `the ${noun} ${listColumns(named)} ${verb} unknown: ${fix}, or pass --ignore-fields ${shellQuote(list)}`,
      flag?.assumed ?? { ignoredFields: named },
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
