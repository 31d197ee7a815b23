import { beforeAll, describe, expect, it } from 'vitest';
import type { AppendedKey } from '../../../src/client/appended-key.js';
import type { KvClient } from '../../../src/client/client.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import type { RangeOptions, TransactionScope } from '../../../src/client/transaction.js';
import type { Clock } from '../../../src/env/clock.js';
import { pause } from '../../../src/env/pause.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { defined } from '../../support/defined.js';

const OPTIONS = { namespace: NAMESPACE, asyncContext: systemEnv().asyncContext };

let cluster: BootedCluster;
let kv: KvClient;
let other: KvClient;
let clock: Clock;
let tags = 0;

beforeAll(async () => {
  cluster = await BootedCluster.of(3);
  await createNamespace(cluster, {});
  ({ client: kv, process: clock } = cluster.client('c1', OPTIONS));
  other = cluster.client('c2', OPTIONS).client;
});

const endOf = (call: Promise<unknown>) => cluster.run(call.catch((error: unknown) => error));

async function listOf<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

const textsOf = async (scan: AsyncIterable<{ text(): string }>) =>
  (await listOf(scan)).map((entry) => entry.text());

/** Returns a new prefix, under which each of the names holds itself. */
async function prefixWith(...names: readonly string[]): Promise<string> {
  const prefix = `{tag${tags++}}:`;
  const writes = names.map((name) => ({ kind: 'put', key: prefix + name, value: name }) as const);
  if (names.length > 0) await cluster.run(other.transact({ writes }));
  return prefix;
}

describe('eight holds of 100 on a balance of 100', () => {
  it.each(['t.scan', 'kv.scan'])('grant one with %s', async (how) => {
    const prefix = await prefixWith();
    const hold = (n: number) =>
      kv.transaction(async (t) => {
        const held = await (how === 't.scan' ? t : kv).scan({ prefix }).count();
        if (held === 0) t.put(`${prefix}${n}`, '100');
        return held === 0;
      });
    const granted = await cluster.run(Promise.all([0, 1, 2, 3, 4, 5, 6, 7].map(hold)));
    expect(granted.filter(Boolean)).toHaveLength(1);
    expect(await cluster.run(kv.scan({ prefix }).count())).toBe(1);
  });
});

describe('the commit checks as much as the loop has read', () => {
  type Read = (t: TransactionScope, prefix: string) => Promise<unknown>;
  const all =
    (options: RangeOptions): Read =>
    (t, prefix) =>
      listOf(t.scan({ prefix, ...options }));
  const untilD: Read = async (t, prefix) => {
    for await (const entry of t.scan({ prefix })) if (entry.text() === 'd') break;
  };
  const firstPage: Read = (t, prefix) => t.scan({ prefix, pageSize: 2 }).pages().next();
  const hasMore: Read = async (t, prefix) => {
    const scan = t.scan({ prefix, limit: 3, pageSize: 9 });
    await listOf(scan);
    return scan.cursor;
  };
  const afterB: Read = async (t, prefix) => {
    const outside = other.scan({ prefix });
    await outside[Symbol.asyncIterator]().next();
    return await listOf(t.scan({ prefix, cursor: outside.cursor }));
  };
  const byCursor =
    (reverse: boolean): Read =>
    async (t, prefix) => {
      let cursor: string | undefined;
      do {
        const scan = t.scan({ prefix, cursor, reverse, limit: 1 });
        await listOf(scan);
        ({ cursor } = scan);
      } while (cursor !== undefined);
    };

  // The range holds b, d and f. Another client writes each name in turn, or deletes it if it is upper case.
  it.each<readonly [string, Read, conflicts: string]>([
    ['the whole range', all({}), 'abcdefgBDF'],
    ['several pages', all({ pageSize: 1 }), 'abcdefgBDF'],
    ['a count', (t, prefix) => t.scan({ prefix }).count(), 'abcdefgBDF'],
    ['a limit', all({ limit: 2 }), 'abcdBD'],
    ['a limit that ends with the last key', all({ limit: 3 }), 'abcdefBDF'],
    ['a limit that is not reached', all({ limit: 4 }), 'abcdefgBDF'],
    ['a limit of 0', all({ limit: 0 }), ''],
    ['a limit in reverse', all({ limit: 2, reverse: true, keysOnly: true }), 'defgDF'],
    ['an age that no key has', all({ olderThanMs: 3_600_000 }), 'abcdefgBDF'],
    ['a break', untilD, 'abcdBD'],
    ['one page', firstPage, 'abcdBD'],
    ['a cursor that says that nothing follows', hasMore, 'abcdefgBDF'],
    ['the rest after a cursor', afterB, 'cdefgDF'],
    ['one scan for each key', byCursor(false), 'abcdefgBDF'],
    ['one scan for each key, in reverse', byCursor(true), 'abcdefgBDF'],
    ['bounds', (t, p) => listOf(t.scan({ from: `${p}c`, to: `${p}f` })), 'cdeD'],
  ])('%s', async (_, read, conflicts) => {
    let seen = '';
    for (const name of 'abcdefgABDF') {
      const prefix = await prefixWith('b', 'd', 'f');
      const key = prefix + name.toLowerCase();
      let runs = 0;
      const call = kv.transaction(async (t) => {
        await read(t, prefix);
        if (++runs === 1) await (name < 'a' ? other.delete(key) : other.put(key, 'new'));
        t.put('result', '1');
      });
      await cluster.run(call);
      if (runs > 1) seen += name;
    }
    expect(seen).toBe(conflicts);
  });

  it('a key that expires is a change', async () => {
    const prefix = await prefixWith();
    await cluster.run(other.put(`${prefix}a`, 'a', { ttlMs: 1_000 }));
    const call = kv.transaction(async (t) => {
      const count = await t.scan({ prefix }).count();
      if (count > 0) await pause(clock, 2_000);
      t.put('result', String(count));
      return count;
    });
    expect(await cluster.run(call)).toBe(0);
  });
});

