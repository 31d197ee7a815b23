import { expect, it } from 'vitest';
import { NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { collect, keysOf, ScanCluster } from '../../support/scan/scan-cluster.js';
import { A, B, SerialCluster, via, X, Y } from '../../support/serial/serial-cluster.js';

it('a scan merges the siblings of different replicas, and its context replaces them', async () => {
  const cluster = await ScanCluster.of(2);
  const where = await cluster.addNamespace({ mode: 'siblings', defaultLevel: 'quorum' });
  const values = ['first', 'second'.repeat(100)] as const;
  for (const [name, deaf, value] of [
    ['n1', 'n2', values[0]],
    ['n2', 'n1', values[1]],
  ] as const) {
    cluster.deaf = deaf;
    await cluster.run(cluster.via(name).put('cart', value, { level: 'one', ...where }));
    await cluster.scheduler.advance(50);
  }
  cluster.deaf = undefined;
  const kv = cluster.via('n1');
  const [listed] = await cluster.run(collect(kv.scan({ keysOnly: true, ...where })));
  expect(listed).toMatchObject({ sizeBytes: 600, siblings: undefined });
  expect(Math.max(...cluster.sent.map(({ bytes }) => bytes))).toBeLessThan(600);
  const [entry] = await cluster.run(collect(kv.scan(where)));
  expect(entry?.siblings?.map(({ value }) => utf8Decode(value))).toEqual(values);
  expect(() => entry?.text()).toThrow('has 2 siblings');
  cluster.deaf = 'n2';
  await cluster.run(kv.delete('cart', { context: listed?.context, level: 'one', ...where }));
  expect(await cluster.keys('n2', where)).toEqual([]);
});

it.each([false, true])(
  'a scan shows a serial transaction that was acknowledged but never committed (reverse: %s)',
  async (reverse) => {
    const stage = await SerialCluster.open();
    const through = (name: string) =>
      stage.client(`c-${name}`, { endpoints: [clientAddressOf(name)], routing: 'any' }).client;
    const [writer, where] = [through(X), { namespace: NAMESPACE }];
    const [gone = '', ...keys] = keysOf(100, `{${stage.partition}}`);
    await stage.run(writer.put(gone, 'v', where));
    await stage.scheduler.advance(100);
    stage.silenceOwners();
    stage.steer(X, via(A, B));
    const puts = keys.map((key) => ({ kind: 'put', key, value: 'v' }) as const);
    await stage.run(writer.transact({ writes: [{ kind: 'delete', key: gone }, ...puts] }, where));
    stage.kill(X);
    stage.kill(A);
    const filter = reverse ? { tag: stage.partition, reverse, pageSize: 30 } : {};
    const entries = await stage.run(collect(through(Y).scan({ ...filter, ...where })));
    expect(entries.map((entry) => entry.keyText())).toEqual(reverse ? keys.toReversed() : keys);
  },
);
