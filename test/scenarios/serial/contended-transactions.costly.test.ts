import { expect, it } from 'vitest';
import type { TransactionScope } from '../../../src/client/transaction.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { Deferred } from '../../../src/stdx/deferred.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';

const WHERE = { namespace: NAMESPACE };

async function threeNodes() {
  const cluster = await BootedCluster.of(3, 5, withLittleUpkeep);
  await createNamespace(cluster);
  const { client: kv } = cluster.client('c');
  /** Runs a transaction on the tag `t`, and returns its number of attempts. */
  const attemptsOf = async (
    body: (t: TransactionScope, attempt: number) => Promise<unknown>,
    timeoutMs?: number,
  ): Promise<number> => {
    let attempts = 0;
    await kv.transaction('t', (t) => body(t, ++attempts), { timeoutMs, ...WHERE });
    return attempts;
  };
  /** Starts a transaction that conflicts once on `{t}n`, and then runs `inTurn`. */
  const takeTurn = async (inTurn: () => Promise<unknown>) => {
    const hasTurn = new Deferred<void>();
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
  return { cluster, attemptsOf, takeTurn, textOf };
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
  await takeTurn(() => new Deferred<void>().promise);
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
  await takeTurn(() => new Deferred<void>().promise);
  const attempts = await cluster.run(times(5, () => attemptsOf((t) => increment(t, '{t}n'))));
  expect(attempts).toEqual([1, 1, 1, 1, 1]);
});

it('a transaction that times out in the queue fails, and leaves it', async () => {
  const { cluster, attemptsOf, takeTurn, textOf } = await threeNodes();
  const hasRead = new Deferred<void>();
  const mayCommit = new Deferred<void>();
  const waiter = attemptsOf(async (t) => {
    await increment(t, '{t}n');
    hasRead.resolve();
    await mayCommit.promise;
  }, 300).catch((error: unknown) => error);
  await cluster.run(hasRead.promise);
  const { done } = await takeTurn(() => waiter);
  mayCommit.resolve();
  expect(await cluster.run(waiter)).toMatchObject({
    code: 'KV_CONDITION_FAILED',
    outcome: 'not_applied',
  });
  expect(await cluster.run(done)).toBe(2);
  expect(await textOf('{t}n')).toBe('2');
});
