import { describe, expect, it } from 'vitest';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';

const HOUR_MS = 3_600_000;
const PAIR = ['n1', 'n2'];
const SERIAL = { namespace: NAMESPACE, level: 'serial' } as const;
const SIBLINGS = { namespace: 'sets' } as const;
const MODES = [SERIAL, SIBLINGS, {}];

/** Runs n1 and n2 on one host, writes a `lock` that lives an hour in each mode, and kills n3. */
async function withoutOtherHost(): Promise<ChangingCluster> {
  const cluster = await ChangingCluster.of(3, 1, (one) => {
    withLittleUpkeep(one);
    one.locationOf = (name) => ({ host: name === 'n3' ? 'b' : 'a', rack: 'rack1', dc: 'dc1' });
  });
  await createNamespace(cluster);
  await createNamespace(cluster, { name: 'sets', mode: 'siblings', defaultLevel: 'quorum' });
  for (const where of MODES)
    await cluster.execute('n1', { kind: 'put', key: 'lock', ttlMs: HOUR_MS, ...where });
  cluster.kill('n3');
  return cluster;
}

async function restart(cluster: ChangingCluster, stepMs = 0, names = PAIR): Promise<void> {
  for (const name of names) cluster.kill(name);
  for (const name of PAIR) cluster.stepClock(name, stepMs);
  await cluster.run(Promise.all(names.map((name) => cluster.launch(name).up())));
}

async function expectRefused(cluster: ChangingCluster, call: Promise<unknown>): Promise<void> {
  const { message, outcome } = await cluster.failure(call);
  expect(message).toContain('--trust clock');
  expect(outcome).not.toBe('unknown');
}

describe('two nodes of one host that restart while the other host is down', () => {
  it('keep a counter exact over restarts of one or both, and the return of that host', async () => {
    const cluster = await withoutOtherHost();
    const { client } = cluster.client('c1');
    const add = (): Promise<unknown> =>
      cluster.run(Promise.all([1, 2, 3].map(() => client.add('n', 1, SERIAL))));
    for (const names of [['n1'], PAIR, PAIR]) {
      await restart(cluster, 0, names);
      await add();
    }
    await cluster.start('n3');
    cluster.kill('n1');
    await add();
    expect((await cluster.run(client.get('n', SERIAL))).text()).toBe('12');
  });

  it('refuse only what depends on the time, and name the flag that allows it', async () => {
    const cluster = await withoutOtherHost();
    await restart(cluster);
    const { client } = cluster.client('c1');
    for (const where of MODES) {
      await cluster.run(client.put('k', 'v', where));
      expect((await cluster.run(client.get('lock', where))).found).toBe(true);
    }
    const timed = [
      () => client.put('t', 'v', { ttlMs: HOUR_MS, ...SERIAL }),
      () => client.put('t', 'v', { ttlMs: HOUR_MS, ...SIBLINGS }),
      () => client.add('n', 1, { id: 'once', ...SERIAL }),
      () => cluster.execute('n1', { kind: 'put', key: 't' }),
    ];
    for (const call of timed) await expectRefused(cluster, call());
    for (const where of MODES)
      expect((await cluster.run(client.get('t', where))).found).toBe(false);
    cluster.startOptions = { ...cluster.startOptions, trust: ['clock'] };
    await restart(cluster);
    for (const call of timed) await cluster.run<unknown>(call());
  });

  it('write with a fast clock, which reaches no version and expires nothing', async () => {
    const cluster = await withoutOtherHost();
    await restart(cluster, 2 * HOUR_MS);
    for (const where of [SERIAL, SIBLINGS]) {
      const { version } = await cluster.execute('n1', { kind: 'put', key: 'k', ...where });
      expect(Math.abs((version?.ms ?? 0) - cluster.machine('n3').clock.wallMs())).toBeLessThan(
        10_000,
      );
    }
    for (const where of MODES)
      await expectRefused(cluster, cluster.execute('n1', { kind: 'get', key: 'lock', ...where }));
    const { client } = cluster.client('c1');
    await expectRefused(cluster, client.put('lock', 'mine', { ifAbsent: true, ...SERIAL }));
    await expectRefused(cluster, client.put('lock', 'mine', SIBLINGS));
    for (const name of PAIR) cluster.stepClock(name, -2 * HOUR_MS);
    await cluster.start('n3');
    await cluster.scheduler.advance(3_000);
    for (const where of MODES)
      expect((await cluster.run(client.get('lock', where))).found).toBe(true);
  });

  it('can remove that host, and then serve everything', async () => {
    const cluster = await withoutOtherHost();
    await restart(cluster);
    await cluster.until(() => PAIR.every((name) => cluster.sees(name, 'n3') === 'down'));
    await cluster.change('n1', { action: 'remove', node: 'n3' }, { commit: true, checks: 'skip' });
    await cluster.planEnds();
    await cluster.execute('n1', { kind: 'put', key: 'k', ttlMs: HOUR_MS, ...SERIAL });
  });

  it.each([-2, 24 * 30])('refuse serial writes with a clock %i hours off', async (hours) => {
    const cluster = await withoutOtherHost();
    await restart(cluster, hours * HOUR_MS);
    await expectRefused(cluster, cluster.execute('n1', { kind: 'put', key: 'k', ...SERIAL }));
  });
});
