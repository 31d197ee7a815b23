import { rmSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { expected } from '../../../src/core/errors.js';
import { NAMESPACE_MODES } from '../../../src/core/metadata/cluster-metadata.js';
import { pause } from '../../../src/env/pause.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { addNamespace, BackupDir, loggedCluster } from '../../support/restore/backup-dir.js';
import { RestoredCluster } from '../../support/restore/by-node.js';

const SEEDS = Array.from({ length: Number(process.env.RESTORE_SEEDS ?? 4) }, (_, at) => at + 1);

/** Writes, deletes or moves money between two of a partition's four accounts. */
async function change(
  client: KvClient,
  namespace: string,
  below: (bound: number) => number,
): Promise<void> {
  const tag = `{${below(3)}}`;
  if (namespace === 'serial' && below(3) > 0) {
    const [from, amount] = [below(4), 1 + below(1_000)];
    const writes = [
      { kind: 'add' as const, key: `${tag}account${from}`, amount: -amount },
      { kind: 'add' as const, key: `${tag}account${(from + 1 + below(3)) % 4}`, amount },
    ];
    await client.transact({ writes }, { namespace });
    return;
  }
  const key = `${tag}${below(6)}`;
  const { context } = await client.get(key, { namespace });
  const level = namespace === 'lww' ? (['quorum', 'one', 'any'] as const)[below(3)] : undefined;
  const value = `v${below(1e9)}`.padEnd([0, 900][below(2)]!);
  if (below(4) === 0) await client.delete(key, { namespace, context, level });
  else
    await client.put(key, value, { namespace, level, context: below(4) > 0 ? context : undefined });
}

describe('a backup whose nodes seal at different moments, under load and faults', () => {
  it.each(SEEDS)('is restored by node to what the merge finds (seed %i)', async (seed) => {
    const random = new SeededRandom(seed);
    const below = (bound: number): number => random.nextU32() % bound;
    const cluster = await loggedCluster(4, { seed, graceMs: 30_000 });
    for (const mode of NAMESPACE_MODES) await addNamespace(cluster, mode, { mode });
    const load = { pauseMs: 2_000, isOver: false };
    const workers = [...NAMESPACE_MODES, 'serial'].map(async (namespace, at) => {
      const { client, process } = cluster.client(`c${at}`);
      while (!load.isOver) {
        await change(client, namespace, below).catch(expected);
        await pause(process, below(load.pauseMs));
      }
    });
    await cluster.scheduler.advance(20_000 + below(50_000));
    if (seed % 4 === 3) await cluster.join('n5');
    const victim = `n${2 + below(3)}`;
    load.pauseMs = 300;
    cluster.kill(victim);
    await cluster.scheduler.advance(2_000);
    await cluster.start(victim);
    if (seed % 4 === 3) await cluster.change('n1', { action: 'commit' }, { checks: 'skip' });
    load.pauseMs = 20;
    await cluster.scheduler.advance(300);
    const backups = new BackupDir(cluster);
    const names = cluster.running().map(({ machine }) => machine.name);
    while (names.length > 0) {
      const link = [`n${1 + below(2)}`, `n${3 + below(2)}`] as const;
      cluster.network.cut(...link);
      await cluster.scheduler.advance(below(80));
      cluster.network.heal(...link);
      await cluster.scheduler.advance(below(80));
      backups.sealEarly(...names.splice(below(names.length), 1));
    }
    const id = backups.take();
    load.isOver = true;
    await cluster.run(Promise.all(workers));
    const without = seed % 4 === 0 ? [victim] : [];
    const merged = await backups.content({ without });
    for (const name of without) rmSync(backups.folderOf(name), { recursive: true });

    const restored = await RestoredCluster.before(backups, id, seed % 3 === 0 ? 5_000 : 1e10);
    for (const name of restored.names) await restored.fill(name, below(300));
    await restored.bringUp();
    await restored.scheduler.advance(below(20_000));
    restored.kill('n2');
    expect(await restored.content()).toEqual(merged);
    expect(Object.keys(merged).length).toBeGreaterThan(30);
    const idle = new BackupDir(restored);
    idle.take();
    expect(await idle.content()).toEqual(merged);

    const { client } = restored.client('after');
    for (const tag of [0, 1, 2]) {
      const key = `{${tag}}account0`;
      await restored.run(client.add(key, 1, { namespace: 'serial' }));
      const found = await restored.run(client.get(key, { namespace: 'serial' }));
      expect(Number(found.text())).toBe(Number(merged[`serial/${key}`] ?? 0) + 1);
    }
  });
});
