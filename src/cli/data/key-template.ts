import { quoted } from '../../stdx/nearest.js';
import { formatPath, locate, type Path } from './columns.js';
import { RowError } from './file-errors.js';
import { checkedKey, decodeBytes } from './records.js';
import type { Fields } from './rows.js';

/** The innermost braces name a column, so `{{user}}:cart` puts a hash tag around one. */
const PLACEHOLDER = /(?<!\\)\{([^{}]+)\}/;

/** Returns the columns that a value of --key names. */
export function templateColumns(template: string): readonly string[] {
  return partsOf(template).filter((_, i) => i % 2 === 1);
}

/**
 * Returns a function that builds the key of a row, or throws RowError. With an encoding, each column
 * is decoded as it stands. Without one, it loses the spaces around it.
 */
export function compileKey(
  template: string,
  pathOf: (column: string) => Path,
  encoding?: string,
): (fields: Fields) => Uint8Array {
  const parts = partsOf(template).map((part, i) =>
    i % 2 === 0 ? part.replaceAll(/\\([{}])/g, '$1') : pathOf(part),
  );
  if (encoding !== undefined)
    return (fields) => {
      const bytesOf = (part: string | Path): Uint8Array =>
        typeof part === 'string'
          ? Buffer.from(part)
          : decodeBytes('key', keyPart(fields, part), encoding);
      return checkedKey(Buffer.concat(parts.map(bytesOf)));
    };
  return (fields) => {
    let key = '';
    for (const part of parts) key += typeof part === 'string' ? part : keyPart(fields, part).trim();
    return checkedKey(decodeBytes('key', key));
  };
}

/** Returns literal text and column names in turn. */
function partsOf(template: string): readonly string[] {
  return PLACEHOLDER.test(template) ? template.split(PLACEHOLDER) : ['', template];
}

function keyPart(row: Fields, path: Path): string {
  const [fields, name] = locate(row, path);
  const isNested = fields?.isNested(name) === true;
  const text = isNested ? '' : (fields?.text(name) ?? '');
  if (text.trim() !== '') return text;
  const subject = `the key column ${quoted(path.join('.'))}`;
  if (!isNested) throw new RowError(`${subject} is empty`);
  const [inner] = fields.inside(name)?.names ?? [];
  const advice =
    inner === undefined
      ? ''
      : `: name a field inside it, such as ${quoted(formatPath([...path, inner]))}`;
  throw new RowError(`${subject} holds an object or an array${advice}`);
}
