// The bank's tests. They need a running cluster, and can run on it again and again.
//
//   kv namespace create market-test --mode serial
//   node --test examples/bank/bank.test.mjs
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, test } from 'node:test';
import { connect } from 'kv';
import { Bank, Refused } from './bank.mjs';

const kv = await connect({ namespace: 'market-test', timeoutMs: 30_000 });
const bank = new Bank(kv);
after(() => kv.close());

const HOUR = 3_600_000;
const orderOf = (from, to, amount, more) => ({ id: randomUUID(), from, to, amount, ...more });
const pay = (...args) => bank.pay(orderOf(...args));
const times = (length, call) => Array.from({ length }, (_, n) => call(n));
const balancesOf = (...names) =>
  Promise.all(names.map(async (name) => Number((await bank.statement(name)).balance)));

/** Opens a new account with this balance. */
async function account(balance = 0) {
  const name = randomUUID();
  await bank.open(name);
  if (balance > 0) await pay('cash', name, balance);
  return name;
}

test('a payment and its fee apply once, however often it is sent', async () => {
  const [from, to, [fees]] = [await account(100), await account(), await balancesOf('fees')];
  const order = orderOf(from, to, 100, { fee: 3 });
  const made = await Promise.all(times(5, () => bank.pay(order)));
  assert.equal(made.filter(Boolean).length, 1);
  await assert.rejects(bank.pay({ ...order, amount: 10 }), /belongs to another order/);
  assert.deepEqual(await balancesOf(from, to, 'fees'), [0, 97, fees + 3]);
});

test('a refused payment changes nothing, and leaves its id free', async () => {
  const [from, to] = [await account(10), await account()];
  const order = orderOf(from, to, 10);
  const amounts = [11, 0, -1, 0.5, '1'].map((amount) => ({ amount }));
  const names = [{ to: 'nobody' }, { to: from }, { to: '}' }, { id: '' }, { batch: '}' }];
  for (const wrong of [...amounts, ...names, { fee: 11 }, { fee: -1 }])
    await assert.rejects(bank.pay({ ...order, ...wrong }), Refused);
  assert.deepEqual(await balancesOf(from, to), [10, 0]);
  assert.equal(await bank.pay(order), true);
});

test('concurrent payments and holds never spend the same money', async () => {
  const [from, to] = [await account(50), await account()];
  const hold = () => bank.hold(orderOf(from, to, 10, { ttlMs: HOUR }));
  const results = await Promise.allSettled(times(12, (n) => (n % 4 ? hold() : pay(from, to, 10))));
  assert.equal(results.filter(({ reason }) => reason instanceof Refused).length, 7);
  const { balance, held } = await bank.statement(from);
  assert.equal(balance, held);
});

test('a hold is captured once, and a late repeat does not bring it back', async () => {
  const [from, to] = [await account(100), await account()];
  const order = orderOf(from, to, 100, { ttlMs: HOUR });
  await bank.hold(order);
  const made = await Promise.all(times(3, () => bank.capture(order.id)));
  assert.equal(made.filter(Boolean).length, 1);
  assert.equal(await bank.hold(order), false);
  assert.deepEqual(await balancesOf(from, to), [0, 100]);
});

test('an expired hold frees its money, and cannot be captured', async () => {
  const [from, to] = [await account(100), await account()];
  const order = orderOf(from, to, 100, { ttlMs: 50 });
  await bank.hold(order);
  while ((await bank.statement(from)).held > 0n);
  await assert.rejects(bank.capture(order.id), /has expired/);
  assert.equal(await pay(from, to, 100), true);
});

test('an undo returns the fee, keeps later payments, and waits for missing money', async () => {
  const [from, to, batch] = [await account(100), await account(), randomUUID()];
  await pay(from, to, 100, { fee: 3, batch });
  await pay(to, from, 7);
  const [id] = await bank.batch(batch);
  await assert.rejects(bank.undo(id), /has only 90 to spend/);
  await pay('cash', to, 10);
  assert.deepEqual([await bank.undo(id), await bank.undo(id)], [true, false]);
  assert.deepEqual(await balancesOf(from, to), [107, 3]);
});

test('a statement has the newest entries first', async () => {
  const name = await account();
  for (let amount = 1; amount <= 11; amount++) await pay('cash', name, amount);
  const { balance, entries } = await bank.statement(name, { limit: 3 });
  assert.deepEqual([balance, ...entries.map(({ amount }) => amount)], [66n, 11, 10, 9]);
});

test('the outbox keeps a transfer until its consumer has handled it', async () => {
  const order = orderOf('cash', await account(), 5);
  await bank.pay(order);
  await assert.rejects(bank.deliver(() => Promise.reject(new Error('the mail is down'))));
  const ids = [];
  while ((await bank.deliver(({ id }) => ids.push(id))) > 0);
  assert.equal(ids.filter((id) => id === order.id).length, 1);
});

test('an audit finds a balance that was changed by hand', async (t) => {
  const name = await account(10);
  assert.deepEqual(await bank.audit(), []);
  await kv.add(`{account:${name}}:funds:balance`, -15);
  t.after(() => kv.add(`{account:${name}}:funds:balance`, 15));
  assert.deepEqual(await bank.audit(), [
    'the balances add up to -15',
    `${name} has -5, but entries for 10`,
    `${name} lacks 5`,
  ]);
});
