import type { Command } from '@oclif/core';
import { CONSISTENCY_LEVELS } from '../../core/consistency-level.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { cleanText } from '../output/show-key.js';

/** The names that the shell can complete. */
interface Vocabulary {
  readonly commands: readonly Pick<Command.Loadable, 'id' | 'flags' | 'args'>[];
  readonly namespaces: readonly string[];
  readonly nodes: readonly string[];
}

/** Returns the words that the last one of a line may become, and that word, as readline expects. */
export function completions(line: string, known: Vocabulary): [string[], string] {
  const words = line.replace(/^\s*(?:kv\s+)?(?:help\s+)?/, '').split(/\s+/);
  const last = words.pop() ?? '';
  const found = [...new Set(candidates(words, last, known))].filter((one) => one.startsWith(last));
  return [found.sort().map((one) => `${shellQuote(cleanText(one))} `), last];
}

function candidates(words: readonly string[], last: string, known: Vocabulary): readonly string[] {
  const { commands, namespaces, nodes } = known;
  const valuesOf = (name = ''): readonly string[] => {
    if (name.endsWith('consistency')) return CONSISTENCY_LEVELS;
    if (name === 'namespace' || name === 'use') return namespaces;
    return name === 'node' || name === 'with' ? nodes : [];
  };
  const [first] = words;
  if (first === undefined)
    return ['use', 'consistency', 'exit', ...commands.map(({ id }) => id.replace(/:.*/, ''))];
  const command =
    commands.find(({ id }) => id === words.slice(0, 2).join(':')) ??
    commands.find(({ id }) => id === first);
  const flags = Object.values(command?.flags ?? {}).filter(({ hidden }) => hidden !== true);
  if (last.startsWith('-')) return flags.map(({ name }) => `--${name}`);
  const before = words.at(-1) ?? '';
  const flag = flags.find(({ name, char }) => [`--${name}`, `-${char}`].includes(before));
  if (flag?.type === 'option') return flag.options ?? valuesOf(flag.name);
  const below = commands.filter(({ id }) => id.startsWith(`${words.join(':')}:`));
  if (below.length > 0) return below.map(({ id }) => id.replace(/.*:/, ''));
  if (command === undefined) return valuesOf(first);
  return Object.values(command.args).flatMap(
    ({ name, options }) => options ?? valuesOf(name === 'name' ? first : name),
  );
}
