import { fileURLToPath } from 'node:url';
import { stripVTControlCharacters } from 'node:util';
import { Config } from '@oclif/core';
import { expect, it } from 'vitest';
import { KvHelp } from '../../../src/cli/kv-help.js';
import { parseCommand } from '../../support/cli/parse-command.js';

const config = await Config.load(fileURLToPath(new URL('../../..', import.meta.url)));
const ids = config.commands.map(({ id }) => id);

async function help(...words: string[]): Promise<string> {
  let text = '';
  class Captured extends KvHelp {
    protected override log(page: string): void {
      text += `${stripVTControlCharacters(page)}\n`;
    }
  }
  await new Captured(config, { maxWidth: 80 }).showHelp(words);
  return text;
}

it('lists every command or its topic once, with a summary of one line', async () => {
  const text = await help();
  const listed = text.match(/(?<=^ {2})[a-z]+(?= {2,}\w)/gm);
  expect(listed?.sort()).toEqual([...new Set(ids.map((id) => id.replace(/:.*/, '')))].sort());
  expect(text).not.toMatch(/^ {3}|^.{81}/m);
});

it('gives examples that parse', async () => {
  const examples = (await help()).match(/(?<=^ {2})kv [a-z].*?(?= {2})/gm) ?? [];
  expect(examples).toHaveLength(5);
  for (const example of examples) await parseCommand(example);
});

it('leaves the commands as they were, for the shell', async () => {
  expect(await help('node')).toContain('node join');
  await help('ring', 'show');
  expect(config.commands.map(({ id }) => id)).toEqual(ids);
});

it('leads with a dozen commands of daily work', async () => {
  expect((await help()).split('\n\n')[2]).toMatch(/^DAILY WORK(\n.+){12}$/);
});

it.each([
  ['repair', 'list'],
  ['backup', 'cancel'],
])('does not list the older kv %s %s, which keeps its own help', async (topic, verb) => {
  expect(await help(topic)).not.toContain(`${topic} ${verb}`);
  expect(await help(topic, verb)).toContain(`kv ${topic} ${verb}`);
});
