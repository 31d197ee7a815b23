import { Errors } from '@oclif/core';
import { badUsage, KvError } from '../../core/errors.js';
import { nearest } from '../../stdx/nearest.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { isHarmless } from './advice.js';
import { flagOfOthers } from './synonyms.js';

/** The command line and accepted flags, used to suggest corrections. */
export interface Accepts {
  /** For example, `ring owners`. */
  readonly command: string;
  /** The arguments after the command name. */
  readonly argv: readonly string[];
  readonly flags: Readonly<Record<string, { readonly char?: string | undefined }>>;
}

/** The fields that distinguish oclif's parse errors, whose classes are not exported. */
interface ParseErrorFields {
  readonly message: string;
  readonly flags?: readonly string[];
  readonly args?: readonly { readonly name?: string }[] | readonly string[];
}

/**
 * Converts an oclif parse error to KV_USAGE with a suggested correction. Returns undefined for
 * other errors.
 */
export function usageError(thrown: unknown, accepts: Accepts): KvError | undefined {
  if (thrown instanceof KvError) return unwrapped(thrown);
  if (!(thrown instanceof Errors.CLIError) || thrown instanceof Errors.ExitError) return undefined;
  const hints = [corrected(thrown, accepts) ?? `kv help ${accepts.command}`.trimEnd()];
  return badUsage(messageOf(thrown, accepts), { hints, cause: thrown });
}

/** Strips oclif's wrapper text from an error thrown by a flag parser. */
function unwrapped(thrown: KvError): KvError | undefined {
  const own = /^Parsing --\S+ \n\t([^]*)\nSee more help with --help$/.exec(thrown.message)?.[1];
  return own === undefined ? undefined : new KvError(thrown.code, own, { cause: thrown });
}

function messageOf(thrown: ParseErrorFields, accepts: Accepts): string {
  const unknown = thrown.flags?.[0];
  if (thrown.message.startsWith('Nonexistent flag') && unknown !== undefined)
    return unknownFlag(unknown, accepts);
  const names = (thrown.args ?? []).map((arg) =>
    typeof arg === 'string' ? arg : (arg.name ?? ''),
  );
  if (thrown.message.startsWith('Unexpected argument'))
    return `unexpected ${names.length === 1 ? 'argument' : 'arguments'}: ${names.join(' ')}; text with spaces needs quotes`;
  const flag = /Missing required flag (\S+)/.exec(thrown.message)?.[1];
  if (flag !== undefined) return `missing ${flag.startsWith('-') ? flag : `--${flag}`}`;
  if (thrown.message.startsWith('Missing'))
    return `missing ${names.map((name) => name.toUpperCase()).join(' ')}`;
  const excluded = /(--[\w-]+)\S* cannot also be provided when using (--[\w-]+)/.exec(
    thrown.message,
  );
  if (excluded !== null) return `${excluded[1]!} and ${excluded[2]!} cannot be used together`;
  const needed = /All of the following must be provided when using (--[\w-]+): (--[\w-]+)/.exec(
    thrown.message,
  );
  if (needed !== null) return `${needed[1]!} needs ${needed[2]!}`;
  return lowerFirst(firstParagraph(thrown.message));
}

function unknownFlag(word: string, { flags }: Accepts): string {
  const name = word.replace(/=.*$/, '');
  if ((name === '--yes' || name === '-y') && 'confirm' in flags)
    return `unknown flag ${name}: this command is confirmed by name, with --confirm NAME`;
  if (name === '--confirm' && 'yes' in flags)
    return 'unknown flag --confirm: this command is confirmed with --yes';
  if (!name.startsWith('--')) {
    const isWord = /^-[^-]{2,}/.test(name);
    return `unknown flag ${name}${isWord ? ': put arguments that start with - after --' : ''}`;
  }
  const others = flagOfOthers(name);
  const suggestion =
    nearest(name.slice(2), Object.keys(flags)) ?? (others && flags[others] && others);
  return `unknown flag ${name}${suggestion === undefined ? '' : ` (did you mean --${suggestion}?)`}`;
}

/** Returns the command line with one mistyped flag corrected, or undefined if more is wrong. */
function corrected({ flags: unknown }: ParseErrorFields, accepts: Accepts): string | undefined {
  const [word = ''] = unknown ?? [];
  if (unknown?.length !== 1 || !word.startsWith('--')) return undefined;
  const name = word.replace(/=.*$/, '');
  const suggestion = nearest(name.slice(2), Object.keys(accepts.flags));
  if (suggestion === undefined) return undefined;
  const words = accepts.argv.map((typed) =>
    typed === name || typed.startsWith(`${name}=`)
      ? `--${suggestion}${typed.slice(name.length)}`
      : typed,
  );
  const line = `kv ${accepts.command} ${words.map(shellQuote).join(' ')}`;
  return isHarmless(line) ? line : undefined;
}

/** Joins oclif's message into one line and drops its pointer to --help, which the hints replace. */
function firstParagraph(message: string): string {
  return message
    .replace(/\n*See more help with --help$/, '')
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
    .join(' ');
}

function lowerFirst(text: string): string {
  return text.slice(0, 1).toLowerCase() + text.slice(1);
}
