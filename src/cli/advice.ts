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
 * Adds the user's `-e` and `-n` to each suggested command so that it targets the same cluster and
 * namespace. Other advice, such as a flag to add, is unchanged.
 */
export function adviseWith(
  commands: readonly KnownCommand[],
  endpoint: string | undefined,
  namespace?: string,
): Advise {
  return (command) => {
    if (!/^(?:npx )?kv /.test(command)) return command;
    if (!isHarmless(command)) return undefined;
    const words = shellWords(command);
    if (words === undefined) return command;
    const end = words.indexOf('--');
    const head = end === -1 ? words : words.slice(0, end);
    const flags = flagsOf(head, commands);
    const missing = (name: string, short: string, value: string | undefined): readonly string[] =>
      value === undefined || !(name in flags) || head.includes(short) || head.includes(`--${name}`)
        ? []
        : [short, value];
    const added = [
      ...missing('namespace', '-n', namespace),
      ...missing('endpoint', '-e', endpoint),
    ];
    if (added.length === 0) return command;
    return [...head, ...added, ...words.slice(head.length)].map(shellQuote).join(' ');
  };
}

function flagsOf(
  words: readonly string[],
  commands: readonly KnownCommand[],
): KnownCommand['flags'] {
  const typed = words.slice(words.indexOf('kv') + 1);
  const ids = [typed.slice(0, 2).join(':'), typed[0]];
  return ids.flatMap((id) => commands.find((one) => one.id === id) ?? [])[0]?.flags ?? {};
}

/** Completes hints for printing and drops the hidden ones. */
export function advised(hints: readonly string[], advise: Advise): readonly string[] {
  return hints.flatMap((hint) => advise(hint) ?? []);
}
