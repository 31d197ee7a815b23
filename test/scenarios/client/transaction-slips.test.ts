import { beforeAll, describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import type { TransactionScope } from '../../../src/client/transaction.js';
import type { Clock } from '../../../src/env/clock.js';
import { pause } from '../../../src/env/pause.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

const HOUR_MS = 3_600_000;
const LWW = { namespace: 'default' };

let cluster: BootedCluster;
let kv: KvClient;
let other: KvClient;
let clock: Clock;

beforeAll(async () => {
  cluster = await BootedCluster.of(3);
  await createNamespace(cluster, { defaultTtlMs: 5 * HOUR_MS });
  const options = { namespace: NAMESPACE, asyncContext: systemEnv().asyncContext };
  const first = cluster.client('c1', options);
  kv = first.client;
  clock = first.process;
  clock.afterReads = (run) => void clock.after(0, run);
  other = cluster.client('c2', options).client;
});

const ignore = (): undefined => undefined;
const endOf = (call: Promise<unknown>) => cluster.run(call.catch((error: unknown) => error));
const slip = (words: string) =>
  expect.objectContaining({
    name: 'TypeError',
    message: expect.stringContaining(words) as string,
  }) as unknown;

async function textsOf(...keys: string[]): Promise<readonly (string | undefined)[]> {
  await cluster.run(pause(clock, 100));
  return (await cluster.run(other.getMany(keys))).map((one) => one.text());
}

describe('a forgotten await writes nothing', () => {
  it.each<readonly [string, (t: TransactionScope) => Promise<unknown>]>([
    ['a read', (t) => t.get('credit')],
    ['a read of the client', () => kv.get('credit')],
    ['a scan', (t) => t.scan({ tag: 'credit' }).count()],
    ['a scan of the client', () => kv.scan({ tag: 'credit' }).count()],
    ['a read of an own write', (t) => t.get('debit')],
    [
      'a chain of promises',
      async () => {
        for (let i = 0; i < 20; i++) await Promise.resolve();
      },
    ],
  ])('before %s', async (_, step) => {
    const call = kv.transaction((t) => {
      t.put('debit', '-10', { ttlMs: HOUR_MS });
      step(t)
        .then(() => t.put('credit', '10'))
        .catch(ignore);
    });
    expect(await endOf(call)).toEqual(slip('await'));
    expect(await textsOf('debit', 'credit')).toEqual([undefined, undefined]);
  });

  it('but the error of a function that throws beside a read is kept', async () => {
    const error = new RangeError('no');
    const call = kv.transaction((t) => Promise.all([t.get('slow'), Promise.reject(error)]));
    expect(await endOf(call)).toBe(error);
  });
});

describe('a write of the client inside the function', () => {
  const calls: readonly (readonly [string, () => Promise<unknown>])[] = [
    ['add', () => kv.add('fee', 1)],
    ['put', () => kv.put('fee', '1')],
    ['delete', () => kv.delete('fee')],
    ['putMany', () => kv.putMany([['fee', '1']])],
    ['transact', () => kv.transact({ writes: [{ kind: 'add', key: 'fee', amount: 1 }] })],
    ['transaction', () => kv.transaction((inner) => inner.add('fee', 1))],
    ['a put in another namespace', () => kv.put('fee', '1', LWW)],
    ["another client's transaction", () => other.transaction(() => kv.add('fee', 1))],
  ];

  it.each(calls)('fails the transaction, even if it is caught: %s', async (_, write) => {
    const call = kv.transaction(async (t) => {
      await t.get('fee');
      await write().catch(ignore);
      t.put('order', 'paid');
    });
    expect(await endOf(call)).toEqual(slip('inside'));
    expect(await textsOf('fee', 'order')).toEqual([undefined, undefined]);
    expect((await cluster.run(kv.get('fee', LWW))).found).toBe(false);
  });

  it('differs from calls beside the function, after it, or of another client', async () => {
    let later: Promise<unknown> | undefined;
    const entered = Promise.withResolvers<undefined>();
    const beside = entered.promise.then(() => kv.transaction((t) => t.put('beside', '1')));
    const call: Promise<void> = kv.transaction(async (t) => {
      entered.resolve(undefined);
      await Promise.all([beside, other.put('other', '1')]);
      later = call.then(() => kv.put('later', '1'));
      t.put('own', '1');
    });
    await cluster.run(call.then(() => later));
    expect(await textsOf('beside', 'other', 'later', 'own')).toEqual(['1', '1', '1', '1']);
  });
});

it.each<readonly [string, (key: string) => Promise<{ readonly found: boolean } | undefined>]>([
  ['get', (key) => kv.get(key)],
  ['exists', (key) => kv.exists(key)],
  ['getMany', async (key) => (await kv.getMany([key]))[0]],
])('the commit checks what the function has read with kv.%s', async (key, read) => {
  const take = (name: string) =>
    kv.transaction(async (t) => {
      const isFree = (await read(key))?.found === false;
      if (isFree) t.put(key, name);
      return isFree;
    });
  const winners = await cluster.run(Promise.all([take('ada'), take('bob')]));
  expect(winners.filter(Boolean)).toHaveLength(1);
});

it('leaves reads of other namespaces out of the commit', async () => {
  const call = kv.transaction('mine', async (t) => {
    await Promise.all([kv.get('{mine}a', LWW), kv.scan(LWW).count()]);
    kv.changes(LWW);
    await other.put('{mine}a', '1');
    t.put('mine', '1');
  });
  expect(await endOf(call)).toBeUndefined();
});

it("checks the client's read of another tag than the transaction's", async () => {
  const call = kv.transaction('mine', async (t) => {
    const { found } = await kv.get('theirs');
    if (!found) await other.put('theirs', '1');
    t.put('mine', String(found));
  });
  await cluster.run(call);
  expect(await textsOf('mine')).toEqual(['true']);
});

it.each<readonly [string, () => unknown]>([
  ['a scan without a hash tag', () => kv.scan({ prefix: 'user:' }).count()],
  ['changes()', () => kv.changes()],
])('refuses a read that the commit cannot check, even if it is caught: %s', async (what, read) => {
  const call = kv.transaction(async (t) => {
    t.put('unchecked', '1');
    await Promise.try(read).catch(ignore);
  });
  expect(await endOf(call)).toEqual(slip(what));
  expect(await textsOf('unchecked')).toEqual([undefined]);
});

it.for<readonly [string, number | undefined, (t: TransactionScope) => void, number?]>([
  ['a time', 2, (t) => t.put('k', '1', { expiresAtMs: clock.wallMs() + 2 * HOUR_MS })],
  ['a TTL', 2, (t) => t.put('k', '1', { ttlMs: 2 * HOUR_MS })],
  ['no expiry', undefined, (t) => t.put('k', '1', { expiresAtMs: 'never' }), 3 * HOUR_MS],
  ["the transaction's TTL", 3, (t) => t.put('k', '1'), 3 * HOUR_MS],
  ["the namespace's TTL", 5, (t) => t.put('k', '1')],
  ['a deletion', undefined, (t) => t.delete('k')],
  ['an addition', 1, (t) => t.add('k', 1)],
  ['an addition with a TTL', 2, (t) => t.add('k', 1, { ttlMs: 2 * HOUR_MS })],
  ["an addition with the transaction's TTL", 3, (t) => t.add('k', 1), 3 * HOUR_MS],
  [
    'an addition to a new counter',
    5,
    (t) => {
      t.delete('k');
      t.add('k', 1);
    },
  ],
])('t.get shows the expiry that an own write will have: %s', async ([, hours, write, ttlMs]) => {
  const hoursOf = ({ expiresAtMs }: { readonly expiresAtMs: number | undefined }) =>
    expiresAtMs && Math.round((expiresAtMs - clock.wallMs()) / HOUR_MS);
  await cluster.run(kv.put('k', '0', { ttlMs: HOUR_MS }));
  const seen = await cluster.run(kv.transaction((t) => (write(t), t.get('k')), { ttlMs }));
  expect([hoursOf(seen), hoursOf(await cluster.run(kv.get('k')))]).toEqual([hours, hours]);
});