describe("t.scan shows the transaction's own writes", () => {
  it.each<readonly [RangeOptions, string]>([
    [{}, 'A c D 12 g H'],
    [{ pageSize: 1 }, 'A c D 12 g H'],
    [{ reverse: true, pageSize: 2 }, 'H g 12 D c A'],
    [{ limit: 3 }, 'A c D'],
    [{ limit: 1, reverse: true }, 'H'],
    [{ olderThanMs: 500 }, 'c g'],
    [{ newerThanMs: 500 }, 'A D 12 H'],
  ])('with %j', async (options, expected) => {
    const prefix = await prefixWith('b', 'c', 'd', 'f', 'g');
    await cluster.run(other.put(`${prefix}e`, '10').then(() => pause(clock, 1_000)));
    const call = kv.transaction(async (t) => {
      for (const name of 'adh') t.put(prefix + name, name.toUpperCase());
      t.delete(`${prefix}b`);
      t.add(`${prefix}e`, 2);
      t.put(`${prefix}f`, 'expired', { expiresAtMs: 1 });
      t.put('{elsewhere}:c', 'x');
      const scan = () => t.scan({ prefix, ...options });
      return [(await textsOf(scan())).join(' '), await scan().count()];
    });
    expect(await cluster.run(call)).toEqual([expected, expected.split(' ').length]);
  });

  it('but not those that the loop itself makes', async () => {
    const prefix = await prefixWith('a', 'b');
    const call = kv.transaction(async (t) => {
      for await (const entry of t.scan({ prefix, pageSize: 1 })) t.put(`${entry.keyText()}2`, 'x');
    });
    await cluster.run(call);
    expect(await cluster.run(textsOf(kv.scan({ prefix })))).toEqual(['a', 'x', 'b', 'x']);
  });

  it('so a function can take the first key a hundred times', async () => {
    const names = Array.from({ length: 100 }, (_, n) => String(100 + n));
    const prefix = await prefixWith(...names);
    const call = kv.transaction(async (t) => {
      for (const name of names) {
        const first = defined((await listOf(t.scan({ prefix, limit: 1 })))[0]);
        expect(first.text()).toBe(name);
        t.delete(first.key);
      }
    });
    await cluster.run(call);
    expect(await cluster.run(kv.scan({ prefix }).count())).toBe(0);
  });

  it('with its appends last, whose keys are not known yet', async () => {
    const prefix = await prefixWith();
    await cluster.run(other.transaction((t) => t.append(prefix, 'old')));
    const call = kv.transaction((t) => {
      t.append(prefix, 'one');
      t.append(prefix, 'two');
      return listOf(t.scan({ prefix }));
    });
    const entries = await cluster.run(call);
    expect(entries.map((entry) => entry.text())).toEqual(['old', 'one', 'two']);
    expect(entries[1]?.version).toBeUndefined();
    expect(() => entries[1]?.keyText()).toThrow('no key until it commits');
  });
});

it('a function that only scans returns a state that has existed', async () => {
  const [left, right] = [await prefixWith('coin'), await prefixWith()];
  let runs = 0;
  const call = kv.transaction(async (t) => {
    const before = await t.scan({ prefix: left }).count();
    if (++runs === 1)
      await other.transaction((move) => {
        move.delete(`${left}coin`);
        move.put(`${right}coin`, 'coin');
      });
    return before + (await t.scan({ prefix: right }).count());
  });
  expect(await cluster.run(call)).toBe(1);
});

it('a function that scans gets a turn among writers that keep adding keys', async () => {
  const prefix = await prefixWith();
  let isDone = false;
  const produce = async (): Promise<void> => {
    while (!isDone) await other.transact({ writes: [{ kind: 'append', key: prefix, value: '' }] });
  };
  const call = kv.transaction(async (t) => {
    const count = await t.scan({ prefix }).count();
    await pause(clock, 50);
    t.put('result', String(count));
  });
  const [end] = await cluster.run(
    Promise.all([call.catch((error: unknown) => error).finally(() => (isDone = true)), produce()]),
  );
  expect(end).toBeUndefined();
});

