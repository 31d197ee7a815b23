import { expect, it } from 'vitest';
import type { ScanOptions } from '../../../src/client/scan.js';
import type { TransactionScope } from '../../../src/client/transaction.js';
import { LIMITS } from '../../../src/core/limits.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';

const WHERE = { namespace: NAMESPACE };

async function threeNodes() {
  const cluster = await BootedCluster.of(3, 5, withLittleUpkeep);
  await createNamespace(cluster);
  const { client: kv } = cluster.client('c');
  /** Runs a transaction, and returns its number of attempts. */
  const attemptsOf = async (
    body: (t: TransactionScope, attempt: number) => Promise<unknown>,
    timeoutMs?: number,
  ): Promise<number> => {
    let attempts = 0;
    await kv.transaction((t) => body(t, ++attempts), { timeoutMs, ...WHERE });
    return attempts;
  };
  /** Starts a transaction that conflicts once on `{t}n`, and then runs `inTurn`. */
  const takeTurn = async (inTurn: () => Promise<unknown>) => {
    const hasTurn = Promise.withResolvers<void>();
    const done = attemptsOf(async (t, attempt) => {
      await increment(t, '{t}n');
      if (attempt === 1) await kv.add('{t}n', 1, WHERE);
      if (attempt !== 2) return;
      hasTurn.resolve();
      await inTurn();
    });
    await cluster.run(hasTurn.promise);
    return { done };
  };
  const textOf = async (key: string) => (await cluster.run(kv.get(key, WHERE))).text();
  return { cluster, kv, attemptsOf, takeTurn, textOf };
}

async function increment(t: TransactionScope, key: string): Promise<void> {
  t.put(key, String(Number((await t.get(key)).text() ?? 0) + 1));
}

function times<T>(count: number, make: (n: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, n) => make(n)));
}

it.each([
  ['one key', (): string[] => ['{t}0'], '200'],
  ['pairs of five keys', (n: number): string[] => [`{t}${n % 5}`, `{t}${(n + 1) % 5}`], '80'],
  ['a hot key and their own', (n: number): string[] => [`own${n}`, '{t}0'], '200'],
])('200 concurrent transactions on %s take at most 3 attempts each', async (_, keysOf, sum) => {
  const { cluster, attemptsOf, textOf } = await threeNodes();
  const run = (n: number): Promise<number> =>
    attemptsOf(async (t) => {
      for (const key of keysOf(n)) await increment(t, key);
    });
  expect(Math.max(...(await cluster.run(times(200, run))))).toBeLessThanOrEqual(3);
  expect(await textOf('{t}0')).toBe(sum);
});

it('new transactions do not overtake those that wait', async () => {
  const { cluster, attemptsOf, textOf } = await threeNodes();
  const attempts: number[] = [];
  const work = async (): Promise<void> => {
    for (let i = 0; i < 10; i++) attempts.push(await attemptsOf((t) => increment(t, '{t}n')));
  };
  await cluster.run(times(10, work));
  expect(Math.max(...attempts)).toBeLessThanOrEqual(3);
  expect(await textOf('{t}n')).toBe('100');
});

it('a transaction on other keys of the tag does not wait for the queue', async () => {
  const { cluster, attemptsOf, takeTurn } = await threeNodes();
  await takeTurn(() => Promise.withResolvers<void>().promise);
  const ended: string[] = [];
  const run = async (key: string): Promise<void> => {
    await attemptsOf((t) => increment(t, key));
    ended.push(key);
  };
  await cluster.run(Promise.all([run('{t}n'), run('{t}other')]));
  expect(ended).toEqual(['{t}other', '{t}n']);
});

it('a stuck transaction loses its turn before the others time out', async () => {
  const { cluster, attemptsOf, takeTurn } = await threeNodes();
  await takeTurn(() => Promise.withResolvers<void>().promise);
  const attempts = await cluster.run(times(5, () => attemptsOf((t) => increment(t, '{t}n'))));
  expect(Math.max(...attempts)).toBeLessThanOrEqual(3);
});

it('30 clients that read and write one key all commit, in 3 attempts', async () => {
  const { cluster, textOf } = await threeNodes();
  const attempts: number[] = [];
  const work = async (n: number): Promise<void> => {
    const { client } = cluster.client(`c${n}`);
    for (let i = 0; i < 4; i++) {
      let runs = 0;
      await client.transaction((t) => ((runs += 1), increment(t, 'n')), WHERE);
      attempts.push(runs);
    }
  };
  await cluster.run(times(30, work));
  expect(Math.max(...attempts)).toBeLessThanOrEqual(3);
  expect(await textOf('n')).toBe('120');
});

