import { expect, it } from 'vitest';
import { selectionOf } from '../../../src/cli/restore/selection-flags.js';
import { addNamespace, BackupDir, loggedCluster, nowOf } from '../../support/restore/backup-dir.js';
import { restore } from '../../support/restore/run-restore.js';

const KEYS = ['ann', '{ann}:log', 'card:{ann}', 'card:{bob}', '{bob}:log', 'card:{cy}', 'anna'];

function only(flags: { readonly prefix?: string[]; readonly tag?: string[] }) {
  const selection = selectionOf({ prefix: flags.prefix, tag: flags.tag, 'key-encoding': 'utf8' });
  return { namespaces: ['bank'], selection };
}

async function backedUp() {
  const cluster = await loggedCluster(1);
  await addNamespace(cluster, 'bank', { mode: 'serial' });
  for (const key of KEYS)
    await cluster.execute('n1', {
      kind: 'put',
      namespace: 'bank',
      key,
      value: 'v',
      level: 'serial',
    });
  await cluster.scheduler.advance(100);
  const backups = new BackupDir(cluster);
  backups.take();
  return { cluster, backups, atMs: nowOf(cluster) };
}

it('a key needs any of the prefixes, and any of the tags', async () => {
  const { backups } = await backedUp();
  const keysOf = async (flags: Parameters<typeof only>[0]): Promise<readonly string[]> =>
    Object.keys(await backups.content(only(flags)))
      .map((name) => name.slice('bank/'.length))
      .sort();
  expect(await keysOf({ tag: ['ann'] })).toEqual(['ann', 'card:{ann}', '{ann}:log']);
  expect(await keysOf({ tag: ['{cy}', 'bob'] })).toEqual(['card:{bob}', 'card:{cy}', '{bob}:log']);
  expect(await keysOf({ prefix: ['ann', '{b'] })).toEqual(['ann', 'anna', '{bob}:log']);
  expect(await keysOf({ prefix: ['card:'], tag: ['ann', 'x'] })).toEqual(['card:{ann}']);
});

it('a restore of other keys is no repeat of the first, and none overwrites a namespace', async () => {
  const { cluster, backups } = await backedUp();
  const run = async (tag: string, as?: string) =>
    await restore(cluster, { source: await backups.open(only({ tag: [tag] })), as });
  expect((await run('bob', 'before')).namespaces).toMatchObject([{ keys: 2, verified: 2 }]);
  expect(await run('bob', 'before')).toMatchObject({ alreadyComplete: true });
  await expect(run('ann', 'before')).rejects.toMatchObject({ code: 'KV_RESTORE_REFUSED' });
  await expect(run('ann')).rejects.toMatchObject({
    hints: ['kv help export', 'kv help import'],
  });
  await expect(run('nobody', 'empty')).rejects.toMatchObject({ code: 'KV_USAGE' });
});

it('an empty prefix or tag is refused, because it would restore everything', () => {
  expect(() => only({ tag: ['ann', ''] })).toThrow('--tag is empty');
  expect(() => only({ prefix: [''] })).toThrow('--prefix is empty');
});
