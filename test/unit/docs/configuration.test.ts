import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { CLI_VARIABLES } from '../../../src/cli/variables.js';
import { NODE_SETTINGS } from '../../../src/server/settings/node-settings.js';

const page = readFileSync(
  new URL('../../../docs/reference/configuration.md', import.meta.url),
  'utf8',
);

/** The cells of every table row whose first cell is code that matches `begin`. */
function rowsOf(begin: RegExp): readonly (readonly string[])[] {
  return page
    .split('\n')
    .filter((line) => line.startsWith('| `'))
    .map((line) =>
      line
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.trim().replaceAll('`', '')),
    )
    .filter(([first = '']) => begin.test(first));
}

/** A flag in the command manifest. */
interface Flag {
  readonly name: string;
  readonly env?: string;
  readonly helpValue?: string;
  readonly summary: string;
}

function flagsWithVariable(): readonly Flag[] {
  const manifest = new URL('../../../oclif.manifest.json', import.meta.url);
  const { commands } = JSON.parse(readFileSync(manifest, 'utf8')) as {
    readonly commands: Readonly<Record<string, { readonly flags: Readonly<Record<string, Flag>> }>>;
  };
  const flags = Object.values(commands).flatMap((command) => Object.values(command.flags));
  return flags.filter(({ env }) => env !== undefined && !env.endsWith('_CONFIG'));
}

describe('docs/reference/configuration.md', () => {
  it('lists every node setting', () => {
    const table = /^\| Purpose .*?\n\n/ms.exec(page)?.[0] ?? '';
    const listed = table.match(/(?<=`)[a-z\d-]+(?=`)/g);
    expect(listed?.sort()).toEqual(NODE_SETTINGS.map(({ name }) => name).sort());
  });

  it('has a row for every CLI variable, with its flag, value and default', () => {
    const rows = new Map(rowsOf(/^KV_/).map((row) => [row[0], row]));
    expect([...rows.keys()]).toEqual(CLI_VARIABLES);
    for (const { name, env, helpValue, summary } of flagsWithVariable()) {
      const [, flag, value, fallback = ''] = rows.get(env) ?? [];
      expect([flag, value]).toEqual([`--${name}`, helpValue]);
      expect(summary).toContain(fallback);
    }
  });
});
