// The ledger of a marketplace, in one serial namespace. docs/coding/modelling.md explains its keys.
import { crc32 } from 'node:zlib';

/** A request that the bank turns down. It has changed nothing. */
export class Refused extends Error {}

/** Money enters and leaves through this account, so only its balance may be negative. */
const CASH = 'cash';
const FEES = 'fees';
const LANES = 4;

const accountKey = (name) => `{account:${name}}`;
const entriesOf = (name) => `${accountKey(name)}:entry:`;
const fundsOf = (name) => `${accountKey(name)}:funds:`;
const balanceKey = (name) => `${fundsOf(name)}balance`;
const holdKey = ({ from, id }) => `${fundsOf(from)}hold:${id}`;
const orderKey = (id) => `order:${id}`;
const batchOf = (name) => `{batch:${name}}:`;
const outboxOf = (lane) => `{outbox:${lane}}:`;

/** Amounts are whole cents. After any `KvError`, it is safe to repeat the call. */
export class Bank {
  #kv;

  /** `kv` is a client of a serial namespace. */
  constructor(kv) {
    this.#kv = kv;
  }

  /** Opens an account, unless it is open. `cash` and `fees` always are. */
  async open(name) {
    checkName('an account', name);
    await this.#kv.put(accountKey(name), 'open');
  }

  /** Moves money once for each id, and returns false for a repeat. The payee bears the fee. */
  async pay(request) {
    const order = orderOf(request);
    // kv runs this function again if another client changes what it has read.
    return await this.#kv.transaction(async (t) => {
      if (await isRepeat(t, order)) return false;
      await book(t, order);
      return true;
    });
  }

  /** Like `pay`, but only sets the money aside. It is free again after `ttlMs`, unless it is captured. */
  async hold({ ttlMs, ...request }) {
    checkNumber("a hold's time", ttlMs, 1);
    const order = { ...orderOf(request), ttlMs };
    return await this.#kv.transaction(async (t) => {
      if (await isRepeat(t, order)) return false;
      await checkFunds(t, order.from, order.amount);
      t.put(holdKey(order), String(order.amount), { ttlMs });
      t.put(orderKey(order.id), JSON.stringify({ order, state: 'held' }));
      return true;
    });
  }

  /** Pays what a hold has set aside. Returns false for a repeat. */
  async capture(id) {
    return await this.#kv.transaction(async (t) => {
      const { order, state } = await storedOrder(t, id);
      if (state !== 'held') return false;
      if (!(await t.get(holdKey(order))).found) throw new Refused(`the hold ${id} has expired`);
      t.delete(holdKey(order));
      await book(t, order);
      return true;
    });
  }

  /** Reverses a payment and its fee with a new transfer. Returns false for a repeat. */
  async undo(id) {
    return await this.#kv.transaction(async (t) => {
      const { order, state } = await storedOrder(t, id);
      if (state === 'undone') return false;
      if (state === 'held') throw new Refused(`${id} has not been paid`);
      const legs = legsOf(order).map(([name, amount]) => [name, -amount]);
      await transfer(t, { id: `undo:${id}`, legs, lane: laneOf(order) });
      t.put(orderKey(id), JSON.stringify({ order, state: 'undone' }));
      return true;
    });
  }

  /** Returns the ids of a batch's payments, newest first, because one may have funded the next. */
  async batch(name) {
    checkName('a batch', name);
    const ids = await Array.fromAsync(this.#kv.scan({ prefix: batchOf(name), reverse: true }));
    if (ids.length === 0) throw new Refused(`there is no batch ${name}`);
    return ids.map((id) => id.text());
  }

  /** Returns the balance, the sum of the holds, and the newest entries, all of one moment. */
  async statement(name, { limit = 50 } = {}) {
    checkName('an account', name);
    checkNumber('a limit', limit, 1);
    await checkOpen(this.#kv, name);
    return await this.#kv.transaction(async (t) => {
      const account = emptyAccount();
      // The funds sort after the entries. So one page usually has both, and needs no second read.
      const range = { prefix: `${accountKey(name)}:`, reverse: true, pageSize: 100 };
      for await (const stored of t.scan(range)) {
        addTo(account, stored);
        if (account.entries.length === limit) break;
      }
      return account;
    });
  }

  /** Passes waiting transfers to `handle`, and returns how many. After a failure, it passes some again. */
  async deliver(handle) {
    let count = 0;
    for (let lane = 0; lane < LANES; lane++) {
      const events = await Array.fromAsync(this.#kv.scan({ prefix: outboxOf(lane), limit: 100 }));
      for (const event of events) await handle(event.json());
      await this.#kv.transaction((t) => {
        for (const { key } of events) t.delete(key);
      });
      count += events.length;
    }
    return count;
  }

  /** Checks all accounts at one moment, while payments go on. Returns the problems. */
  async audit() {
    await using snapshot = await this.#kv.snapshot();
    const accounts = new Map();
    for await (const stored of snapshot.scan({ prefix: '{account:' })) {
      const [, name] = /:(.+)\}/.exec(stored.keyText());
      const account = accounts.getOrInsert(name, { ...emptyAccount(), booked: 0n });
      addTo(account, stored);
      for (const { amount } of account.entries.splice(0)) account.booked += BigInt(amount);
    }
    const total = accounts.values().reduce((sum, { balance }) => sum + balance, 0n);
    const problems = total === 0n ? [] : [`the balances add up to ${total}`];
    for (const [name, { balance, held, booked }] of accounts) {
      if (balance !== booked) problems.push(`${name} has ${balance}, but entries for ${booked}`);
      if (balance < held && name !== CASH) problems.push(`${name} lacks ${held - balance}`);
    }
    return problems;
  }
}

