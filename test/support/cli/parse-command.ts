import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Parser, type Command } from '@oclif/core';
import { shellWords } from '../../../src/stdx/shell-words.js';

const folder = fileURLToPath(new URL('../../../src/commands/', import.meta.url));

/** The file of each command, by its id, such as `job:show`. */
export const COMMAND_FILES: ReadonlyMap<string, string> = new Map(
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .map((file) => [file.replace(/(?:\/index)?\.ts$/, '').replaceAll('/', ':'), file]),
);
const TOPICS = new Set([...COMMAND_FILES.keys()].map((id) => id.split(':')[0]));

interface Loaded {
  readonly default: typeof Command;
}

/** What a command line names, and the words after the name. */
interface Invocation {
  /** Undefined for a topic, or for kv itself. */
  readonly command: typeof Command | undefined;
  readonly argv: readonly string[];
}

/** @throws Error if the line names no command or topic */
export async function invocationOf(line: string): Promise<Invocation> {
  const words = shellWords(line);
  if (words === undefined) throw new Error(`a quote is not closed: ${line}`);
  const typed = words.slice(words.indexOf('kv') + 1);
  const names = typed[0] === 'help' ? typed.slice(1) : typed;
  for (const count of [2, 1]) {
    const file = COMMAND_FILES.get(names.slice(0, count).join(':'));
    if (file === undefined) continue;
    const { default: command } = (await import(`${folder}${file}`)) as Loaded;
    return { command, argv: names === typed ? names.slice(count) : ['--help'] };
  }
  const argv = TOPICS.has(names[0]) ? names.slice(1) : names;
  if (argv.some((word) => word !== '--version' && word !== '--help'))
    throw new Error(`no such command: ${line}`);
  return { command: undefined, argv };
}

/** Parses a command line as the program would, without running it. @throws Error if it is invalid */
export async function parseCommand(line: string): Promise<void> {
  const { command, argv } = await invocationOf(line);
  if (command === undefined || argv.includes('--help')) return;
  const flags = { ...command.baseFlags, ...command.flags };
  await Parser.parse([...argv], { args: command.args, flags });
}
