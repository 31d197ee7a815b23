import { describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { NAMESPACE_MODES } from '../../../src/core/metadata/cluster-metadata.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import {
  addNamespace,
  BackupDir,
  loggedCluster,
  nowOf,
  type Content,
} from '../../support/restore/backup-dir.js';

/** Makes random changes in all modes, and tracks what the cluster must hold. */
class Model {
  readonly values = new Map<string, string>();
  readonly #random: SeededRandom;
  #count = 0;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  async change(client: KvClient): Promise<void> {
    const below = (bound: number): number => this.#random.nextU32() % bound;
    const namespace = NAMESPACE_MODES[below(3)]!;
    // Hot keys make garbage, and cold ones keep old segments alive.
    const key = `{${below(3)}}${below(2) === 0 ? 0 : below(12)}`;
    const name = `${namespace}/${key}`;
    const { context } = await client.get(key, { namespace });
    const choice = below(4);
    if (choice === 0) {
      await client.delete(key, { namespace, context });
      this.values.delete(name);
      return;
    }
    const value = `v${++this.#count}`;
    const beside = namespace === 'siblings' && choice === 1 ? this.values.get(name) : undefined;
    await client.put(key, value.padEnd([0, 300, 900][below(3)]!), {
      namespace,
      context: beside === undefined ? context : undefined,
    });
    this.values.set(name, beside === undefined ? value : `${beside},${value}`);
  }
}

/** Siblings are ordered by their owners' clocks. */
function sorted(content: Content): Content {
  return Object.fromEntries(
    Object.entries(content).map(([key, values]) => [key, values.split(',').sort().join()]),
  );
}

describe('backups taken during collection, purges, crashes and ring changes', () => {
  it.each([1, 2])('hold what a model holds, at every moment they cover (seed %i)', async (seed) => {
    const cluster = await loggedCluster(4, { seed, graceMs: 16_000 });
    for (const mode of NAMESPACE_MODES) await addNamespace(cluster, mode, { mode });
    const { client } = cluster.client('c1');
    const [model, backups] = [new Model(seed), new BackupDir(cluster)];
    const moments = new Map<number, Content>();
    const events: readonly (() => Promise<unknown>)[] = [
      () => cluster.scheduler.advance(1_000),
      () => cluster.lose('n3'),
      () => cluster.start('n3'),
      () => cluster.scheduler.advance(40_000),
      () => cluster.join('n5').then(() => cluster.change('n1', { action: 'commit' })),
      () => cluster.planEnds(),
      () => cluster.change('n1', { action: 'leave', node: 'n2' }, { commit: true }),
      () => cluster.planEnds(),
      () => cluster.scheduler.advance(40_000),
      () => cluster.scheduler.advance(10_000),
    ];
    for (const event of events) {
      await event();
      for (let round = 0; round < 3; round++) {
        for (let i = 1; i <= 12; i++) {
          await cluster.run(model.change(client));
        }
        const expected = sorted(Object.fromEntries(model.values));
        await backups.sealAndTake();
        if (round === 2) {
          expect(sorted(await backups.content())).toEqual(expected);
        }
        // Versions run a few seconds ahead after a crash.
        await cluster.scheduler.advance(event === events[2] ? 4_500 : 700);
        moments.set(nowOf(cluster), expected);
        await cluster.scheduler.advance(5);
      }
    }
    expect(backups.filesOf('n1').filter((path) => /\/[1-3]-[^/]+$/.test(path)).length).toBeLessThan(
      3,
    );

    let restored = 0;
    for (const [atMs, expected] of moments) {
      const found = await backups.content({ atMs }).then(sorted, String);
      const isAfterBackups = atMs === Math.max(...moments.keys());
      const advice = isAfterBackups ? 'make a backup now' : 'the nearest backups cover';
      if (typeof found === 'string') expect(found).toContain(advice);
      else {
        expect(found).toEqual(expected);
        restored += 1;
      }
    }
    expect(restored).toBeGreaterThan(5);
  });
});
