import { assert, expect, it } from 'vitest';
import { NAMESPACE_MODES } from '../../../src/core/metadata/cluster-metadata.js';
import { backUp, BackupCluster } from '../../support/backup/backup-cluster.js';
import type { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import {
  addNamespace,
  BackupDir,
  loggedCluster,
  type Content,
} from '../../support/restore/backup-dir.js';
import { restore } from '../../support/restore/run-restore.js';

const STEPS = ['prepare', 'write-both', 'read-new'];
const KEYS = Array.from({ length: 28 }, (_, i) => `k${i}`);

/** Each step overwrites one share of the keys and deletes another. The last share never changes. */
function share(index: number): readonly string[] {
  return KEYS.filter((_, i) => i % (2 * STEPS.length + 1) === index);
}

async function contentOf(cluster: ChangingCluster): Promise<Content> {
  const { client } = cluster.client('reader');
  const content: Content = {};
  for (const namespace of NAMESPACE_MODES)
    for (const [at, { values }] of (
      await cluster.run(client.getMany(KEYS, { namespace }))
    ).entries())
      if (values.length > 0)
        content[`${namespace}/${KEYS[at]!}`] = values.map((one) => one.text()).join();
  return content;
}

// With one replica, no other owner can make up for a log that is wrongly used or ignored.
it.each([1, 3])(
  'a backup in each step of a ring change is restored (replication %i)',
  async (dc1) => {
    const cluster = await BackupCluster.of(3);
    const backups = new BackupDir(cluster);
    cluster.mount.store = async ({ name }, manifest) => backups.store(name, manifest);
    for (const mode of NAMESPACE_MODES)
      await addNamespace(cluster, mode, { mode, replication: { dc1 } });
    const { client } = cluster.client('writer');
    const expected = new Map<string, string>();
    const change = async (namespace: string, key: string, value?: string): Promise<void> => {
      const { context } = await client.get(key, { namespace });
      if (value === undefined) {
        await client.delete(key, { namespace, context });
        expected.delete(`${namespace}/${key}`);
      } else {
        await client.put(key, value, { namespace, context });
        expected.set(`${namespace}/${key}`, value);
      }
    };
    const changeAll = (keys: readonly string[], value?: string): Promise<unknown> =>
      cluster.run(
        Promise.all(NAMESPACE_MODES.flatMap((mode) => keys.map((key) => change(mode, key, value)))),
      );
    await changeAll(KEYS, 'before');
    await cluster.join('n4');
    await cluster.change('n1', { action: 'leave', node: 'n2' });
    await cluster.change('n1', { action: 'commit' });
    const plan = cluster.view('n1').metadata.plan?.id;
    assert(plan !== undefined);

    for (const [at, step] of STEPS.entries()) {
      await cluster.stepped('n1', step);
      await cluster.change('n1', { action: 'pause', plan });
      await changeAll(share(2 * at), step);
      await changeAll(share(2 * at + 1));
      expect(await backUp(cluster, 'n1')).toMatchObject({ state: 'done', absent: [] });
      expect([...cluster.mount.finished.values()].at(-1)?.summary.metadata.plan?.step).toBe(step);

      const target = await loggedCluster(1, { seed: 2 });
      await target.scheduler.advance(cluster.scheduler.nowMs());
      await restore(target, { source: await backups.open(), replication: 1 });
      expect(await contentOf(target), step).toEqual(Object.fromEntries(expected));
      await cluster.change('n1', { action: 'resume', plan });
    }
  },
);
