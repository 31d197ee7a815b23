import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { commandOfOthers } from '../../../../src/cli/errors/synonyms.js';
import { unknownCommand } from '../../../../src/cli/errors/unknown-command.js';

interface Manifest {
  readonly commands: Readonly<
    Record<string, { id: string; hidden: boolean; args: Record<string, { name: string }> }>
  >;
}

const manifest = JSON.parse(
  readFileSync(new URL('../../../../oclif.manifest.json', import.meta.url), 'utf8'),
) as Manifest;
const commands = Object.values(manifest.commands);

/** The suggestions for a command line whose words before the first flag match no command. */
function suggested(line: string, wantsHelp = false): readonly string[] {
  const typed = line.split(' ');
  const flag = typed.findIndex((word) => word.startsWith('-'));
  const end = flag === -1 ? typed.length : flag;
  return unknownCommand({ words: typed.slice(0, end), rest: typed.slice(end), wantsHelp }, commands)
    .hints;
}

describe('an unknown command', () => {
  it.each([
    ['gett x', 'kv get x'],
    ['gett x -n orders', 'kv get x -n orders'],
    ['statsu', 'kv status'],
    ['node lst', 'kv node list'],
    ['ring ownrs k', 'kv ring owners k'],
    ['owners k', 'kv ring owners k'],
    ['gossip matrx', 'kv gossip matrix'],
    ['ring x', 'kv help ring'],
    ['compact x', 'kv help compact'],
    ['xyzzy', 'kv help'],
  ])('%s is corrected to %s', (line, command) => {
    expect(suggested(line)).toEqual([command]);
  });

  it.each([
    ['set a b', 'kv put a b'],
    ['expire k 60', 'kv help put'],
    ['mset a 1 b 2', 'kv help put'],
    ['mget a b', 'kv get a b'],
    ['SET a b', 'kv put a b'],
    ['info', 'kv status'],
    ['info memory', 'kv status'],
    ['member list', 'kv node list'],
    ['cluster nodes', 'kv node list'],
    ['tablestats', 'kv storage show'],
    ['cleanup', 'kv compact'],
    ['member-status', 'kv node list'],
    ['getendpoints k', 'kv ring owners k'],
    ['tpstats', 'kv help node show'],
  ])('%s from another tool maps to %s', (line, command) => {
    expect(suggested(line)).toEqual([command]);
  });

  it.each([
    ['rm x', 'kv help delete'],
    ['del x', 'kv help delete'],
    ['delet x', 'kv help delete'],
    ['stop', 'kv help dev down'],
    ['truncatehints n3', 'kv help hints purge'],
  ])('%s suggests %s, which is safe to paste', (line, command) => {
    expect(suggested(line)).toEqual([command]);
  });

  it.each(['ls', 'ls user:', 'keys *', 'range a z'])(
    '%s suggests the available list commands',
    (line) => {
      expect(suggested(line)).toEqual(['kv scan --keys', 'kv namespace list', 'kv node list']);
    },
  );

  it('that starts with a flag gets a safe suggestion', () => {
    expect(suggested('-v')).toEqual(['kv --version']);
    expect(suggested('-e db1:7400 get x')).toEqual(['kv get x -e db1:7400']);
    expect(suggested('-e db1:7400 delete x')).toEqual(['kv help']);
  });

  it('in a help request suggests help for the matching command', () => {
    expect(suggested('set', true)).toEqual(['kv help put']);
  });

  it('from another tool always maps to an existing command', () => {
    const words = readFileSync(
      new URL('../../../../src/cli/errors/synonyms.ts', import.meta.url),
      'utf8',
    );
    const table = words.slice(words.indexOf('{'), words.indexOf('};'));
    const names = [...table.matchAll(/^ {2}'?([a-z -]+)'?: '/gm)].map(([, name = '']) => name);

    expect(names.length).toBeGreaterThan(50);
    for (const name of names) {
      const { id = '' } = commandOfOthers(name.split(' ')) ?? {};
      expect(manifest.commands[id.replaceAll(' ', ':')], name).toBeDefined();
    }
  });
});
