import type { Command, Hook } from '@oclif/core';
import { badUsage, type KvError } from '../../core/errors.js';
import { inertJson } from '../../stdx/inert-text.js';
import { editDistance } from '../../stdx/nearest.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { earlyFlags } from '../early-flags.js';
import { colourPaint, plainPaint, wantsColour } from '../output/colour.js';
import { errorEnvelope } from '../output/envelope.js';
import { terminalText } from '../output/terminal-text.js';
import { isHarmless } from './advice.js';
import { errorText } from './error-text.js';
import { commandOfOthers, listsKeys } from './synonyms.js';

/** Maximum number of equally likely commands to suggest. */
const SUGGESTIONS = 3;

type Commands = readonly Pick<Command.Loadable, 'id' | 'hidden' | 'args'>[];

/** A command line whose command is unknown. */
export interface TypedLine {
  /** Words before the first flag. */
  readonly words: readonly string[];
  /** The first flag and everything after it. */
  readonly rest: readonly string[];
  /** Whether the user asked for help. */
  readonly wantsHelp: boolean;
}

/** A likely intended command, and the number of typed words that it replaces. */
interface Suggestion {
  readonly id: string;
  readonly count: number;
  /** Whether the typed arguments can be reused. */
  readonly keepsArguments: boolean;
}

/** Suggests the closest command on standard error and exits with 2. */
export const commandNotFound: Hook.CommandNotFound = async function ({ id, argv, config }) {
  const words = id.startsWith('-') ? [] : id.split(':');
  const rest = id.startsWith('-') ? [id, ...(argv ?? [])] : (argv ?? []);
  reportUnknown({ words, rest, wantsHelp: false }, config.commands);
};

/** Prints an unknown-command error in the standard format and sets the exit code. */
export function reportUnknown(line: TypedLine, commands: Commands): void {
  const error = unknownCommand(line, commands);
  const { exit } = error.row;
  const early = earlyFlags(line.rest);
  const { stdout, stderr } = process;
  if (early.format === 'json' || early.format === 'ndjson') {
    const document = errorEnvelope(line.words.join(' '), { error, exit }, Date.now());
    stdout.write(
      `${inertJson(JSON.stringify(document, undefined, early.format === 'json' ? 2 : 0))}\n`,
    );
    stderr.write(terminalText(`Error: ${error.message}\n`, stderr));
  } else {
    const paint = wantsColour(early.colour, stderr, process.env) ? colourPaint : plainPaint;
    const options = { width: 80, paint, writes: false, debug: false };
    stderr.write(terminalText(errorText(error, options), stderr));
  }
  process.exitCode = exit;
}

/** Builds the usage error for an unknown command, with suggested corrections. */
export function unknownCommand(line: TypedLine, commands: Commands): KvError {
  const { words, rest } = line;
  const [first] = words;
  if (first === undefined) return flagsFirst(rest, commands);
  const parent = longestCommand(words, commands);
  if (parent !== undefined && !commands.some(({ id }) => id.startsWith(`${parent}:`))) {
    const typed = parent.replaceAll(':', ' ');
    const extra = words.slice(parent.split(':').length).join(' ');
    return usage(`unexpected argument: ${extra} (kv ${typed} takes none)`, [`kv help ${typed}`]);
  }
  const known = commands.filter(({ hidden }) => !hidden);
  if (listsKeys(first))
    return usage(`kv ${first} is not a command; kv scan lists keys`, [
      'kv scan --keys',
      'kv namespace list',
      'kv node list',
    ]);
  const suggestion = suggestionsFor(words, known);
  const isTopic = known.some(({ id }) => id.startsWith(`${first}:`));
  if (suggestion.length === 0) {
    const wrong = words.slice(0, isTopic ? 2 : 1).join(' ');
    return usage(`kv ${wrong} is not a command`, [isTopic ? `kv help ${first}` : 'kv help']);
  }
  const count = Math.max(...suggestion.map((one) => one.count));
  const names = suggestion.map(({ id }) => `kv ${id.replaceAll(':', ' ')}`);
  return usage(
    `kv ${words.slice(0, count).join(' ')} is not a command; did you mean ${names.join(' or ')}?`,
    suggestion.map((one) => corrected(line, one, known)),
  );
}

