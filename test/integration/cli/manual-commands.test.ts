import { describe, expect, it } from 'vitest';
import { invocationOf, parseCommand } from '../../support/cli/parse-command.js';
import { kvCommandsIn, proseOf, shellBlocksOf, USER_PAGES } from '../../support/docs/pages.js';

/** Operators paste from the sentences of these pages, so their commands must be complete. */
const RUNBOOKS = [
  'docs/reference/incidents.md',
  'docs/operating/operations.md',
  'docs/operating/deployment.md',
  'docs/operating/upgrading.md',
  'docs/reference/deployment.md',
  'docs/reference/older-releases.md',
  'docs/reference/operations.md',
];

/** Sample values for the placeholders that a flag would reject. */
const VALUES: Readonly<Record<string, string>> = {
  'HOST:PORT': '127.0.0.1:7400',
  "'$token'": '0000000000010000-0000000000000001',
  "'$context'": '00',
};

function commandsInBlocks(page: string): readonly string[] {
  return shellBlocksOf(page).flatMap(({ lines }) => lines.flatMap(kvCommandsIn));
}

function commandsInProse(page: string): readonly string[] {
  return [...proseOf(page).matchAll(/`([^`]+)`/g)]
    .flatMap(([, code = '']) => kvCommandsIn(code.replace(/\s+/g, ' ')))
    .filter((line) => !line.startsWith('kv COMMAND'));
}

async function parse(line: string): Promise<void> {
  // A context is read by another command, so a sample stands in for it.
  const filled = line.replace(/(?<=--causal-context )"\$\(.*/, '"$context"');
  await parseCommand(filled.replaceAll('"', "'").replace(/\S+/g, (word) => VALUES[word] ?? word));
}

/** A sentence may name a command or a flag without its arguments. */
async function checkNames(line: string): Promise<void> {
  const { command, argv } = await invocationOf(line);
  if (command === undefined) return;
  const flags = Object.entries({ ...command.baseFlags, ...command.flags });
  const known = flags.flatMap(([name, { char = '' }]) => [`--${name}`, `--no-${name}`, `-${char}`]);
  const unknown = argv.find(
    (word) => /^--?[a-z]/.test(word) && ![...known, '--help'].includes(word),
  );
  if (unknown !== undefined) throw new Error(`no such flag: ${unknown}`);
}

async function problemsOf(
  lines: readonly string[],
  check: (line: string) => Promise<void>,
): Promise<readonly string[]> {
  const problems: string[] = [];
  for (const line of new Set(lines))
    await check(line).catch((error: unknown) => problems.push(`${line}: ${String(error)}`));
  return problems;
}

describe('the commands in the manual', () => {
  it('are found in blocks and in sentences', () => {
    expect(USER_PAGES.flatMap(commandsInBlocks).length).toBeGreaterThan(300);
    expect(RUNBOOKS.flatMap(commandsInProse).length).toBeGreaterThan(50);
  });

  it.each(USER_PAGES)('parse in the blocks of %s', async (page) => {
    expect(await problemsOf(commandsInBlocks(page), parse)).toEqual([]);
  });

  it.each(RUNBOOKS)('parse in the sentences of %s', async (page) => {
    expect(await problemsOf(commandsInProse(page), parse)).toEqual([]);
  });

  it.each(USER_PAGES)('have real names and flags in the sentences of %s', async (page) => {
    expect(await problemsOf(commandsInProse(page), checkNames)).toEqual([]);
  });
});
