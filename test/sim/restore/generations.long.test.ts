import { describe, expect, it } from 'vitest';
import { expected } from '../../../src/core/errors.js';
import { pause } from '../../../src/env/pause.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import type { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import {
  addNamespace,
  BackupDir,
  loggedCluster,
  nowOf,
  type Content,
} from '../../support/restore/backup-dir.js';
import { RestoredCluster, served } from '../../support/restore/by-node.js';
import { restore } from '../../support/restore/run-restore.js';

const SEEDS = Array.from({ length: Number(process.env.RESTORE_SEEDS ?? 3) }, (_, at) => at + 1);
const NAMES = ['n1', 'n2', 'n3'];
const PARTITIONS = 12;

type Below = (bound: number) => number;

/** Takes a backup during transfers, in which one node seals 300 ms after the others. */
async function busyBackup(cluster: ChangingCluster, below: Below) {
  const load = { isOver: false };
  const work = async (at: number): Promise<void> => {
    const { client, process } = cluster.client(`c${at}`);
    while (!load.isOver) {
      const [tag, from, amount] = [`{${below(PARTITIONS)}}`, below(4), 1 + below(1_000)];
      const writes = [
        { kind: 'add' as const, key: `${tag}${from}`, amount: -amount },
        { kind: 'add' as const, key: `${tag}${(from + 1 + below(3)) % 4}`, amount },
      ];
      await client.transact({ writes }, { namespace: 'bank' }).catch(expected);
      const key = `k${below(10)}`;
      await (below(3) === 0 ? client.delete(key) : client.put(key, `v${amount}`)).catch(expected);
      await pause(process, below(30));
    }
    client.close();
  };
  const workers = Promise.all([0, 1, 2].map(work));
  // After a short load, many partitions have nothing but late votes above the previous restore's.
  await cluster.scheduler.advance([0, 400][below(2)]!);
  const [backups, late] = [new BackupDir(cluster), NAMES[below(3)]];
  backups.sealEarly(...NAMES.filter((name) => name !== late));
  await cluster.scheduler.advance(300);
  const id = backups.take();
  load.isOver = true;
  await cluster.run(workers);
  return { backups, id };
}

function unbalanced(content: Content): readonly string[] {
  const sums = new Map<string, number>();
  for (const [key, value] of Object.entries(content))
    if (key.startsWith('bank/'))
      sums.set(key.slice(0, -1), (sums.get(key.slice(0, -1)) ?? 0) + Number(value));
  return [...sums].filter(([, sum]) => sum !== 0).map(([partition]) => partition);
}

/** Makes the collector drop segments, and then rebuilds every index from what is left. */
async function collectAndRebuild(cluster: ChangingCluster): Promise<void> {
  for (let i = 0; i < 30; i++) {
    await cluster.put('n1', 'hot', 'hot'.padEnd(4_000));
    await cluster.scheduler.advance(200);
  }
  await cluster.execute('n1', { kind: 'delete', key: 'hot', level: 'all' });
  for (const name of NAMES) {
    cluster.kill(name);
    await cluster.machine(name).disk.clearStorage(SHARD_FOLDER);
    await cluster.start(name);
    await cluster.scheduler.advance(10_000);
  }
}

describe('clusters that are backed up and restored over several generations', () => {
  it.each(SEEDS)('serve what each backup holds, and create no money (seed %i)', async (seed) => {
    const random = new SeededRandom(seed);
    const below: Below = (bound) => random.nextU32() % bound;
    let cluster = await loggedCluster(3, { seed });
    await addNamespace(cluster, 'bank', { mode: 'serial' });
    for (let generation = 0; generation < 4; generation++) {
      const { backups, id } = await busyBackup(cluster, below);
      const merged = await backups.content();
      expect(unbalanced(merged), `generation ${generation}`).toEqual([]);
      if (generation === 1 + (seed % 3)) {
        cluster = await loggedCluster(3, { seed, atMs: nowOf(cluster) + 60_000 });
        await restore(cluster, { source: await backups.open() });
      } else {
        const restored = await RestoredCluster.before(backups, id, [100, 60_000, 1e10][below(3)]);
        await restored.content();
        cluster = restored;
      }
      expect(await served(cluster)).toEqual(merged);
      if (below(2) === 0) await collectAndRebuild(cluster);
      expect(await served(cluster)).toEqual(merged);

      const idle = new BackupDir(cluster);
      const idleId = idle.take();
      expect(await idle.content()).toEqual(merged);
      if (below(2) === 0) continue;
      const again = await RestoredCluster.before(idle, idleId, 100);
      expect(await again.content()).toEqual(merged);
      cluster = again;
    }
  });
});
