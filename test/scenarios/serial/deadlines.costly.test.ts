import { expect, it } from 'vitest';
import { expected, type KvError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { ClientRequest } from '../../../src/core/operations.js';
import { NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { LINK_MS, LinkedCentres } from '../../support/cluster/linked-centres.js';
import { move, WHERE } from '../../support/serial/busy-keys.js';
import {
  add,
  snapshot,
  transact,
  transactionCluster,
} from '../../support/serial/transaction-cluster.js';

it('a getMany waits for a locked key for most of its time', async () => {
  const { cluster, hooks, call } = await transactionCluster();
  const { client } = cluster.client('c1');
  const freed = Promise.withResolvers<void>();
  hooks.intercept = ({ kind }, _, run) =>
    kind === 'resolve' ? freed.promise.then(run) : undefined;
  await call(transact([add('a', -5), add('b', 5)]));
  cluster.scheduler.after(0.8 * LIMITS.clientTotalMs, freed.resolve);
  const startMs = cluster.scheduler.nowMs();
  const results = await cluster.run(client.getMany(['a', 'b'], WHERE));
  expect(results.map((one) => one.text())).toEqual(['-5', '5']);
  expect(cluster.scheduler.nowMs() - startMs).toBeGreaterThan(LIMITS.clientTotalMs / 2);
});

it('a call that runs out of time at a healthy owner has timed out, and is not unavailable', async () => {
  const cluster = await LinkedCentres.open(4);
  const spec = { mode: 'serial', replication: { east: 3 } } as const;
  await cluster.create(NAMESPACE, spec);
  await cluster.create('homed', { ...spec, home: 'east' });
  const hasty = async (request: ClientRequest): Promise<unknown> => {
    await cluster.scheduler.advance(1_000);
    return await cluster.run(
      new Promise((done) => cluster.at('n4').node.execute(request, 1.5 * LINK_MS, done)),
    );
  };
  const turn = { age: { ms: 1, logical: 0, writerHi: 1, writerLo: 1 }, holdMs: 100 };
  const read = { code: 'KV_READ_TIMEOUT' };
  expect.soft(await hasty(snapshot(['a'], { namespace: 'homed' }))).toMatchObject(read);
  expect.soft(await hasty(snapshot(['a', 'b'], { turn }))).toMatchObject(read);
  expect
    .soft(await hasty(transact([add('c', -5), add('d', 5)])))
    .toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'not_applied' });
});

it('a slow line keeps committing, because it refuses those who would get their turn too late', async () => {
  const cluster = await LinkedCentres.open(6);
  await cluster.create(NAMESPACE, { mode: 'serial', replication: { east: 3, west: 3 } });
  const { scheduler } = cluster;
  const clients = ['c1', 'c2'].map((name) => cluster.client(name).client);
  await cluster.run(
    clients[0]!.putMany(
      [
        ['fees', '0'],
        ['merchant', '0'],
      ],
      WHERE,
    ),
  );
  await scheduler.advance(2_000);
  const startMs = scheduler.nowMs();
  const endMs = startMs + 1.5 * LIMITS.clientTotalMs;
  const commitsMs = [startMs];
  const errors: KvError[] = [];
  const work = async (_: unknown, caller: number): Promise<void> => {
    while (scheduler.nowMs() < endMs) {
      const error = await move(clients[caller % 2]!).then(() => undefined, expected);
      if (error === undefined) commitsMs.push(scheduler.nowMs());
      else errors.push(error);
    }
  };
  await cluster.run(Promise.all(Array.from({ length: 16 }, work)));
  const gapsMs = commitsMs.map((atMs, at) => (commitsMs[at + 1] ?? endMs) - atMs);
  expect.soft(Math.max(...gapsMs)).toBeLessThan(LIMITS.clientTotalMs / 2);
  const kinds = new Set(errors.map(({ code, outcome, reason }) => `${code} ${outcome} ${reason}`));
  expect(kinds).toEqual(new Set(['KV_CONTENDED not_applied surplus']));
});
