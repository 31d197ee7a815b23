// A wallet in one serial namespace. docs/coding/modelling.md explains its keys.

/** A request that the bank turns down. It has changed nothing. */
export class Refused extends Error {}

const NAME = /^[\w.@-]{1,64}$/;

/** Keys sort as bytes, so numbers in them need a fixed width. */
const numbered = (tag, number) => `{${tag}}:${String(number).padStart(16, '0')}`;
const accountKey = (name) => `{account:${name}}`;
const entryKey = (name, number) => numbered(`account:${name}`, number);
const transferKey = (id) => `transfer:${id}`;
const COUNT_KEY = '{accounts}';
const listKey = (number) => numbered('accounts', number);

/** Amounts are whole cents. After any `KvError`, it is safe to repeat the call. */
export class Bank {
  #kv;

  /** `kv` is a client of a serial namespace. */
  constructor(kv) {
    this.#kv = kv;
  }

  /** Opens an account whose balance may fall to minus `overdraft`. Returns false if it was open. */
  async open(name, { overdraft = 0 } = {}) {
    checkName('an account', name);
    checkNumber('an overdraft', overdraft, 0);
    return await this.#kv.transaction(async (t) => {
      const account = (await t.get(accountKey(name))).json();
      if (account?.overdraft === overdraft) return false;
      if (account !== undefined) throw new Refused(`${name} is open with another overdraft`);
      const number = Number((await t.get(COUNT_KEY)).text() ?? 0) + 1;
      t.put(COUNT_KEY, String(number));
      t.put(listKey(number), name);
      t.put(accountKey(name), JSON.stringify({ balance: 0, overdraft, entries: 0 }));
      return true;
    });
  }

  /** Moves money once for each `id`. Returns false if that transfer had been made before. */
  async transfer({ id, from, to, amount }) {
    checkName('an id', id);
    checkNumber('an amount', amount, 1);
    if (from === to) throw new Refused('a transfer needs two different accounts');
    const order = JSON.stringify({ from, to, amount });
    // kv runs this function again if another client changes what it has read.
    return await this.#kv.transaction(async (t) => {
      const [earlier, payer, payee] = await Promise.all([
        t.get(transferKey(id)),
        accountOf(t, from),
        accountOf(t, to),
      ]);
      if (earlier.text() === order) return false;
      if (earlier.found) throw new Refused(`the id ${id} belongs to another transfer`);
      if (payer.balance - amount < -payer.overdraft)
        throw new Refused(`${from} has only ${payer.balance + payer.overdraft} to spend`);
      const at = new Date().toISOString();
      t.put(transferKey(id), order);
      book(t, { name: from, account: payer }, { id, at, other: to, amount: -amount });
      book(t, { name: to, account: payee }, { id, at, other: from, amount });
      return true;
    });
  }

  async balance(name) {
    return (await accountOf(this.#kv, name)).balance;
  }

  /** Returns the newest entries first. For the next page, pass the last `number` as `before`. */
  async statement(name, { limit = 50, before = Number.MAX_SAFE_INTEGER } = {}) {
    checkNumber('a limit', limit, 1);
    checkNumber('the number of an entry', before, 1);
    await accountOf(this.#kv, name);
    const range = { from: entryKey(name, 0), to: entryKey(name, before) };
    const entries = [];
    for await (const entry of this.#kv.scan({ ...range, reverse: true, limit }))
      entries.push(entry.json());
    return entries;
  }

  /**
   * Checks, while transfers go on, that the balances add up to 0 and that each is the sum of its
   * entries. Transfers may have to wait for its snapshot, so it suits up to about 1,000 accounts.
   */
  async audit() {
    const readAccounts = async (t) => {
      const count = Number((await t.get(COUNT_KEY)).text() ?? 0);
      // The list only grows, so its first `count` names need not be part of the snapshot.
      const names = [];
      for await (const entry of this.#kv.scan({ from: listKey(0), to: listKey(count + 1) }))
        names.push(entry.text());
      return await Promise.all(
        names.map(async (name) => ({ name, ...(await accountOf(t, name)) })),
      );
    };
    const accounts = await this.#kv.transaction(readAccounts, { timeoutMs: 60_000 });
    const problems = [];
    const total = accounts.reduce((sum, { balance }) => sum + BigInt(balance), 0n);
    if (total !== 0n) problems.push(`the balances add up to ${total}`);
    for (const { name, balance, entries } of accounts) {
      // Entries never change, so those up to the snapshot's count belong to its balance.
      const range = { from: entryKey(name, 0), to: entryKey(name, entries + 1) };
      let sum = 0;
      for await (const entry of this.#kv.scan(range)) sum += entry.json().amount;
      if (sum !== balance)
        problems.push(`${name} has ${balance}, but its entries add up to ${sum}`);
    }
    return { accounts: accounts.length, problems };
  }
}

/** Reads an account, with a client or in a transaction. */
async function accountOf(reader, name) {
  checkName('an account', name);
  const account = (await reader.get(accountKey(name))).json();
  if (account === undefined) throw new Refused(`there is no account ${name}`);
  return account;
}

/** Changes a balance, and appends the entry that explains the change. */
function book(t, { name, account }, entry) {
  const [number, balance] = [account.entries + 1, account.balance + entry.amount];
  if (!Number.isSafeInteger(balance))
    throw new Refused(`the balance of ${name} would be too large`);
  t.put(accountKey(name), JSON.stringify({ ...account, balance, entries: number }));
  t.put(entryKey(name, number), JSON.stringify({ number, ...entry, balance }));
}

/** A brace in a name would change the hash tag of its keys. */
function checkName(what, name) {
  if (typeof name !== 'string' || !NAME.test(name))
    throw new Refused(`${what} needs 1 to 64 letters, digits or the signs _ . @ -`);
}

function checkNumber(what, number, min) {
  if (!Number.isSafeInteger(number) || number < min)
    throw new Refused(`${what} must be a whole number, ${min} or more`);
}
