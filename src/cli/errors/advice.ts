import { shellQuote, shellWords } from '../../stdx/shell-words.js';

/** The parts of a command definition needed to build advice. */
export interface KnownCommand {
  readonly id: string;
  readonly flags: Readonly<Record<string, { readonly type: string }>>;
}

/** Flag values by long name. */
export type GivenFlags = Readonly<Record<string, string | undefined>>;

/** Completes a suggested command for pasting, or returns undefined to hide it. */
export type Advise = (command: string) => string | undefined;

/**
 * Commands that delete or stop something. Users paste advice, so it may only point to their help.
 */
const HARMFUL: ReadonlySet<string> = new Set([
  'backup cancel',
  'backup delete',
  'cluster discard',
  'cluster recover',
  'cluster restart',
  'compact cancel',
  'context remove',
  'dc abandon',
  'dc retire',
  'delete',
  'dev down',
  'dev kill',
  'dev pause',
  'hints pause',
  'hints purge',
  'job cancel',
  'job pause',
  'namespace accept-copy',
  'namespace drop',
  'node decommission',
  'node drain',
  'node maintenance',
  'node remove',
  'node replace',
  'repair cancel',
  'security revoke',
  'siblings resolve',
  'snapshot close',
  'user delete',
  'user disable',
  'user revoke',
  'user revoke-certs',
]);

/** Flags that discard data or skip a confirmation. */
const HARMFUL_FLAGS = [
  '--accept-loss',
  '--accept-rollback',
  '--confirm',
  '--delete',
  '--force',
  '--forget',
  '--fresh',
  '--mend',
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
  // It asks before it cuts a client off. The other stages can remove protection.
  if (id === 'security stage') return words[2] === 'required';
  if (id === 'node maintenance') return words.at(-1) === 'off';
  return !HARMFUL.has(id) && !HARMFUL.has(words[0] ?? '');
}

/**
 * Adds the user's flags to each suggested command so that it targets the same cluster and namespace
 * with the same login. Other advice, such as a flag to add, is unchanged.
 */
export function adviseWith(commands: () => readonly KnownCommand[], given: GivenFlags): Advise {
  return (command) => {
    if (!/^(?:npx )?kv /.test(command)) return command;
    if (!isHarmless(command)) return undefined;
    const words = shellWords(command);
    // A mirror names both of its clusters, and the user's flags may belong to the other one.
    if (words === undefined || words[1] === 'mirror') return command;
    const end = words.indexOf('--');
    const head = end === -1 ? words : words.slice(0, end);
    const flags = flagsOf(head, commands());
    const isMissing = (name: string): boolean =>
      flags[name]?.type === 'option' && !head.includes(spelt(name)) && !head.includes(`--${name}`);
    const added = flagWords(given, isMissing);
    if (added.length === 0) return command;
    return [...head, ...added, ...words.slice(head.length)].map(shellQuote).join(' ');
  };
}

/** Spells flags as the words of a command line. */
export function flagWords(
  given: GivenFlags,
  isWanted: (name: string) => boolean = () => true,
): readonly string[] {
  return Object.entries(given).flatMap(([name, value]) =>
    value !== undefined && isWanted(name) ? [spelt(name), value] : [],
  );
}

function spelt(name: string): string {
  return name === 'namespace' || name === 'endpoint' ? `-${name.charAt(0)}` : `--${name}`;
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
