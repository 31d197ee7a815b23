// The bank's tests. They need a running cluster, and can run on it again and again.
//
//   kv namespace create wallet-test --mode serial
//   node --test examples/bank/bank.test.mjs
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, test } from 'node:test';
import { connect } from 'kv';
import { Bank, Refused } from './bank.mjs';

const kv = await connect({ namespace: 'wallet-test', timeoutMs: 30_000 });
const bank = new Bank(kv);
after(() => kv.close());

const pay = (from, to, amount) => bank.transfer({ id: randomUUID(), from, to, amount });
const balancesOf = (...names) => Promise.all(names.map((name) => bank.balance(name)));
const times = (length, call) => Array.from({ length }, (_, n) => call(n));

/** Opens a new account with this balance. */
async function account(balance = 0) {
  const name = randomUUID();
  await bank.open('cash', { overdraft: 1e15 });
  await bank.open(name);
  if (balance > 0) await pay('cash', name, balance);
  return name;
}

test('a transfer applies once, however often it is sent', async () => {
  const [from, to] = [await account(100), await account()];
  const order = { id: randomUUID(), from, to, amount: 100 };
  const made = await Promise.all(times(5, () => bank.transfer(order)));
  assert.equal(made.filter(Boolean).length, 1);
  await assert.rejects(bank.transfer({ ...order, amount: 1 }), /belongs to another transfer/);
  assert.deepEqual(await balancesOf(from, to), [0, 100]);
});

test('concurrent transfers never overdraw an account', async () => {
  const [from, to] = [await account(50), await account()];
  const results = await Promise.allSettled(times(12, () => pay(from, to, 10)));
  assert.equal(results.filter(({ reason }) => reason instanceof Refused).length, 7);
  assert.deepEqual(await balancesOf(from, to), [0, 50]);
});

test('a refused transfer changes nothing, and leaves its id free', async () => {
  const [from, to] = [await account(10), await account()];
  const order = { id: randomUUID(), from, to, amount: 10 };
  const amounts = [11, 0, -1, 0.5, '1'].map((amount) => ({ amount }));
  for (const wrong of [...amounts, { to: 'nobody' }, { to: from }, { to: '}' }, { id: '' }])
    await assert.rejects(bank.transfer({ ...order, ...wrong }), Refused);
  assert.deepEqual(await balancesOf(from, to), [10, 0]);
  assert.equal(await bank.transfer(order), true);
});

test('opening an account again keeps its balance', async () => {
  const name = await account(10);
  assert.equal(await bank.open(name), false);
  await assert.rejects(bank.open(name, { overdraft: 5 }), Refused);
  assert.equal(await bank.balance(name), 10);
});

test('a statement has the newest entries first, page by page', async () => {
  const name = await account();
  assert.deepEqual(await bank.statement(name), []);
  for (let amount = 1; amount <= 11; amount++) await pay('cash', name, amount);
  const first = await bank.statement(name, { limit: 3 });
  const rest = await bank.statement(name, { before: first.at(-1).number });
  const amountsOf = (entries) => entries.map(({ amount }) => amount);
  assert.deepEqual(amountsOf(first), [11, 10, 9]);
  assert.deepEqual(amountsOf(rest), [8, 7, 6, 5, 4, 3, 2, 1]);
  assert.equal(first[0].balance, 66);
});

test('an audit beside transfers and new accounts finds no problem', async () => {
  const names = await Promise.all(times(4, () => account(100)));
  const work = times(4, async (n) => {
    for (let round = 0; round < 10; round++) await pay(names[n], names[(n + 1) % 4], n + 1);
    await account(1);
  });
  let isBusy = true;
  const audits = async () => {
    while (isBusy) assert.deepEqual((await bank.audit()).problems, []);
  };
  await Promise.all([audits(), Promise.all(work).finally(() => (isBusy = false))]);
});

test('an audit finds a balance that was overwritten', async (t) => {
  const name = await account(10);
  const key = `{account:${name}}`;
  const stored = await kv.get(key);
  t.after(() => kv.put(key, stored.bytes()));
  await kv.put(key, JSON.stringify({ ...stored.json(), balance: 15 }));
  assert.deepEqual((await bank.audit()).problems, [
    'the balances add up to 5',
    `${name} has 15, but its entries add up to 10`,
  ]);
});
