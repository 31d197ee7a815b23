import { describe, expect, it } from 'vitest';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';

const NAMES = ['n1', 'n2', 'n3'];

function replaceByCopy(cluster: ChangingCluster, name: string): void {
  cluster.kill(name);
  cluster.copyDirectory(name, cluster.machine(name).disk.copy());
}

async function alertsAt(cluster: ChangingCluster, name: string): Promise<readonly string[]> {
  const { alerts } = await cluster.run(cluster.at(name).node.admin.status());
  return alerts.map(({ message }) => message);
}

describe('a copy of a data directory', () => {
  it('completes no quorum until it has compared, even after a restart', async () => {
    const cluster = await ChangingCluster.of(3, 1, withLittleUpkeep);
    await cluster.lose('n1');
    const copy = cluster.machine('n3').disk.copy();
    await cluster.put('n3', 'k0', 'new');
    for (const name of ['n2', 'n3']) cluster.kill(name);
    cluster.copyDirectory('n3', copy);
    for (const name of ['n1', 'n3']) await cluster.start(name);
    await expect(cluster.get('n1', 'k0')).rejects.toThrow();
    expect((await alertsAt(cluster, 'n1')).join()).toContain('started from a copy');
    cluster.kill('n3');
    await cluster.start('n3');
    await expect(cluster.get('n1', 'k0')).rejects.toThrow();
    await cluster.start('n2');
    await cluster.scheduler.advance(10_000);
    cluster.kill('n2');
    expect(await cluster.get('n1', 'k0')).toBe('new');
  });

  it.each([1, 2, 3])('needs no operator if %i of three nodes have moved', async (count) => {
    const cluster = await ChangingCluster.of(3, 1, withLittleUpkeep);
    const moved = NAMES.slice(0, count);
    for (const name of moved) replaceByCopy(cluster, name);
    await cluster.run(Promise.all(moved.map((name) => cluster.launch(name).up())));
    await cluster.scheduler.advance(5_000);
    expect(await alertsAt(cluster, 'n1')).toEqual([]);
    expect(await cluster.get('n1', 'k0', 'all')).toBe('v k0');
  });

  it('of the only node serves at once', async () => {
    const cluster = await ChangingCluster.of(1, 1, withLittleUpkeep);
    replaceByCopy(cluster, 'n1');
    const startMs = cluster.scheduler.nowMs();
    await cluster.start('n1');
    expect(await cluster.get('n1', 'k0')).toBe('v k0');
    expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(1_000);
  });
});

describe('copies of two of three data directories, without the third node', () => {
  const COPIED = ['n1', 'n2'];
  const SERIAL = { key: 'k', namespace: NAMESPACE, level: 'serial' };

  async function copied(): Promise<ChangingCluster> {
    const cluster = await ChangingCluster.of(3, 1, withLittleUpkeep);
    await createNamespace(cluster);
    await cluster.execute('n1', { kind: 'put', ...SERIAL });
    cluster.kill('n3');
    for (const name of COPIED) replaceByCopy(cluster, name);
    return cluster;
  }

  async function start(cluster: ChangingCluster, trust: readonly 'copy'[] = []): Promise<void> {
    for (const { machine } of cluster.running()) cluster.kill(machine.name);
    cluster.startOptions = { ...cluster.startOptions, trust };
    await cluster.run(Promise.all(COPIED.map((name) => cluster.launch(name).up())));
  }

  async function expectServes(cluster: ChangingCluster): Promise<void> {
    expect(await cluster.get('n1', 'k0')).toBe('v k0');
    await cluster.put('n2', 'k1', 'new');
    expect(await cluster.execute('n1', { kind: 'get', ...SERIAL })).toMatchObject({ found: true });
  }

  it('serve reads at one, and name the flag with which they serve the rest', async () => {
    const cluster = await copied();
    await start(cluster);
    expect(await cluster.get('n1', 'k0', 'one')).toBe('v k0');
    for (const kind of ['get', 'put'] as const)
      for (const where of [{ key: 'k0' }, SERIAL]) {
        const refusal = await cluster.failure(cluster.execute('n1', { kind, ...where }));
        expect(refusal.message).toContain('--trust copy');
      }
    expect((await alertsAt(cluster, 'n1')).join()).toContain('--trust copy');
    await start(cluster, ['copy']);
    await expectServes(cluster);
  });

  it('serve with that flag at their first start, and without it afterwards', async () => {
    const cluster = await copied();
    for (const trust of [['copy'], []] as const) {
      await start(cluster, trust);
      await expectServes(cluster);
    }
  });

  it('still wait with that flag once a rollback was accepted', async () => {
    const cluster = await copied();
    await start(cluster);
    for (const name of COPIED) cluster.acceptingRollback.add(name);
    await start(cluster);
    await start(cluster, ['copy']);
    expect((await cluster.failure(cluster.put('n1', 'k0', 'new'))).code).toBe('KV_NOT_READY');
  });
});
