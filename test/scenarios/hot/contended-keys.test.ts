import { expect, it } from 'vitest';
import { hotFacts, renderHot } from '../../../src/cli/hot/render-hot.js';
import { latencyFacts, renderLatency } from '../../../src/cli/latency/render-latency.js';
import { pause } from '../../../src/env/pause.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { PLAIN_OPTIONS } from '../../../test/support/cli/plain-options.js';

it('a key with five calls a second is named with its waiters, also after the contention has ended', async () => {
  const cluster = await BootedCluster.of(3, 1, withLittleUpkeep);
  await createNamespace(cluster);
  const { client: kv, process: clock } = cluster.client('c');
  const endMs = clock.monotonicMs() + 12_000;
  const work = async (): Promise<void> => {
    while (clock.monotonicMs() < endMs)
      await kv.transaction(
        async (t) => {
          await t.get('fees');
          await pause(clock, 200);
          t.add('fees', 1);
        },
        { namespace: NAMESPACE, timeoutMs: 30_000 },
      );
  };
  const working = Promise.all(Array.from({ length: 10 }, work));
  await cluster.scheduler.advance(11_500);
  const gauges = ['n1', 'n2', 'n3'].map((name) =>
    cluster.at(name).metrics.value('kv_hot_key_waiters'),
  );
  expect(Math.max(...gauges)).toBeGreaterThan(5);

  const view = await cluster.run(kv.askAny((node, ms) => node.hot({}, ms)));
  const shown = { view, query: {}, encoding: 'utf8' } as const;
  expect(hotFacts(shown)).toMatchObject({
    result: { keys: [{ key: 'fees', hot: false, contended: true }] },
  });
  expect(renderHot(shown, PLAIN_OPTIONS)).toMatch(/WAITERS.*\nfees .* [78]\.\d /);

  await cluster.run(working);
  await cluster.scheduler.advance(30_000);
  expect(await cluster.run(kv.askAny((node, ms) => node.hot({}, ms)))).toMatchObject({ keys: [] });
  const latency = await cluster.run(kv.askAny((node, ms) => node.latency({}, ms)));
  expect(latencyFacts(latency)).toMatchObject({ result: { contendedKeys: [{ key: 'fees' }] } });
  expect(renderLatency(latency, PLAIN_OPTIONS)).toContain(
    `key fees in namespace ${NAMESPACE} is contended, with `,
  );
});
