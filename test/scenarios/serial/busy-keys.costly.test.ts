import { expect, it } from 'vitest';
import { expected, KvError } from '../../../src/core/errors.js';
import type { Step } from '../../../src/core/serial/steps.js';
import { compareVersions, formatVersion } from '../../../src/core/version/version.js';
import { SERIAL_LIMITS } from '../../../src/node/serial/serial-limits.js';
import { LOG_LIMITS } from '../../../src/store/log/log-limits.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { marketplace, move, plus, WHERE } from '../../support/serial/busy-keys.js';
import { add, present, transact } from '../../support/serial/transaction-cluster.js';

const IS_OPEN = { kind: 'present', key: 'open' } as const;

const isLoan = (step: Step): boolean => step.kind === 'intend' && step.loanIds !== undefined;
const upTo = (count: number): bigint[] => Array.from({ length: count }, (_, n) => BigInt(n + 1));

it('payments with two busy keys share decisions, and each gets its own sums and version', async () => {
  const { cluster, pay, rush, total, warmUp } = await marketplace();
  await warmUp();
  const before = total('kv_serial_ballots_total');
  const { results, errors } = await cluster.run(rush(32, 128, (kv) => pay(kv)));
  expect(errors).toEqual([]);
  // The payer takes two ballots. Alone, the merchant and the fees would take four more.
  expect(total('kv_serial_ballots_total') - before).toBeLessThan(3 * 128);
  const ordered = results.toSorted((a, b) => compareVersions(a.version, b.version));
  expect(ordered.map(({ sums }) => sums)).toEqual(upTo(128).map((sum) => [-2n, sum, sum]));
  expect(new Set(results.map(({ version }) => formatVersion(version))).size).toBe(128);
});

it('payouts from a borrowed account stop exactly at its balance', async () => {
  const { cluster, kv, rush, numberOf, warmUp } = await marketplace();
  await warmUp();
  await cluster.run(kv.add('merchant', 10, WHERE));
  const conditions = [{ kind: 'number', key: 'merchant', comparison: '>=', operand: 1 }] as const;
  const writes = [plus('merchant', -1), plus('fees', 1)];
  const { results, errors } = await cluster.run(
    rush(24, 24, (client) => client.transact({ conditions, writes }, WHERE)),
  );
  expect(results).toHaveLength(10);
  expect(new Set(errors.map(({ code }) => code))).toEqual(new Set(['KV_CONDITION_FAILED']));
  expect([await numberOf('merchant'), await numberOf('fees')]).toEqual([0, 10]);
});

it('an id whose receipt is in a borrowed partition applies once, also within one batch', async () => {
  const { cluster, rush, numberOf, warmUp } = await marketplace();
  await warmUp();
  const writes = [plus('merchant', 1), plus('fees', 1)];
  const { results } = await cluster.run(
    rush(24, 48, (kv, nth) => kv.transact({ writes }, { id: `id-${nth % 6}`, ...WHERE })),
  );
  expect(results).toHaveLength(48);
  expect(results.filter(({ repeated }) => repeated !== true)).toHaveLength(6);
  expect([await numberOf('merchant'), await numberOf('fees')]).toEqual([6, 6]);
});

it('calls that only test a key share it, and do not overtake its writer', async () => {
  const { cluster, hooks, send, wait } = await marketplace();
  const go = Promise.withResolvers<void>();
  const decided: string[] = [];
  hooks.intercept = (step, partition, run) => {
    if (step.kind !== 'decide') return undefined;
    decided.push(partition);
    return go.promise.then(run);
  };
  const guarded = (key: string) => send(transact([add(key, 1)], [present('open')]));
  const early = [guarded('a'), guarded('b')];
  await wait(20);
  expect(decided.toSorted()).toEqual(['a', 'b']);
  const closing = cluster.client('c3').client.delete('open', WHERE);
  await wait(20);
  const late = guarded('c');
  await wait(20);
  expect(decided).toHaveLength(2);
  go.resolve();
  expect(await cluster.run(Promise.all(early))).toMatchObject([{ sums: [1n] }, { sums: [1n] }]);
  await cluster.run(closing);
  expect(await cluster.run(late)).toMatchObject({ code: 'KV_CONDITION_FAILED' });
});

