import { homedir } from 'node:os';
import { isAbsolute, join } from 'node:path';

/** The character that replaces invalid UTF-8 during decoding. */
const REPLACEMENT = '\uFFFD';

/**
 * Parses a user-supplied path and expands `~`, or returns advice if the path is invalid. A shell
 * expands `--dir ~/kv`, but not `--dir=~/kv`, quoted paths or paths in files.
 */
export function parsePath(text: string, home = homedir()): string | { readonly wanted: string } {
  if (text === '') return { wanted: 'specify a path' };
  if (text.includes('\0')) return { wanted: 'a path cannot contain a NUL byte' };
  if (text.includes(REPLACEMENT))
    return { wanted: 'some characters could not be decoded: write the path in UTF-8' };
  const tilde = process.platform === 'win32' ? /^~([^/\\]*)(.*)$/s : /^~([^/]*)(.*)$/s;
  const [, name, rest] = tilde.exec(text) ?? [];
  if (name === undefined || rest === undefined) return text;
  if (name !== '')
    return {
      wanted: `use the full path of ${name}'s home directory, or ./${text} for the literal name`,
    };
  if (!isAbsolute(home))
    return { wanted: 'the home directory (HOME) is unknown: use the full path' };
  return join(home, rest);
}

/** Returns an S3 server's URL in a form that can be compared, or advice if it is invalid. */
export function parseS3Endpoint(text: string): string | { readonly wanted: string } {
  if (/^https?:\/\/[^/\\@?#]+\/?$/i.test(text) && URL.canParse(text)) return new URL(text).origin;
  return { wanted: 'use a URL such as https://s3.example.com:9000, without a user or a bucket' };
}
