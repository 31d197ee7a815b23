import { shellQuote, shellWords } from '../stdx/shell-words.js';

/** The parts of a command definition needed to build advice. */
export interface KnownCommand {
  readonly id: string;
  readonly flags: Readonly<Record<string, unknown>>;
}

/** Completes a suggested command for pasting, or returns undefined to hide it. */
export type Advise = (command: string) => string | undefined;

/**
 * Commands that delete or stop something. Users paste advice, so it may only point to their help.
 */
const HARMFUL: ReadonlySet<string> = new Set([
  'cluster discard',
  'cluster recover',
  'compact stop',
  'delete',
  'dev down',
  'dev kill',
  'dev pause',
  'hints pause',
  'hints purge',
  'job cancel',
  'job pause',
  'namespace drop',
  'node decommission',
  'node drain',
  'node maintenance',
  'node remove',
  'node replace',
  'repair cancel',
  'siblings resolve',
]);

/** Flags that discard data or skip a confirmation. */
const HARMFUL_FLAGS = [
  '--accept-loss',
  '--confirm',
  '--delete',
  '--force',
  '--forget',
  '--fresh',
  '--yes',
];

/** Whether a command only shows, starts or resumes something. */
export function isHarmless(command: string): boolean {
  const typed = (shellWords(command) ?? []).slice(command.startsWith('npx ') ? 2 : 1);
  const end = typed.indexOf('--');
  const words = end === -1 ? typed : typed.slice(0, end);
  if (words.includes('--dry-run')) return true;
  if (words.some((word) => HARMFUL_FLAGS.includes(word))) return false;
  const id = `${words[0]} ${words[1]}`;
  if (id === 'node maintenance') return words.at(-1) === 'off';
  return !HARMFUL.has(id) && !HARMFUL.has(words[0] ?? '');
}

/**
 * Adds the user's `-e` to each suggested command so that it targets the same cluster. Other advice,
 * such as a flag to add, is unchanged.
 */
export function adviseWith(
  commands: readonly KnownCommand[],
  endpoint: string | undefined,
): Advise {
  return (command) => {
    if (!/^(?:npx )?kv /.test(command)) return command;
    if (!isHarmless(command)) return undefined;
    const words = shellWords(command);
    if (endpoint === undefined || words === undefined) return command;
    if (!takesEndpoint(words, commands)) return command;
    const end = words.indexOf('--');
    const at = end === -1 ? words.length : end;
    return [...words.slice(0, at), '-e', endpoint, ...words.slice(at)].map(shellQuote).join(' ');
  };
}

function takesEndpoint(words: readonly string[], commands: readonly KnownCommand[]): boolean {
  if (words.includes('-e') || words.includes('--endpoint')) return false;
  const typed = words.slice(words.indexOf('kv') + 1);
  const ids = [typed.slice(0, 2).join(':'), typed[0]];
  const command = ids.flatMap((id) => commands.find((one) => one.id === id) ?? [])[0];
  return command !== undefined && 'endpoint' in command.flags;
}

/** Completes hints for printing and drops the hidden ones. */
export function advised(hints: readonly string[], advise: Advise): readonly string[] {
  return hints.flatMap((hint) => advise(hint) ?? []);
}
