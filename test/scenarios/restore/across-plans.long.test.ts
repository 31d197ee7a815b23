import { expect, it, onTestFinished } from 'vitest';
import { NAMESPACE_MODES } from '../../../src/core/metadata/cluster-metadata.js';
import { Collector } from '../../../src/store/log/collector/collector.js';
import {
  addNamespace,
  BackupDir,
  loggedCluster,
  nowOf,
  type Content,
} from '../../support/restore/backup-dir.js';
import { inMethod } from '../../support/sim/find-violation.js';

const KEYS = Array.from({ length: 12 }, (_, i) => `k${i}`);

/** Three nodes with a namespace in each mode, and the content that they had at noted moments. */
async function start(dc1: number) {
  // The simulator's segments are so small that the collector would leave no history.
  onTestFinished(inMethod(Collector.prototype, 'start', () => () => undefined)());
  const cluster = await loggedCluster(3);
  for (const mode of NAMESPACE_MODES)
    await addNamespace(cluster, mode, { mode, replication: { dc1 } });
  const backups = new BackupDir(cluster);
  const { client } = cluster.client('writer');
  const content = new Map<string, string>();
  const moments = new Map<number, Content>();
  const change = async (namespace: string, key: string, value?: string): Promise<void> => {
    const { context } = await client.get(key, { namespace });
    if (value === undefined) await client.delete(key, { namespace, context });
    else await client.put(key, value, { namespace, context });
    if (value === undefined) content.delete(`${namespace}/${key}`);
    else content.set(`${namespace}/${key}`, value);
  };
  /** Overwrites a third of the keys and deletes another, and returns a moment after that. */
  const round = async (turn: number): Promise<number> => {
    const changes = NAMESPACE_MODES.flatMap((mode) =>
      KEYS.flatMap((key, at) => {
        const share = (at + turn) % 3;
        return share === 2 ? [] : change(mode, key, share === 0 ? undefined : `turn ${turn}`);
      }),
    );
    await cluster.run(Promise.all(changes));
    await cluster.scheduler.advance(50);
    const atMs = nowOf(cluster);
    moments.set(atMs, Object.fromEntries(content));
    await cluster.scheduler.advance(50);
    return atMs;
  };
  const commit = () => cluster.change('n1', { action: 'commit' }, { checks: 'skip' });
  const expectAllMoments = async (): Promise<void> => {
    for (const [atMs, expected] of moments)
      expect(await backups.content({ atMs }), String(atMs)).toEqual(expected);
  };
  return { cluster, backups, round, commit, expectAllMoments };
}

it.each([1, 3])('every moment around two joins is restored (replication %i)', async (dc1) => {
  const { cluster, backups, round, commit, expectAllMoments } = await start(dc1);
  await round(0);
  await cluster.scheduler.advance(10_000);
  for (const [at, name] of ['n4', 'n5'].entries()) {
    await cluster.join(name);
    await commit();
    await cluster.stepped('n1', 'write-both');
    await round(1 + 2 * at);
    await cluster.planEnds();
    await round(2 + 2 * at);
  }
  await cluster.scheduler.advance(30_000);
  await round(5);
  await round(6);
  backups.take();
  await expectAllMoments();
});

async function leave(dc1: number) {
  const stage = await start(dc1);
  const { cluster, backups, round, commit } = stage;
  await cluster.join('n4');
  await cluster.put('n1', 'opens', 'v');
  await cluster.execute('n1', { kind: 'delete', key: 'opens' });
  await backups.sealAndTake();
  await cluster.scheduler.advance(100);
  await round(0);
  await cluster.change('n1', { action: 'leave', node: 'n2' });
  await commit();
  await cluster.planEnds();
  const atMs = await round(1);
  await round(2);
  backups.take();
  return { atMs, ...stage };
}

it('the moments around a departure are restored from the other replicas', async () => {
  await (await leave(3)).expectAllMoments();
});

it('a moment is refused, naming the plan, if a node with the only copies has left', async () => {
  const { backups, atMs } = await leave(1);
  await expect(backups.content({ atMs })).rejects.toThrow(
    /the ring changed \(plan \d+: .*n2.*\), and the backup lacks the log of n2; the nearest/,
  );
});