describe('a scan is refused', () => {
  it.each<readonly [string, object, object]>([
    ['without a hash tag', { prefix: 'user:' }, { code: 'KV_USAGE' }],
    ["outside the transaction's tag", { tag: 'theirs' }, { code: 'KV_USAGE' }],
    ['in another namespace', { tag: 'mine', namespace: 'default' }, { name: 'TypeError' }],
  ])('%s', async (_, options, error) => {
    const call = kv.transaction('mine', (t) => t.scan(options).count());
    expect(await endOf(call)).toMatchObject(error);
  });

  it('after the function has ended', async () => {
    const scan = await cluster.run(kv.transaction((t) => t.scan({ tag: 'late' })));
    expect(await endOf(scan.count())).toMatchObject({ name: 'TypeError' });
  });

  it('in a namespace of another mode', async () => {
    const call = kv.transaction((t) => t.scan({ tag: 'a' }).count(), { namespace: 'default' });
    expect(await endOf(call)).toHaveProperty(
      'message',
      'transaction() needs a namespace in serial mode',
    );
  });
});

describe('transact', () => {
  it('tests the entries of a scan, and names the key that differs', async () => {
    const prefix = await prefixWith('a', 'c');
    const entries = await cluster.run(listOf(kv.scan({ prefix, reverse: true })));
    const call = () =>
      kv.transact({
        conditions: [
          { kind: 'absent', key: 'nothing' },
          { kind: 'range', prefix, entries },
        ],
        writes: [{ kind: 'put', key: `${prefix}b`, value: 'b' }],
      });
    const { version } = await cluster.run(call());
    expect(await endOf(call())).toMatchObject({
      code: 'KV_CONDITION_FAILED',
      condition: { index: 1, key: utf8Encode(`${prefix}b`), found: true, version },
    });
  });

  it('returns the keys of its appends, also to a repeat in another order', async () => {
    const [jobs, mails] = [await prefixWith(), await prefixWith()];
    const append = (key: string, value: string) => ({ kind: 'append', key, value }) as const;
    const [one, two, mail] = [append(jobs, 'one'), append(jobs, 'two'), append(mails, 'mail')];
    const keysAfter = async (...writes: readonly (typeof one)[]) => {
      const { appended = [] } = await kv.transact({ writes }, { id: jobs });
      return appended.map((key) => key.keyText());
    };
    const keys = await cluster.run(keysAfter(one, mail, two));
    const stored = await cluster.run(kv.getMany(keys));
    expect(stored.map((value) => value.text())).toEqual(['one', 'mail', 'two']);
    expect(await cluster.run(keysAfter(mail, one, two))).toEqual([keys[1], keys[0], keys[2]]);
    expect(await endOf(keysAfter(two, mail, one))).toMatchObject({ code: 'KV_ID_REUSED' });
  });
});

describe('t.append', () => {
  it('gives a key only to the run that commits', async () => {
    const prefix = await prefixWith();
    const runs: AppendedKey[] = [];
    const call = kv.transaction(async (t) => {
      const { found } = await t.get(prefix);
      if (!found) await other.put(prefix, 'x');
      runs.push(t.append(prefix, 'job', { ttlMs: 60_000 }));
      for (const show of [String, JSON.stringify])
        expect(() => show(runs.at(-1))).toThrow('no key');
    });
    await cluster.run(call);
    expect(() => runs[0]?.key).toThrow(TypeError);
    const job = await cluster.run(kv.get(defined(runs[1]).key));
    expect([job.text(), typeof job.expiresAtMs]).toEqual(['job', 'number']);
  });

  it('never runs a function again, and sorts after other keys of its prefix', async () => {
    const prefix = await prefixWith('zzz');
    let runs = 0;
    const add = () => kv.transaction((t) => t.append(prefix, String(runs++)));
    const keys = await cluster.run(Promise.all(Array.from({ length: 20 }, add)));
    const stored = await cluster.run(listOf(kv.scan({ prefix })));
    expect(runs).toBe(20);
    expect(stored.map((entry) => entry.keyText())).toEqual([
      `${prefix}zzz`,
      ...keys.map((key) => key.keyText()).sort(),
    ]);
  });
});

it("until the upgrade is finished, only the client's own scan runs in a function", async () => {
  const older = await BootedCluster.of(3, 5, (one) => {
    one.settings = { ...one.settings, finishedFormat: 12 };
  });
  await createNamespace(older, {});
  const { client } = older.client('c1', OPTIONS);
  const endOfBody = (body: (t: TransactionScope) => unknown) =>
    older.run(client.transaction(body).catch((error: unknown) => error));
  const countWith = (reader: KvClient | undefined) => async (t: TransactionScope) =>
    t.put('{a}:count', String(await (reader ?? t).scan({ tag: 'a' }).count()));
  const refusal = { code: 'KV_USAGE', hints: ['kv cluster upgrade --finish'] };
  expect(await endOfBody((t) => t.append('{a}:', 'x'))).toMatchObject(refusal);
  expect(await endOfBody(countWith(undefined))).toMatchObject(refusal);
  expect(await endOfBody(countWith(client))).toBeUndefined();
  expect((await older.run(client.get('{a}:count'))).text()).toBe('0');
});
