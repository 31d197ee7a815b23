import { expect, it } from 'vitest';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import type { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import {
  addNamespace,
  BackupDir,
  loggedCluster,
  type Content,
} from '../../support/restore/backup-dir.js';
import { contentByNode, served } from '../../support/restore/by-node.js';

const KEYS = Array.from({ length: 240 }, (_, i) => `k${i}`);
const FREED_MS = 300_000;

/** One node with two namespaces of one replica, whose records alternate in its log. */
async function filled(): Promise<ChangingCluster> {
  const cluster = await loggedCluster(1);
  cluster.startOptions = { ...cluster.startOptions, vnodes: 8 };
  for (const name of ['kept', 'gone'])
    await addNamespace(cluster, name, { replication: { dc1: 1 } });
  await write(cluster, 'first', { namespaces: ['kept', 'gone'], keys: KEYS });
  return cluster;
}

async function write(
  cluster: ChangingCluster,
  text: string,
  { namespaces, keys }: { readonly namespaces: string[]; readonly keys: string[] },
): Promise<void> {
  const { client } = cluster.client(text);
  for (let at = 0; at < keys.length; at += 8) {
    const puts = keys
      .slice(at, at + 8)
      .flatMap((key) =>
        namespaces.map((namespace) => client.put(key, text.padEnd(1_000, '.'), { namespace })),
      );
    await cluster.run(Promise.all(puts));
  }
}

function logBytes(cluster: ChangingCluster): number {
  const files = cluster.machine('n1').disk.logFiles('log-0').list();
  return files.reduce((sum, { name, bytes }) => sum + (name.endsWith('.seg') ? bytes : 0), 0);
}

/** Kills the node in the given stage of its cleanup, and starts it without an index. */
async function crashIn(cluster: ChangingCluster, stage: string): Promise<void> {
  await cluster.until(() => cluster.at('n1').node.cleanup.work()[0]?.phase === stage, FREED_MS);
  cluster.kill('n1');
  await cluster.machine('n1').disk.clearStorage(SHARD_FOLDER);
  await cluster.run(cluster.start('n1'));
}

async function freed(cluster: ChangingCluster): Promise<void> {
  await cluster.scheduler.advance(20_000);
  await cluster.until(() => cluster.at('n1').node.cleanup.work().length === 0, FREED_MS);
}

async function expectRestored(backups: BackupDir, id: string, content: Content): Promise<void> {
  expect(await backups.content({ id })).toEqual(content);
  expect(await contentByNode(backups, id)).toEqual(content);
}

it.each(['removing', 'collecting'])(
  'a dropped namespace leaves the disk despite a crash while %s, and only an earlier backup has it',
  async (stage) => {
    const cluster = await filled();
    const backups = new BackupDir(cluster);
    const earlier = await backups.sealAndTake();
    const before = await served(cluster);
    const fullBytes = logBytes(cluster);
    const dropping = cluster
      .at('n1')
      .node.admin.namespaces.change({ action: 'drop', name: 'gone' }, 5_000);
    void Promise.allSettled([dropping]);
    await crashIn(cluster, stage);
    await freed(cluster);
    expect(logBytes(cluster)).toBeLessThan(0.6 * fullBytes);
    expect(cluster.keysOn('n1')).toHaveLength(KEYS.length);
    const after = Object.fromEntries(
      Object.entries(before).filter(([key]) => key.startsWith('kept/')),
    );
    await expectRestored(backups, await backups.sealAndTake(), after);
    await expectRestored(backups, earlier, before);
  },
);

it.each(['removing', 'collecting'])(
  'a range that was given away frees its space despite a crash while %s, and returns without its old records',
  async (stage) => {
    const cluster = await filled();
    const backups = new BackupDir(cluster);
    const earlier = await backups.sealAndTake();
    const before = await served(cluster);
    const fullBytes = logBytes(cluster);
    await cluster.join('n2');
    await cluster.change('n1', { action: 'commit' });
    await cluster.planEnds();
    await crashIn(cluster, stage);
    await freed(cluster);
    const share = cluster.keysOn('n1').length / (2 * KEYS.length);
    expect(share).toBeLessThan(0.8);
    expect(logBytes(cluster)).toBeLessThan((share + 0.1) * fullBytes);

    await write(cluster, 'second', { namespaces: ['kept'], keys: KEYS.slice(0, 80) });
    const { client } = cluster.client('deleter');
    await cluster.run(client.deleteMany(KEYS.slice(80, 160), { namespace: 'kept' }));
    const after = await served(cluster);
    expect(Object.keys(after)).toHaveLength(2 * KEYS.length - 80);
    await cluster.change('n1', { action: 'leave', node: 'n2' }, { commit: true, checks: 'skip' });
    await cluster.planEnds();
    cluster.kill('n1');
    await cluster.machine('n1').disk.clearStorage(SHARD_FOLDER);
    await cluster.run(cluster.start('n1'));
    await freed(cluster);
    expect(await served(cluster)).toEqual(after);
    await expectRestored(backups, await backups.sealAndTake(), after);
    await expectRestored(backups, earlier, before);
  },
);