it('a transaction that only reads gets a snapshot beside busy writers', async () => {
  const { cluster, kv, attemptsOf } = await threeNodes();
  const state = { isDone: false };
  const writes = [
    { kind: 'add', key: 'a', amount: -1 },
    { kind: 'add', key: 'b', amount: 1 },
  ] as const;
  const writers = times(3, async () => {
    while (!state.isDone) await kv.transact({ writes }, WHERE);
  });
  await cluster.scheduler.advance(50);
  let sum = NaN;
  const audit = attemptsOf(async (t) => {
    sum = Number((await t.get('a')).text()) + Number((await t.get('b')).text());
  });
  expect(await cluster.run(audit)).toBe(2);
  expect(sum).toBe(0);
  state.isDone = true;
  await cluster.run(writers);
});

it('a transaction that loses until its timeout says that it was contended', async () => {
  const { cluster, kv, attemptsOf } = await threeNodes();
  let keys = 0;
  const loser = attemptsOf(async (t) => {
    const key = `k${keys++}`;
    await increment(t, key);
    await kv.add(key, 1, WHERE);
  }, 300);
  expect(await cluster.failure(loser)).toMatchObject({
    code: 'KV_CONTENDED',
    outcome: 'not_applied',
  });
});

it.each([undefined, 't'])('a function with an id applies once (tag: %s)', async (tag) => {
  const { cluster, kv, textOf } = await threeNodes();
  const options = { id: 'pay', ...WHERE };
  const body = async (t: TransactionScope): Promise<string> => {
    if ((await t.get('{t}funds')).text() !== '1') throw new Error('no funds');
    t.add('{t}funds', -1);
    t.add('{t}paid', 1);
    return 'paid';
  };
  const pay = () =>
    cluster.run(
      tag === undefined ? kv.transaction(body, options) : kv.transaction(tag, body, options),
    );
  await expect(pay()).rejects.toThrow('no funds');
  await cluster.run(kv.add('{t}funds', 1, WHERE));
  expect(await pay()).toBe('paid');
  expect(await pay()).toBeUndefined();
  await cluster.run(kv.add('{t}funds', 1, WHERE));
  expect(await pay()).toBeUndefined();
  expect(await textOf('{t}paid')).toBe('1');
});

it("a tag's scan is one snapshot beyond the size of a page, or says that it is none", async () => {
  const { cluster, kv } = await threeNodes();
  const writes = Array.from(
    { length: 1_100 },
    (_, i) => ({ kind: 'put', key: `{t}${i}`, value: 'v' }) as const,
  );
  await cluster.run(kv.transact({ writes }, WHERE));
  const pagesOf = async (options: ScanOptions) => {
    const pages = [];
    for await (const page of kv.scan({ tag: 't', ...options, ...WHERE }).pages())
      pages.push([page.entries.length, page.isSnapshot]);
    return pages;
  };
  expect(await cluster.run(pagesOf({ snapshot: true }))).toEqual([[1_100, true]]);
  expect(await cluster.run(pagesOf({ limit: 5, snapshot: true }))).toEqual([[5, true]]);
  expect(await cluster.run(pagesOf({ pageSize: 600 }))).toEqual([
    [600, false],
    [500, false],
  ]);
  expect(await cluster.run(pagesOf({ pageSize: 600, snapshot: true }))).toEqual([
    [600, true],
    [500, true],
  ]);
});

it('a transaction that has read many partitions gets more than the default timeout', async () => {
  const { cluster, kv, attemptsOf } = await threeNodes();
  const keys = Array.from({ length: 300 }, (_, n) => `k${n}`);
  const running = attemptsOf(async (t, attempt) => {
    await Promise.all(keys.map((key) => t.get(key)));
    // Reads of a single moment would need no second attempt.
    await t.get('later');
    if (attempt > 1) return;
    await kv.put('k0', 'changed', WHERE);
    await new Promise<void>((done) => void cluster.scheduler.after(LIMITS.clientTotalMs, done));
  });
  expect(await cluster.run(running)).toBe(2);
});
