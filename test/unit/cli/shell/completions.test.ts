import { fileURLToPath } from 'node:url';
import { Config } from '@oclif/core';
import { expect, it } from 'vitest';
import { completions } from '../../../../src/cli/shell/completions.js';

const { commands } = await Config.load(fileURLToPath(new URL('../../../..', import.meta.url)));

it.each([
  ['nod', 'node '],
  ['kv help node j', 'join '],
  ['node show ', 'n1 n2 '],
  ['get k --names', '--namespace '],
  ['get k -c local-q', 'local-quorum '],
  ['get k -o n', 'ndjson '],
  ['use ', 'shop '],
  ['namespace show ', 'shop '],
  ['get ', ''],
])('completes "%s"', (line, words) => {
  const [found] = completions(line, { commands, namespaces: ['shop'], nodes: ['n1', 'n2'] });
  expect(found.join('')).toBe(words);
});
