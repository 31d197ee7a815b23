import { describe, expect, it } from 'vitest';
import type { CallerAccess } from '../../../src/env/caller-access.js';
import { Deferred } from '../../../src/stdx/deferred.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { overriding } from '../../support/overriding.js';
import { addNamespace } from '../../support/redis/data-stage.js';
import { MemoryListener } from '../../support/redis/memory-client.js';

const sets = (prefix: string, value: string): string[] =>
  Array.from({ length: 20 }, (_, i) => `SET ${prefix}${i} ${value}`);

describe.each(['serial', 'lww'] as const)('a flush in %s mode', (mode) => {
  async function start(nodes: number) {
    const cluster = await BootedCluster.of(nodes);
    for (const name of ['redis', 'redis-1']) await addNamespace(cluster, { name, mode });
    return { cluster, on: (name: string) => new MemoryListener(cluster, name) };
  }

  it.each(mode === 'serial' ? [0, 3_000] : [0])(
    'spares what is written after its client left, with a clock %i ms ahead',
    async (aheadMs) => {
      const { cluster, on } = await start(3);
      cluster.at('n3').process.jumpClock(aheadMs);
      await on('n3')
        .connect()
        .pipeline([
          ...sets('a', 'old'),
          'SET gone 1',
          'SELECT 1',
          ...sets('a', 'old'),
          'SET gone 1',
        ]);
      const listener = on('n1');
      const access = listener.openAccess();
      const [deleting, written] = [new Deferred<void>(), new Deferred<void>()];
      const execute: CallerAccess['execute'] = (...call) => {
        deleting.resolve();
        void written.promise.then(() => access.execute(...call));
      };
      const flusher = listener.connect(() => overriding(access, { execute }));
      flusher.send(['FLUSHALL']);
      flusher.connection.endInput();
      await cluster.run(deleting.promise);
      const writer = on('n2').connect();
      const later = [...sets('a', 'new'), ...sets('b', 'new')];
      await writer.pipeline([...later, 'SELECT 1', ...later]);
      written.resolve();
      expect(await flusher.rest()).toEqual(['+OK']);
      for (const select of ['SELECT 0', 'SELECT 1'])
        expect(await writer.pipeline([select, 'DBSIZE', 'GET gone'])).toEqual(['+OK', 40, null]);
    },
  );

  it('deletes what a node with a fast clock has just written to other replicas', async () => {
    const { cluster, on } = await start(5);
    const key = cluster.keyWhere('n1', (names) => names[0] === 'n2' && !names.includes('n1'));
    cluster.at('n2').process.jumpClock(400);
    await on('n2').connect().call(`SET ${key} v`);
    const steps = ['FLUSHDB', `GET ${key}`, `SET ${key} w`, `GET ${key}`];
    expect(await on('n1').connect().pipeline(steps)).toEqual(['+OK', null, '+OK', 'w']);
  });
});

it('a flush in lww mode goes on after the nodes refuse versions as old as its start', async () => {
  const cluster = await BootedCluster.of(1);
  await addNamespace(cluster, { name: 'redis', mode: 'lww' });
  const listener = new MemoryListener(cluster, 'n1');
  const writer = listener.connect();
  for (const byMs of [3_600_000, -3_600_000]) {
    cluster.stepClock('n1', byMs);
    await cluster.scheduler.advance(3_000);
    await writer.pipeline(sets('a', 'old'));
  }
  const access = listener.openAccess();
  const written = new Deferred<void>();
  const execute: CallerAccess['execute'] = (...call) =>
    void written.promise.then(() => access.execute(...call));
  const flusher = listener.connect(() => overriding(access, { execute }));
  flusher.send(['FLUSHDB']);
  await cluster.scheduler.advance(30_000);
  await writer.call('SET a0 new');
  await cluster.scheduler.advance(1_000);
  written.resolve();
  flusher.connection.endInput();
  expect(await flusher.rest()).toEqual(['+OK']);
  expect(await writer.pipeline(['DBSIZE', 'GET a0'])).toEqual([1, 'new']);
});
