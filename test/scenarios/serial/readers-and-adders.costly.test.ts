import { expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { KvError } from '../../../src/core/errors.js';
import { SERIAL_LIMITS } from '../../../src/node/serial/serial-limits.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { LOG_LIMITS } from '../../../src/store/log/log-limits.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { marketplace, WHERE } from '../../support/serial/busy-keys.js';
import { add, snapshot, transact } from '../../support/serial/transaction-cluster.js';

const turnOf = (ms: number) => ({
  age: { ms, logical: 0, writerHi: 1, writerLo: 1 },
  holdMs: SERIAL_LIMITS.turnMs,
});

/** Pays the merchant and the fees. Every fourth call also reads the fees. */
function charge(kv: KvClient, payer: string, nth: number): Promise<void> {
  return kv.transaction(async (t) => {
    await t.get(payer);
    if (nth % 4 === 0) await t.get('fees');
    t.put(payer, `${nth}`);
    t.add('merchant', 1);
    t.add('fees', 1);
  }, WHERE);
}

it.each([
  { payers: 7, gain: 1 },
  { payers: Infinity, gain: 1.5 },
])('60 functions with $payers payers all commit, and faster than one', async ({ payers, gain }) => {
  const { cluster, rush, numberOf } = await marketplace((one) => {
    withLittleUpkeep(one);
    one.logLimits = LOG_LIMITS;
  });
  cluster.diskDelayMs = (_, step) => (step === 'sync' ? 4 : 0);
  const call = (kv: KvClient, nth: number) => charge(kv, `payer-${nth % payers}`, nth);
  const alone = await cluster.run(rush(1, 20, call));
  const many = await cluster.run(rush(60, 300, call));
  expect.soft(many.errors).toEqual([]);
  expect.soft(many.perSecond / alone.perSecond).toBeGreaterThan(gain);
  expect(await numberOf('fees')).toBe(20 + many.results.length);
});

it('a payment that waits for a turn holds no loan, and the next turn does not overtake it', async () => {
  const { cluster, send, call, wait, warmUp } = await marketplace();
  await warmUp();
  const [first, second] = [turnOf(1), turnOf(2)];
  await call(snapshot(['fees'], { turn: first }));
  const paid = send(transact([add('fees', 1), add('merchant', 1)]));
  await wait(50);
  const next = send(snapshot(['fees'], { turn: second }));
  const startMs = cluster.scheduler.nowMs();
  await call(transact([add('merchant', 10)]));
  expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(first.holdMs / 10);
  await wait(50);
  await call(transact([add('fees', 10)], [], { turn: first.age }));
  expect(await cluster.run(paid)).toMatchObject({ sums: [11n, 11n] });
  expect(await cluster.run(next)).toMatchObject({
    snapshot: { entries: [{ value: utf8Encode('11') }] },
  });
});

it('a turn reserves its quiet keys before the busiest, and frees them if it fails', async () => {
  const { cluster, hooks, send, wait, warmUp, total } = await marketplace();
  await warmUp();
  const asked: string[] = [];
  hooks.intercept = ({ kind }, partition) => {
    if (kind === 'intend') asked.push(partition);
    const isRefused = kind === 'intend' && partition === 'merchant';
    return isRefused ? Promise.reject(new KvError('KV_CONTENDED', 'no time')) : undefined;
  };
  const end = await cluster.run(send(snapshot(['merchant', 'fees', 'payer'], { turn: turnOf(1) })));
  expect([end, asked]).toMatchObject([{ code: 'KV_CONTENDED' }, ['payer', 'fees', 'merchant']]);
  await wait(3 * SERIAL_LIMITS.lateCommitMs);
  expect(total('kv_serial_intents')).toBe(0);
});

it('a payment that waits long for its new loan holds up turns for only a second', async () => {
  const { cluster, hooks, send, call, wait, warmUp } = await marketplace();
  await warmUp();
  const first = turnOf(1);
  await call(snapshot(['fees'], { turn: first }));
  const paid = send(transact([add('fees', 1), add('merchant', 1)]), 'n1', 10_000);
  await wait(50);
  const lent = Promise.withResolvers<void>();
  hooks.intercept = (step, _, run) =>
    step.kind === 'intend' && step.loanIds !== undefined ? lent.promise.then(run) : undefined;
  const next = send(snapshot(['fees'], { turn: turnOf(2) }), 'n1', 10_000);
  await wait(50);
  await call(transact([add('fees', 10)], [], { turn: first.age }));
  const startMs = cluster.scheduler.nowMs();
  expect(await cluster.run(next)).toMatchObject({
    snapshot: { entries: [{ value: utf8Encode('10') }] },
  });
  expect((cluster.scheduler.nowMs() - startMs) / SERIAL_LIMITS.turnMs).toBeCloseTo(1, 0);
  lent.resolve();
  expect(await cluster.run(paid)).toMatchObject({ sums: [11n, 1n] });
});

it('a call does not wait for a younger one that has got its loan with the same age', async () => {
  const { cluster, hooks, send, wait, warmUp } = await marketplace();
  await warmUp();
  const [decided, lent] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  hooks.intercept = ({ kind }, _, run) =>
    kind === 'decide' ? decided.promise.then(run) : undefined;
  const old = send(transact([add('{fees}:own', 1), add('merchant', 1)]));
  await wait(10);
  let loans = 0;
  hooks.intercept = (step, _, run) =>
    step.kind === 'intend' && step.loanIds !== undefined && ++loans === 1
      ? lent.promise.then(run)
      : undefined;
  // The young call gets its loan with the old call's age, and then meets a turn.
  await cluster.run(send(snapshot(['fees'], { turn: turnOf(1) })));
  const young = send(transact([add('fees', 1), add('merchant', 1)]));
  await wait(10);
  const startMs = cluster.scheduler.nowMs();
  decided.resolve();
  expect(await cluster.run(old)).toMatchObject({ sums: [1n, 1n] });
  expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(SERIAL_LIMITS.turnMs / 2);
  lent.resolve();
  expect(await cluster.run(young)).toMatchObject({ sums: [1n, 2n] });
});