function usage(message: string, hints: readonly string[]): KvError {
  return badUsage(message, { hints });
}

/** Reports flags placed before the command name, other than those that the launcher moves. */
function flagsFirst(rest: readonly string[], commands: Commands): KvError {
  const [flag = ''] = rest;
  if (rest.length === 1 && (flag === '-v' || flag === '--verbose'))
    return usage(`kv ${flag} is not a command; kv --version prints the version`, ['kv --version']);
  const at = rest.findIndex((word) =>
    commands.some(({ id }) => id === word || id.startsWith(`${word}:`)),
  );
  const line = `kv ${[...rest.slice(at), ...rest.slice(0, at)].map(shellQuote).join(' ')}`;
  return usage(`${flag} is in the wrong place: flags go after the command`, [
    at > 0 && isHarmless(line) ? line : 'kv help',
  ]);
}

/**
 * Rewrites the line with the suggested command. Keeps the arguments unless that command takes none.
 */
function corrected(
  { words, rest, wantsHelp }: TypedLine,
  suggestion: Suggestion,
  commands: Commands,
): string {
  const name = suggestion.id.replaceAll(':', ' ');
  const places = Object.values(commands.find(({ id }) => id === suggestion.id)?.args ?? {});
  const operands = places.length === 0 ? [] : words.slice(suggestion.count);
  const line = `kv ${[name, ...[...operands, ...rest].map(shellQuote)].join(' ')}`;
  const fits =
    operands.length >= places.filter(({ required }) => required).length &&
    (operands.length <= places.length || places.some(({ multiple }) => multiple));
  return !wantsHelp && suggestion.keepsArguments && fits && isHarmless(line)
    ? line
    : `kv help ${name}`;
}

function longestCommand(words: readonly string[], commands: Commands): string | undefined {
  for (let count = words.length - 1; count > 0; count--) {
    const id = words.slice(0, count).join(':');
    if (commands.some((command) => command.id === id)) return id;
  }
  return undefined;
}

/**
 * Finds likely commands: the equivalent of another tool's command, or else the closest by edit
 * distance.
 */
function suggestionsFor(words: readonly string[], commands: Commands): readonly Suggestion[] {
  const known = commandOfOthers(words);
  if (known !== undefined) return [{ ...known, id: known.id.replaceAll(' ', ':') }];
  const topic = `${words[0]}:`;
  const inTopic = commands.filter(({ id }) => id.startsWith(topic));
  const near = (inTopic.length > 0 ? inTopic : commands)
    .map(({ id }) => ({ id, keepsArguments: true, ...distanceOf(words, id, inTopic.length > 0) }))
    .sort((a, b) => a.distance - b.distance || (a.id < b.id ? -1 : 1));
  const best = near[0]?.distance ?? Infinity;
  return near.filter(({ distance }) => distance === best && best < Infinity).slice(0, SUGGESTIONS);
}

/**
 * Returns the edit distance between the words and a command, or Infinity if they are too different.
 * `owners` also matches `ring owners`. If the first word is a valid topic, only the second is
 * compared.
 */
function distanceOf(
  words: readonly string[],
  id: string,
  isInTopic: boolean,
): { readonly distance: number; readonly count: number } {
  const parts = id.split(':');
  if (isInTopic) return { distance: within(words[1] ?? '', parts[1] ?? ''), count: 2 };
  const whole = within(words.slice(0, parts.length).join(' '), parts.join(' '));
  const last = within(words[0] ?? '', parts.at(-1) ?? '') + 1;
  return parts.length === 1 || whole <= last
    ? { distance: whole, count: Math.min(parts.length, words.length) }
    : { distance: last, count: 1 };
}

function within(typed: string, name: string): number {
  const distance = editDistance(typed.toLowerCase(), name);
  return distance <= Math.max(1, Math.floor(typed.length / 4)) ? distance : Infinity;
}