/** Whether the bank has accepted this order before. Refuses unknown accounts, and a used id. */
async function isRepeat(t, order) {
  const [earlier] = await Promise.all([
    t.get(orderKey(order.id)),
    checkOpen(t, order.from),
    checkOpen(t, order.to),
  ]);
  if (earlier.found && JSON.stringify(earlier.json().order) !== JSON.stringify(order))
    throw new Refused(`the id ${order.id} belongs to another order`);
  return earlier.found;
}

async function book(t, order) {
  await transfer(t, { id: order.id, legs: legsOf(order), lane: laneOf(order) });
  t.put(orderKey(order.id), JSON.stringify({ order, state: 'paid' }));
  if (order.batch !== undefined) t.append(batchOf(order.batch), order.id);
}

/** Reads only the balances that fall. So payments to one merchant never make each other run again. */
async function transfer(t, { id, legs, lane }) {
  for (const [name, amount] of legs) {
    if (amount < 0) await checkFunds(t, name, -amount);
    t.add(balanceKey(name), amount);
    t.append(entriesOf(name), JSON.stringify({ id, amount }));
  }
  t.append(outboxOf(lane), JSON.stringify({ id, legs }));
}

/** What an order adds to each account. The legs add up to 0. */
function legsOf({ from, to, amount, fee }) {
  const legs = [
    [from, -amount],
    [to, amount - fee],
    [FEES, fee],
  ];
  return legs.filter(([, cents]) => cents !== 0);
}

/** A payment and its undo share a lane, so the consumer gets them in that order. */
const laneOf = ({ id }) => crc32(id) % LANES;

const emptyAccount = () => ({ balance: 0n, held: 0n, entries: [] });

/** Adds one of an account's keys to what is known of it. */
function addTo(account, stored) {
  const key = stored.keyText();
  if (key.endsWith('}:funds:balance')) account.balance = BigInt(stored.text());
  else if (key.includes('}:funds:hold:')) account.held += BigInt(stored.text());
  else if (key.includes('}:entry:')) account.entries.push(stored.json());
}

/** The commit fails if the range has changed, so nobody can spend the same money twice. */
async function checkFunds(t, name, amount) {
  if (name === CASH) return;
  const account = emptyAccount();
  for await (const stored of t.scan({ prefix: fundsOf(name) })) addTo(account, stored);
  const free = account.balance - account.held;
  if (free < amount) throw new Refused(`${name} has only ${free} to spend`);
}

/** Transactions that only read a key share its lock. */
async function checkOpen(reader, name) {
  if (name !== CASH && name !== FEES && !(await reader.get(accountKey(name))).found)
    throw new Refused(`there is no account ${name}`);
}

async function storedOrder(t, id) {
  checkName('an id', id);
  const stored = await t.get(orderKey(id));
  if (!stored.found) throw new Refused(`there is no order ${id}`);
  return stored.json();
}

function orderOf({ id, from, to, amount, fee = 0, batch }) {
  checkName('an id', id);
  for (const name of [from, to]) checkName('an account', name);
  if (batch !== undefined) checkName('a batch', batch);
  checkNumber('an amount', amount, 1);
  checkNumber('a fee', fee, 0);
  if (fee > amount) throw new Refused('a fee cannot exceed the amount');
  if (from === to) throw new Refused('an order needs two different accounts');
  return { id, from, to, amount, fee, batch };
}

/** A brace in a name would change the hash tag of its keys. */
function checkName(what, name) {
  if (typeof name !== 'string' || !/^[\w.@-]{1,64}$/.test(name))
    throw new Refused(`${what} needs 1 to 64 letters, digits or the signs _ . @ -`);
}

function checkNumber(what, number, min) {
  if (!Number.isSafeInteger(number) || number < min)
    throw new Refused(`${what} must be a whole number, ${min} or more`);
}
