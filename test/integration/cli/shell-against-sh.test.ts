import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import type { Command } from '@oclif/core';
import * as fc from 'fast-check';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Input } from '../../../src/cli/data/input.js';
import { expandPaths } from '../../../src/cli/shell/expand-paths.js';
import { lineWords } from '../../../src/cli/shell/line-words.js';
import { scriptCommands } from '../../../src/cli/shell/script-commands.js';
import { temporaryDir } from '../../support/temporary-dir.js';

const { commands: COMMANDS } = JSON.parse(
  readFileSync(new URL('../../../oclif.manifest.json', import.meta.url), 'utf8'),
) as { commands: Record<string, Command.Loadable> };

/** Returns the arguments that sh gives to each command `p` of a script. */
function wordsInSh(script: string, flags = ''): readonly (readonly string[])[] {
  const input = `p() { for w; do printf '%s\\0' "$w"; done; printf '\\1'; }\n${flags}\n${script}`;
  const printed = execFileSync('sh', [], { input, encoding: 'utf8' }).split('\x01').slice(0, -1);
  return printed.map((command) => command.split('\0').slice(0, -1));
}

const textOf = (...units: string[]): fc.Arbitrary<string> =>
  fc.string({ unit: fc.constantFrom(...units), maxLength: 4 });
const PLAIN = ['a', 'é', '😀', '=', '*', '!', '\u00a0', '\u3000', '\u2028', '\ufeff', '\v', '\f'];
const SPECIAL = [' ', '\t', '\n', '#', ';', '|', '&', '>', '(', '~'];
const part = fc.oneof(
  fc.constantFrom(...PLAIN, 'a#', 'a\\\n'),
  fc.constantFrom(...PLAIN, ...SPECIAL, "'", '"', '\\', '$').map((one) => `a\\${one}`),
  textOf(...PLAIN, ...SPECIAL, '\r', '"', '\\', '$', '`').map((text) => `'${text}'`),
  textOf(...PLAIN, ...SPECIAL, '\r', "'", '\\a', '\\"', '\\\\', '\\$', '\\`', '\\\n').map(
    (text) => `"${text}"`,
  ),
);
const word = fc.tuple(
  fc.constantFrom(' ', '\t', '  ', ' \\\n', ' \\\n\t'),
  fc.array(part, { minLength: 1, maxLength: 3 }).map((parts) => parts.join('')),
);
const command = fc
  .tuple(fc.array(word, { maxLength: 4 }), fc.constantFrom('', ' ', " # it's \\", ' \\\n#"'))
  .map(([words, end]) => `p${words.flat().join('')}${end}\n`);

it('splits a script into commands and words as sh does, wherever its chunks end', async () => {
  const scripts = fc.array(command, { minLength: 150, maxLength: 150 });
  await fc.assert(
    fc.property(scripts, fc.integer({ min: 1, max: 40 }), async (commands, size) => {
      const bytes = Buffer.from(commands.join(''));
      const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) =>
        bytes.subarray(i * size, (i + 1) * size),
      );
      const found: (readonly string[])[] = [];
      for await (const { text } of scriptCommands(new Input('script', Readable.from(chunks))))
        if (text !== '')
          found.push(
            lineWords(text)
              .map((one) => one.text)
              .slice(1),
          );
      expect(found).toEqual(wordsInSh(commands.join(''), 'set -f'));
    }),
    { numRuns: 5, endOnFailure: true },
  );
});

/** Makes a home directory with files, and returns its path. */
function homeWithFiles(): string {
  const home = temporaryDir();
  mkdirSync(join(home, 'in'));
  for (const name of ['a.csv', 'b.csv', 'B c.csv', '.a.csv', '*.csv', "é'.csv", 'in/a.csv'])
    writeFileSync(join(home, name), '');
  vi.stubEnv('HOME', home);
  onTestFinished(() => void vi.unstubAllEnvs());
  return home;
}

const expand = (line: string): Promise<readonly string[]> => {
  const [name, ...words] = lineWords(line);
  return expandPaths(words, COMMANDS[name?.text ?? '']!);
};

it('expands paths as sh does', async () => {
  homeWithFiles();
  const starts = fc.constantFrom('~/', '~/', '~/', '~/in/../', '~root/', "'~'/", '~""/', '\\~/');
  const middles = textOf('*', '*', '?', '[ab]', '[!a]', "'*'", '\\*', 'a', '.', '" "', "é\\'", '/');
  const paths = fc.tuple(starts, middles, fc.constantFrom('.csv', '*')).map((all) => all.join(''));
  await fc.assert(
    fc.property(fc.array(paths, { minLength: 25, maxLength: 25 }), async (words) => {
      expect([await expand(`import ${words.join(' ')}`)]).toEqual(
        wordsInSh(`p ${words.join(' ')}`),
      );
    }),
    { numRuns: 1, endOnFailure: true },
  );
});

it('expands only the names of files, and runs no part of one', async () => {
  const home = homeWithFiles();
  expect(await expand('put ~ ~/a* --trace --file ~/a*')).toEqual([
    ...['~', '~/a*', '--trace', '--file'],
    `${home}/a.csv`,
  ]);
  expect(await expand('delete -n ~ --batch ~/a*')).toEqual(['-n', '~', '--batch', `${home}/a.csv`]);
  const literal = '/$(>$HOME/ran)`>$HOME/ran`{a,b}';
  expect(await expand(`import ~/'${literal.slice(1)}'`)).toEqual([home + literal]);
  expect(existsSync(join(home, 'ran'))).toBe(false);
});
