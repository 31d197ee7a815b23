import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Command } from '@oclif/core';
import { errorCode } from '../../stdx/as-error.js';
import { replaceQuoted, type ShellWord } from '../../stdx/shell-words.js';
import { fileError } from '../data/file-errors.js';

const PATH_ARGUMENTS = ['file', 'dir', 'path', 'command'];
const LIMITS = { timeout: 60_000, maxBuffer: 64 * 1024 * 1024 };

/**
 * Returns a command's arguments, with `~`, `*`, `?` and `[...]` expanded in those that name files.
 * Keys and values stay as they are, so that `delete *` does not depend on the working directory.
 * @throws KvError KV_IO_FAILED
 */
export async function expandPaths(
  words: readonly ShellWord[],
  command: Pick<Command.Loadable, 'flags' | 'args'>,
): Promise<readonly string[]> {
  const names = Object.keys(command.args);
  const isBatch = 'batch' in command.flags && words.some(({ text }) => text === '--batch');
  const expanded: (readonly string[])[] = [];
  let position = 0;
  let takesFlags = true;
  let awaiting: Command.Flag.Cached | undefined;
  for (const word of words) {
    let isPath = false;
    if (awaiting?.type === 'option') {
      isPath = /FILE|DIR/.test(String(awaiting.helpValue));
      awaiting = undefined;
    } else if (takesFlags && /^-./.test(word.text)) {
      takesFlags = word.text !== '--';
      awaiting = Object.values(command.flags).find(({ name, char }) =>
        [`--${name}`, `-${char}`].includes(word.text),
      );
    } else isPath = isBatch || PATH_ARGUMENTS.includes(names[position++] ?? names.at(-1) ?? '');
    expanded.push(isPath ? await expandPath(word) : [word.text]);
  }
  return expanded.flat();
}

/** Asks sh, which alone knows its patterns and users exactly. Without sh, the word is unchanged. */
async function expandPath({ source, text }: ShellWord): Promise<readonly string[]> {
  if (!/^~|[*?[]/.test(text) || text.includes('\0')) return [text];
  try {
    const script = String.raw`printf '%s\0' ${asPattern(source)}`;
    const { stdout } = await promisify(execFile)('/bin/sh', ['-c', script], LIMITS);
    return stdout.split('\0').slice(0, -1);
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return [text];
    throw fileError(`expand ${text}`, error);
  }
}

/** Quotes all of a word except its unquoted pattern characters, so that sh can run no part of it. */
function asPattern(source: string): string {
  // The word has no NUL, so that can mark where the quoted parts go.
  const quoted: string[] = [];
  const bare = replaceQuoted(source, (text) => {
    quoted.push(`'${text.replaceAll("'", String.raw`'\''`)}'`);
    return '\0';
  });
  return bare.replace(/[^\w*?[\]!^~/.:+\u0080-\uffff-]/g, (character) =>
    character === '\0' ? (quoted.shift() ?? '') : `\\${character}`,
  );
}
