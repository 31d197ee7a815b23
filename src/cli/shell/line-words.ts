import { KvError } from '../../core/errors.js';
import { shellWords } from '../../stdx/shell-words.js';

const QUOTED = /'[^']*'|"(?:[^"\\]|\\[^])*"|\\[^]/g;

/**
 * Splits a line of the shell into words, without a comment or a leading `kv`. It refuses operators,
 * because `delete a; get b` would otherwise delete three keys.
 * @throws KvError KV_USAGE
 */
export function lineWords(line: string): readonly string[] {
  const masked = line.replace(QUOTED, (part) => part.charAt(0).padEnd(part.length, '_'));
  const bare = masked.replace(/(?<!\S)#[^]*/, '');
  const words = shellWords(line.slice(0, bare.length));
  if (words === undefined) throw usage('a quote is not closed, or the line ends in a backslash');
  const [operator] = /[;|]|&&|(?<!\S)(?:[<&]|\d?>)/.exec(bare) ?? [];
  if (operator !== undefined)
    throw usage(
      `the shell has no ${operator} operator: give one command a line, or quote the text`,
    );
  if (/[{[]"/.test(bare)) throw usage('JSON would lose its double quotes: put it in single quotes');
  return words.slice(words[0] === 'npx' ? 2 : Number(words[0] === 'kv'));
}

function usage(message: string): KvError {
  return new KvError('KV_USAGE', message);
}
