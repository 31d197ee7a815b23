import { expect, it } from 'vitest';
import { selectionOf } from '../../../src/cli/restore/selection-flags.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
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

it.each([
  [{ tag: ['ann', 'Bob'] }, '--tag "Bob" at'],
  [{ prefix: ['card:', 'cart:', 'Ann'] }, '--prefix "Ann" or --prefix "cart:" at'],
  [{ prefix: ['{'], tag: ['ann', 'cy'] }, '--tag "cy" at'],
])(
  'a prefix or tag that selects no key is refused beside one that does: %j',
  async (flags, named) => {
    const { cluster, backups } = await backedUp();
    const source = await backups.open({ pieceBytes: 500, ...only(flags) });
    await expect(restore(cluster, { source, as: 'old' })).rejects.toThrow(`no key with ${named}`);
    expect(cluster.view('n1').metadata.namespaces.map(({ name }) => name)).not.toContain('old');
  },
);

it.each([{ prefix: ['card:'] }, { tag: ['bob'] }])(
  'an id does not apply again after a restore of %j, whichever partition keeps it',
  async (flags) => {
    const { cluster, backups } = await backedUp();
    const { client } = cluster.client('payer');
    const writes = [
      { kind: 'add', key: 'cash:{ann}', amount: -5 },
      { kind: 'add', key: 'card:{bob}:cash', amount: 5 },
    ] as const;
    const pay = (namespace: string) =>
      cluster.run(client.transact({ writes }, { namespace, id: 'payment' }));
    await pay('bank');
    await cluster.scheduler.advance(1_000);
    backups.take();
    await restore(cluster, { source: await backups.open(only(flags)), as: 'old' });
    await pay('old');
    const { value } = await cluster.run(client.get('card:{bob}:cash', { namespace: 'old' }));
    expect(value && utf8Decode(value)).toBe('5');
  },
);

it('a moment after the last backup is refused, with the advice to make one', async () => {
  const { backups, atMs } = await backedUp();
  const refused = backups.open({ atMs: atMs + 1 });
  await expect(refused).rejects.toThrow('make a backup now, and repeat this command');
  await expect(refused).rejects.toHaveProperty('hints.0', `kv backup create ${backups.dir}`);
});

it('an empty prefix or tag is refused, because it would restore everything', () => {
  expect(() => only({ tag: ['ann', ''] })).toThrow('--tag is empty');
  expect(() => only({ prefix: [''] })).toThrow('--prefix is empty');
});