it('no payment passes a flag after it was closed', async () => {
  const { cluster, kv, pay, rush, numberOf, warmUp } = await marketplace();
  await warmUp();
  const paying = rush(16, 200, (client) => pay(client, { conditions: [IS_OPEN] }));
  await cluster.scheduler.advance(20);
  await cluster.run(kv.delete('open', WHERE));
  const atClose = await numberOf('merchant');
  const { results, errors } = await cluster.run(paying);
  expect(errors.length).toBeGreaterThan(0);
  expect([results.length, await numberOf('merchant')]).toEqual([atClose, atClose]);
});

it('a loan that does not come holds up only the calls that need it', async () => {
  const { cluster, hooks, kv, pay, rush, warmUp } = await marketplace();
  await warmUp();
  await cluster.run(rush(16, 48, (client) => pay(client, { conditions: [IS_OPEN] })));
  const go = Promise.withResolvers<void>();
  let asked = 0;
  hooks.intercept = (step, partition, run) =>
    isLoan(step) && partition === 'open' ? ((asked += 1), go.promise.then(run)) : undefined;
  let isOver = false;
  const stuck = pay(kv, { conditions: [IS_OPEN] }).finally(() => (isOver = true));
  const { errors } = await cluster.run(rush(4, 12, (client) => pay(client)));
  expect({ errors, isOver, asked }).toEqual({ errors: [], isOver: false, asked: 1 });
  go.resolve();
  await cluster.run(stuck);
});

it('calls that keep arriving do not starve a batch whose two loans take different times', async () => {
  const { cluster, hooks, call, send, wait } = await marketplace();
  const guarded = transact([add('merchant', 1), add('fees', 1)], [present('open')]);
  for (let i = 0; i < SERIAL_LIMITS.uses.busy; i++) await call(guarded);
  const later = (ms: number) => new Promise<void>((go) => cluster.scheduler.after(ms, go));
  hooks.intercept = (step, partition, run) =>
    isLoan(step) ? later(partition === 'open' ? 31 : 13).then(run) : undefined;
  let paid = 0;
  const calls = [];
  for (let i = 0; i < 100; i++) {
    calls.push(send(guarded).then((end) => (paid += Number(!(end instanceof KvError)))));
    await wait(3);
  }
  expect(paid).toBeGreaterThan(50);
  await cluster.run(Promise.all(calls));
});

it('an old call does not deadlock behind the loan of a younger one', async () => {
  const { cluster, hooks, send, wait, warmUp, numberOf } = await marketplace();
  await warmUp();
  const go = Promise.withResolvers<void>();
  const payment = [add('fees', 1), add('merchant', 1)];
  hooks.intercept = ({ kind }, _, run) => (kind === 'decide' ? go.promise.then(run) : undefined);
  const old = send(transact([...payment, add('payer', -2)]));
  await wait(10);
  hooks.intercept = undefined;
  // It locks the merchant, and waits for the payer. The young call's loan waits for it.
  const middle = send(transact([add('other', 1)], [present('merchant'), present('payer')]));
  await wait(10);
  const young = send(transact(payment));
  await wait(10);
  go.resolve();
  const startMs = cluster.scheduler.nowMs();
  await cluster.run(Promise.all([old, middle, young]));
  expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(SERIAL_LIMITS.holdMs / 2);
  expect([await numberOf('merchant'), await numberOf('payer')]).toEqual([2, -2]);
});

it('a function with many busy keys borrows none, although `transact` does', async () => {
  const { cluster, kv, rush, total } = await marketplace();
  const keys = Array.from({ length: 12 }, (_, at) => `k${at}`);
  const write = () =>
    kv.transaction((t) => {
      for (const key of keys) t.put(key, '1');
    }, WHERE);
  await cluster.run(rush(1, 6 * SERIAL_LIMITS.uses.busy, write));
  expect(total('kv_serial_loan_batches_total')).toBe(0);
  await cluster.run(rush(1, 5, () => kv.transact({ writes: keys.map((k) => plus(k, 1)) }, WHERE)));
  expect(total('kv_serial_loan_batches_total')).toBeGreaterThan(0);
});

it('a call goes on alone after its loan has failed', async () => {
  const { cluster, hooks, kv, pay, numberOf, warmUp } = await marketplace();
  await warmUp();
  let failed = 0;
  hooks.intercept = (step) =>
    isLoan(step)
      ? ((failed += 1), Promise.reject(new KvError('KV_CORRUPT', 'planted')))
      : undefined;
  await cluster.run(pay(kv));
  expect([failed, await numberOf('merchant'), await numberOf('fees')]).toEqual([1, 1, 1]);
});

