import { afterEach, expect, it, vi } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { LIMITS } from '../../../src/core/limits.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { FailedOwners } from '../../../src/node/serial/failed-owners.js';
import { newestViewOf, ownersOfData } from '../../../src/sim/newest-view.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { LOG_LIMITS } from '../../../src/store/log/log-limits.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { marketplace, move, NODES } from '../../support/serial/busy-keys.js';
import { snapshot } from '../../support/serial/transaction-cluster.js';

afterEach(() => vi.restoreAllMocks());

/** A marketplace that knows its busy keys, and the owners of its fee account. */
async function busyMarketplace() {
  const stage = await marketplace((one) => {
    withLittleUpkeep(one);
    one.logLimits = LOG_LIMITS;
  });
  const { cluster } = stage;
  await stage.warmUp();
  cluster.diskDelayMs = (_, step) => (step === 'sync' ? 4 : 0);
  const key = utf8Encode('fees');
  const namespace = newestViewOf(cluster)?.metadata.namespaces.at(-1)?.id ?? 0;
  const dataKey = encodeDataKey({ namespace, token: tokenOf(key), key });
  const [first = '', ...others] = ownersOfData(cluster, dataKey) ?? [];
  const cutFrom = (peers: readonly string[]): void => {
    for (const peer of peers) {
      cluster.network.cut(first, peer);
      cluster.network.cut(peer, first);
    }
  };
  return { ...stage, first, others, cutFrom };
}

it.each(['payments', 'mixed calls'])(
  '%s go on if the first owner of a busy key cannot reach the others',
  async (what) => {
    const { cluster, others, cutFrom, rush, pay, numberOf } = await busyMarketplace();
    const call = (kv: KvClient, nth: number): Promise<number> =>
      what === 'payments' || nth % 2 === 0 ? pay(kv).then(() => 1) : move(kv).then(() => -1);
    const healthy = await cluster.run(rush(8, 100, call));
    cutFrom(others);
    const cut = await cluster.run(rush(8, 400, call));
    expect.soft(cut.errors).toEqual([]);
    expect.soft(cut.perSecond / healthy.perSecond).toBeGreaterThan(0.3);
    expect(await numberOf('fees')).toBe(
      [...healthy.results, ...cut.results].reduce((a, b) => a + b),
    );
  },
);

it('a turn passes over a first owner that has found itself cut off', async () => {
  const { cluster, first, others, cutFrom, send, wait, valuesIn } = await busyMarketplace();
  const bridge = NODES.find((name) => ![first, ...others].includes(name));
  const take = (ms: number) => {
    const age = { ms, logical: 0, writerHi: 1, writerLo: 1 };
    return send(snapshot(['fees'], { turn: { age, holdMs: 10 } }), bridge);
  };
  cutFrom(others);
  const earlier: Promise<unknown>[] = [];
  for (const age of [1, 2]) {
    earlier.push(take(age));
    await wait(300);
  }
  const startMs = cluster.scheduler.nowMs();
  expect(valuesIn(await cluster.run(take(3)))).toEqual(['0']);
  expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(LIMITS.requestMs / 4);
  await cluster.run(Promise.all(earlier));
});

it('no payment waits for a timeout if the link between two owners of a busy key is cut', async () => {
  const { cluster, others, cutFrom, rush, pay } = await busyMarketplace();
  cutFrom(others.slice(0, 1));
  const timed = async (kv: KvClient): Promise<number> => {
    const startMs = cluster.scheduler.nowMs();
    await pay(kv);
    return cluster.scheduler.nowMs() - startMs;
  };
  const { results, errors } = await cluster.run(rush(8, 600, timed));
  expect(errors).toEqual([]);
  expect(Math.max(...results)).toBeLessThan(LIMITS.requestMs / 2);
});

it('an owner does not take itself for cut off because the others have slow disks', async () => {
  const { cluster, others, rush, pay, wait } = await busyMarketplace();
  const refusals = vi.spyOn(FailedOwners.prototype, 'noteCutOff');
  const paying = rush(8, 100, (kv) => pay(kv));
  for (let times = 0; times < 3; times++) {
    await wait(70);
    cluster.diskDelayMs = (name, step) => (step === 'sync' && others.includes(name) ? 500 : 0);
    await wait(600);
    cluster.diskDelayMs = (_, step) => (step === 'sync' ? 4 : 0);
  }
  expect([(await cluster.run(paying)).errors, refusals.mock.calls.length]).toEqual([[], 0]);
});
