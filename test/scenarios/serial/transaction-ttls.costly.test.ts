import { expect, it } from 'vitest';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import {
  add,
  put,
  snapshot,
  transact,
  transactionCluster,
} from '../../support/serial/transaction-cluster.js';

it('a time to live counts from the commit of a slow transaction, and no other expiry moves', async () => {
  const { cluster, hooks, send, call, wait } = await transactionCluster();
  const nowMs = (): number => cluster.machine('n1').clock.wallMs();
  const expiriesOf = async (...keys: string[]): Promise<(number | undefined)[]> => {
    const result = await call(snapshot(keys));
    const entries = 'snapshot' in result ? (result.snapshot?.entries ?? []) : [];
    return entries.map(({ expiresAtMs }) => expiresAtMs);
  };
  await call(transact([put('counter', '1', 60_000)]));
  const [kept] = await expiriesOf('counter');
  const fixed = Math.floor(nowMs()) + 30_000;
  const gate = Promise.withResolvers<undefined>();
  hooks.intercept = (step, _, run) => (step.kind === 'decide' ? gate.promise.then(run) : undefined);
  const slow = send(
    transact([
      put('a', 'x', 1_000),
      put('b', 'x', 1_000),
      { kind: 'add', key: utf8Encode('c'), amount: 1n, ttlMs: 1_000 },
      add('counter', 1),
      {
        kind: 'put',
        key: utf8Encode('d'),
        value: utf8Encode('x'),
        ttlMs: undefined,
        expiresAtMs: fixed,
      },
    ]),
    'n1',
    5_000,
  );
  await wait(1_500);
  const beforeMs = Math.floor(nowMs());
  gate.resolve(undefined);
  expect(await cluster.run(slow)).toMatchObject({ kind: 'written' });
  const afterMs = Math.ceil(nowMs());
  const [a = 0, ...others] = await expiriesOf('a', 'b', 'c', 'counter', 'd');
  expect(a).toBeGreaterThanOrEqual(beforeMs + 1_000);
  expect(a).toBeLessThanOrEqual(afterMs + 1_000);
  expect(others).toEqual([a, a, kept, fixed]);
});
