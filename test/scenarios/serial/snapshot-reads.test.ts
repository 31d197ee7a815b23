import { describe, expect, it } from 'vitest';
import { contentOf, snapshotCluster, textIn } from '../../support/serial/snapshot-stories.js';
import { add, transact } from '../../support/serial/transaction-cluster.js';

const KEYS = Array.from({ length: 50 }, (_, at) => `key${at}`);

it('a replica that learns of a transfer only after the opening can replace one that dies', async () => {
  const { cluster, kv, run, hold, call, wait } = await snapshotCluster();
  const release = hold(({ kind }, receiver) => receiver === 'n3' && kind !== 'snapshot');
  await call(transact([add('a', -5), add('b', 5)]));
  const snapshot = await run(kv.snapshot());
  release();
  await wait(1_000);
  cluster.kill('n2');
  expect([await run(textIn(snapshot, 'a')), await run(textIn(snapshot, 'b'))]).toEqual(['-5', '5']);
  expect(await run(contentOf(snapshot.scan()))).toEqual({ a: '-5', b: '5' });
});

describe('reads that begin together', () => {
  it('in a function are one moment, so it runs once although a key changes', async () => {
    const { kv, run, send } = await snapshotCluster();
    await run(kv.putMany(KEYS.map((key) => [key, '0'])));
    let runs = 0;
    const reading = kv.transaction(async (t) => {
      const results = await Promise.all(KEYS.map((key) => t.get(key)));
      if (++runs === 1) await send(transact([add('key0', -5), add('key1', 5)]));
      return results.map((one) => one.text());
    });
    expect([await run(reading), runs]).toEqual([KEYS.map(() => '0'), 1]);
  });

  it.each(['writes', 'reads again'])('in a function that then %s are checked', async (next) => {
    const { kv, run, send } = await snapshotCluster();
    let runs = 0;
    const summing = kv.transaction(async (t) => {
      const results = await Promise.all(KEYS.map((key) => t.get(key)));
      if (++runs === 1) await send(transact([add('key0', -5), add('other', 5)]));
      if (next === 'writes') t.put('copy', results[0]!.text() ?? '');
      else await t.get('other');
      return results[0]!.text();
    });
    expect([await run(summing), runs]).toEqual(['-5', 2]);
  });

  it('in a snapshot share their queries, and fail one by one', async () => {
    const { kv, run, hold } = await snapshotCluster();
    await run(kv.putMany(KEYS.map((key) => [key, key])));
    const [first, second] = [await run(kv.snapshot()), await run(kv.snapshot())];
    await run(second.close());
    let queries = 0;
    hold(({ kind }) => {
      if (kind === 'records') queries += 1;
      return false;
    });
    const reads = [...KEYS, ''].map((key) => textIn(first, key));
    const texts = await run(Promise.all([...reads, textIn(second, 'key0')]));
    expect(texts).toEqual([...KEYS, 'KV_KEY_INVALID', 'KV_SNAPSHOT_ENDED']);
    expect(queries).toBeLessThan(10);
  });

  it('in a snapshot end before their client closes', async () => {
    const { kv, run } = await snapshotCluster();
    await run(kv.put('a', 'old'));
    const reading = textIn(await run(kv.snapshot()), 'a');
    await run(Promise.resolve(kv.close()));
    expect(await reading).toBe('old');
  });
});
