import { expect, it } from 'vitest';
import { MIXES, Workload, type WorkloadSpec } from '../../../src/cli/bench/workload.js';
import { defaultLevelOf } from '../../../src/core/mode-rules.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { eachAtOnce } from '../../../src/stdx/at-once.js';
import { ScanCluster } from '../../support/scan/scan-cluster.js';

async function loaded(given: Partial<WorkloadSpec>) {
  const { mode = 'lww', keys = 20 } = given;
  const cluster = await ScanCluster.of(3);
  const where = await cluster.addNamespace({ mode, defaultLevel: defaultLevelOf(mode) });
  const spec = {
    ...MIXES.a,
    ...where,
    mode,
    keys,
    valueBytes: 32,
    isFresh: true,
    workers: 2,
    ...given,
  };
  const jobs = [0, 1].map(
    (worker) =>
      new Workload(cluster.via(`n${worker + 1}`), { ...spec, worker }, new SeededRandom(worker)),
  );
  const preload = () =>
    cluster.run(eachAtOnce(Array(keys).keys(), 8, (key) => jobs[0]!.preload(key)));
  const run = (count: number) =>
    cluster.run(
      Promise.all(
        jobs.map((job) =>
          eachAtOnce(Array(count).keys(), 4, async (n) => {
            await job.operate(n);
          }),
        ),
      ),
    );
  await preload();
  return { cluster, where, run, preload, client: cluster.via('n3') };
}

const CASES = (['lww', 'serial', 'siblings'] as const).flatMap((mode) =>
  (['a', 'd', 'e', 'f'] as const).map((mix) => [mix, mode] as const),
);

it.each(CASES)('two jobs run workload %s in %s mode without a false alarm', async (mix, mode) => {
  const { cluster, client, where, run } = await loaded({ ...MIXES[mix], mode });
  await run(50);
  expect(await cluster.run(client.scan(where).count())).toBe('de'.includes(mix) ? 24 : 20);
});

it.each([
  ['c', 'key:0000000000'],
  ['e', '{0}:0000000000'],
] as const)('workload %s finds a damaged value and a missing key', async (mix, key) => {
  const { cluster, client, where, run } = await loaded({ ...MIXES[mix], keys: 1 });
  await cluster.run(client.put(key, 'other', where));
  await expect(run(1)).rejects.toMatchObject({ code: 'DAMAGED_VALUE' });
  await cluster.run(client.delete(key, where));
  await expect(run(1)).rejects.toMatchObject({ code: 'MISSING_KEY' });
});

it.each([true, false])('an old value fails if fresh reads are promised: %s', async (isFresh) => {
  const { run, preload } = await loaded({ keys: 1, isFresh });
  await run(2);
  await preload();
  const [read] = await Promise.allSettled([run(1)]);
  expect(read).toMatchObject(
    isFresh ? { reason: { code: 'STALE_VALUE' } } : { status: 'fulfilled' },
  );
});
