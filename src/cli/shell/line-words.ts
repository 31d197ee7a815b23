import { badUsage } from '../../core/errors.js';
import { firstCommand, replaceQuoted, type ShellWord } from '../../stdx/shell-words.js';

/** The start of what sh would replace by a variable's value or a command's output. */
const SUBSTITUTION = /\$[\w{(]|`/;

/**
 * Splits a command of the shell into words, without a comment or a leading `kv`. It refuses
 * operators, because `delete a; get b` would otherwise delete three keys.
 * @throws KvError KV_USAGE
 */
export function lineWords(line: string): readonly ShellWord[] {
  const { words, end } = firstCommand(line);
  if (/[^\r\n]/.test(line.slice(end)))
    throw badUsage('a quote is not closed, or the line ends in a backslash');
  const bare = words
    .map(({ source }) => replaceQuoted(source, (_, part) => part.charAt(0)))
    .join(' ');
  const [operator] = /[;|]|&&|(?<![^ ])(?:[<&]|\d?>)/.exec(bare) ?? [];
  if (operator !== undefined)
    throw badUsage(
      `the shell has no ${operator} operator: give one command a line, or quote the text`,
    );
  if (/[{[]"/.test(bare))
    throw badUsage('JSON would lose its double quotes: put it in single quotes');
  if (words.some(hasSubstitution))
    throw badUsage('the shell has no variables: put text with $ or ` in single quotes');
  const first = words[0]?.text;
  return words.slice(first === 'npx' ? 2 : Number(first === 'kv'));
}

/** Whether sh would put a variable or the output of a command into a word. */
function hasSubstitution({ source }: ShellWord): boolean {
  return SUBSTITUTION.test(
    replaceQuoted(source, (_, part) => (part.startsWith('"') ? part.replace(/\\[^]/g, ' ') : ' ')),
  );
}