it.each(['kill', 'pause'] as const)(
  'no payment fails or applies twice if we %s the borrower',
  async (fault) => {
    const { cluster, pay, rush, numberOf, warmUp } = await marketplace();
    await warmUp();
    const batchesOf = (name: string) =>
      cluster.at(name).metrics.value('kv_serial_loan_batches_total');
    const [borrower = ''] = ['n1', 'n2', 'n3', 'n4', 'n5'].toSorted(
      (a, b) => batchesOf(b) - batchesOf(a),
    );
    const paying = rush(16, 96, (client) => pay(client));
    await cluster.scheduler.advance(6);
    if (fault === 'kill') cluster.kill(borrower);
    else cluster.at(borrower).process.pause();
    expect((await cluster.run(paying)).errors).toEqual([]);
    if (fault === 'pause') cluster.at(borrower).process.resume();
    await cluster.scheduler.advance(4_000);
    expect([await numberOf('merchant'), await numberOf('fees')]).toEqual([96, 96]);
  },
);

it('30 functions on two busy keys commit at least half as fast as one', async () => {
  const { cluster, rush, numberOf } = await marketplace();
  const alone = await cluster.run(rush(1, 20, (kv) => move(kv)));
  const many = await cluster.run(rush(30, 90, (kv) => move(kv)));
  expect(many.errors).toEqual([]);
  expect(many.perSecond / alone.perSecond).toBeGreaterThan(0.5);
  expect(await numberOf('merchant')).toBe(110);
});

it('functions on overlapping keys never wait for each other until a lock lapses', async () => {
  const { cluster, rush } = await marketplace((one) => {
    withLittleUpkeep(one);
    // The simulator's small log holds each write for 50 ms once it has 32 KiB of garbage.
    one.logLimits = LOG_LIMITS;
  });
  const { scheduler } = cluster;
  const { results, errors } = await cluster.run(
    rush(8, 64, async (kv, nth) => {
      const startMs = scheduler.nowMs();
      const keys = [1, 2, 3, 5, 7].map((step) => `k${(nth * step + step) % 11}`);
      await kv.transaction(async (t) => {
        await Promise.all(keys.slice(0, 4).map((key) => t.get(key)));
        for (const key of keys.slice(2)) t.put(key, `${nth}`);
      }, WHERE);
      return scheduler.nowMs() - startMs;
    }),
  );
  expect(errors).toEqual([]);
  expect(Math.max(...results)).toBeLessThan(SERIAL_LIMITS.holdMs / 2);
});

it('the surplus of a line is refused long before its deadline, and not applied', async () => {
  const { cluster, rush, numberOf } = await marketplace();
  const startMs = cluster.scheduler.nowMs();
  const timeoutMs = 400;
  const { results } = await cluster.run(
    rush(200, 200, async (kv) => ({
      error: await move(kv, { timeoutMs }).catch(expected),
      tookMs: cluster.scheduler.nowMs() - startMs,
    })),
  );
  const refused = results.filter(({ error }) => error !== undefined);
  const kinds = new Set(refused.map(({ error }) => `${error?.code} ${error?.outcome}`));
  expect(kinds).toEqual(new Set(['KV_CONTENDED not_applied']));
  const early = refused.filter(({ error }) => error?.reason === 'surplus');
  expect(early.length).toBeGreaterThan(refused.length / 2);
  expect(early[0]?.tookMs).toBeLessThan(timeoutMs / 2);
  expect(await numberOf('merchant')).toBe(200 - refused.length);
});

it.each([6_000, -6_000])(
  'a client whose clock is %i ms off keeps its place in the line',
  async (offMs) => {
    const { cluster, rush } = await marketplace();
    const { client: skewed, process } = cluster.client('skewed');
    process.clock.jump(offMs);
    await cluster.run(move(skewed));
    const ended: string[] = [];
    const others = rush(10, 80, (kv) => move(kv).then(() => ended.push('other')));
    await cluster.scheduler.advance(30);
    const before = ended.length;
    await cluster.run(move(skewed).then(() => ended.push('skewed')));
    await cluster.run(others);
    const overtaken = ended.indexOf('skewed') - before;
    expect(overtaken).toBeGreaterThan(5);
    expect(overtaken).toBeLessThan(15);
  },
);
