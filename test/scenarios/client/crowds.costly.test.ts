import { expect, it } from 'vitest';
import { expected } from '../../../src/core/errors.js';
import { pause } from '../../../src/env/pause.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';

const BODY_MS = 100;
const RUN_MS = 12_000;

/** Callers of one client change one key in a loop, with a function so slow that ten calls a second fit. */
async function crowd(callers: number) {
  const cluster = await BootedCluster.of(3, 1, withLittleUpkeep);
  await createNamespace(cluster);
  const seen = { commits: 0, sent: 0, failures: new Set<string>(), quickestFailureMs: Infinity };
  const { client: kv, process: clock } = cluster.client('c', {
    onRequest: ({ kind }) => void (seen.sent += Number(kind === 'transact')),
  });
  const endMs = clock.monotonicMs() + RUN_MS;
  const call = (): Promise<void> =>
    kv.transaction(
      async (t) => {
        await t.get('n');
        await pause(clock, BODY_MS);
        t.add('n', 1);
      },
      { namespace: NAMESPACE },
    );
  const work = async (): Promise<void> => {
    for (let startMs = clock.monotonicMs(); startMs < endMs; startMs = clock.monotonicMs()) {
      const error = await call().catch(expected);
      const nowMs = clock.monotonicMs();
      if (error === undefined) seen.commits += Number(nowMs < endMs);
      else {
        seen.failures.add(`${error.code} ${error.outcome}`);
        seen.quickestFailureMs = Math.min(seen.quickestFailureMs, nowMs - startMs);
      }
    }
  };
  await cluster.run(Promise.all(Array.from({ length: callers }, work)));
  return seen;
}

it('calls that wait for a turn neither hold up its commit nor send commits that must fail', async () => {
  const { commits, sent, failures } = await crowd(20);
  expect([...failures]).toEqual([]);
  expect(commits).toBeGreaterThan((0.9 * RUN_MS) / BODY_MS);
  // The calls that are waiting at the end commit after it.
  expect(sent).toBeLessThanOrEqual(commits + 20);
});

it('the surplus is refused early and as not applied, and the others commit at the same rate', async () => {
  const { commits, failures, quickestFailureMs } = await crowd(70);
  expect([...failures]).toEqual(['KV_CONTENDED not_applied']);
  expect(quickestFailureMs).toBeLessThan(2 * BODY_MS);
  expect(commits).toBeGreaterThan((0.9 * RUN_MS) / BODY_MS);
});
