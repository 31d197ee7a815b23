import { describe, expect, it } from 'vitest';
import { KvManyError } from '../../../src/client/operations/many-keys.js';
import type { KvClient } from '../../../src/client/client.js';
import type { GetResult } from '../../../src/client/get-result.js';
import { SNAPSHOT_LIMITS } from '../../../src/node/serial/snapshots/snapshot-limits.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import {
  clientOf,
  contentOf,
  snapshotCluster,
  STORIES,
  textIn,
} from '../../support/serial/snapshot-stories.js';
import { add, transact } from '../../support/serial/transaction-cluster.js';

const namesOf = (count: number, prefix = 'account'): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const sumOf = (texts: Iterable<string | undefined>): number =>
  [...texts].reduce((sum, text) => sum + Number(text ?? 0), 0);
const textsOf = (results: readonly (GetResult | undefined)[]) => results.map((one) => one?.text());

/** Makes transfers between the accounts until the result is called. That returns how many it has made. */
function transfers(kv: KvClient, accounts: readonly string[]): () => Promise<number> {
  let [count, isOver] = [0, false];
  const callers = [1, 2, 3].map(async (stride) => {
    for (let at = 0; !isOver && count < 120; at += stride, count++) {
      const [from, to] = [accounts[at % accounts.length]!, accounts[(at + 1) % accounts.length]!];
      await kv.transact({
        writes: [
          { kind: 'add', key: from, amount: -stride },
          { kind: 'add', key: to, amount: stride },
        ],
      });
    }
  });
  return async () => {
    isOver = true;
    await Promise.all(callers);
    return count;
  };
}

describe('an open snapshot', () => {
  it.each(Object.entries(STORIES))('%s', (_, story) => story());

  it('has whole transfers, and the same ones in each read and on each node', async () => {
    const { cluster, kv, run, wait, join } = await snapshotCluster();
    const accounts = namesOf(20);
    const stop = transfers(clientOf(cluster, 'n2'), accounts);
    for (let round = 0; round < 3; round++) {
      await wait(10);
      const snapshot = await run(kv.snapshot());
      const content = await run(contentOf(snapshot.scan({ pageSize: 3 })));
      expect(sumOf(Object.values(content))).toBe(0);
      const joined = await join(snapshot, 'n3');
      expect(textsOf(await run(joined.getMany(accounts)))).toEqual(
        accounts.map((key) => content[key]),
      );
      await run(joined.close());
      expect(await run(contentOf(snapshot.scan()))).toEqual(content);
      await run(snapshot.close());
    }
    expect(await run(stop())).toBeGreaterThan(20);
  });

  it('scans a tag in both directions, through more replaced and large values than one walk reads', async () => {
    const { kv, run } = await snapshotCluster();
    const keys = namesOf(600, '{t}\0').sort();
    const valueOf = (key: string, at: number): string => key.repeat(at % 50 === 0 ? 200 : 1);
    await run(
      kv.transact({
        writes: keys.map((key, at) => ({ kind: 'put', key, value: valueOf(key, at) })),
      }),
    );
    const snapshot = await run(kv.snapshot());
    const later = keys.flatMap((key, at) => [
      ...(at % 3 === 0
        ? []
        : [
            at % 3 === 1
              ? ({ kind: 'put', key, value: 'new' } as const)
              : ({ kind: 'delete', key } as const),
          ]),
      { kind: 'put', key: `${key}\0`, value: 'born' } as const,
    ]);
    await run(kv.transact({ writes: later }));
    const expected = keys.map((key, at) => [key, valueOf(key, at)]);
    const scan = async (reverse: boolean) =>
      Object.entries(await run(contentOf(snapshot.scan({ tag: 't', reverse }))));
    expect(await scan(false)).toEqual(expected);
    expect(await scan(true)).toEqual(expected.toReversed());
    expect(await run(snapshot.scan().count())).toBe(600);
  });

  it.each(['killed', 'paused'])(
    'opens within a second beside a node that was just %s',
    async (fault) => {
      const { cluster, kv, run } = await snapshotCluster();
      await run(kv.put('a', 'old'));
      if (fault === 'killed') cluster.kill('n2');
      else cluster.at('n2').process.pause();
      const startMs = cluster.scheduler.nowMs();
      const snapshot = await run(kv.snapshot());
      await run(kv.put('a', 'new'));
      expect(await run(contentOf(snapshot.scan()))).toEqual({ a: 'old' });
      expect(textsOf(await run(kv.getMany(['a', 'b'])))).toEqual(['new', undefined]);
      expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(1_000);
    },
  );

  it('beside a faulty node opens, if only its disk hangs', async () => {
    const { cluster, kv, run } = await snapshotCluster();
    await run(kv.put('a', 'old'));
    cluster.diskDelayMs = (machine) => (machine === 'n3' ? 60_000 : 0);
    await run(kv.putMany(namesOf(9).map((key) => [key, 'x'])));
    const startMs = cluster.scheduler.nowMs();
    expect(await run(textIn(await run(kv.snapshot()), 'a'))).toBe('old');
    expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(2_000);
  });

  it('beside a faulty node has the live values, if its wall clock is a day ahead', async () => {
    const { cluster, kv, run, wait } = await snapshotCluster();
    await run(kv.put('a', 'live', { ttlMs: 3_600_000 }));
    cluster.stepClock('n3', 86_400_000);
    await wait(5_000);
    expect(await run(textIn(await run(kv.snapshot()), 'a'))).toBe('live');
  });

  it('beside a faulty node outlives its pause, although another has restarted', async () => {
    const { cluster, kv, run, wait } = await snapshotCluster();
    await run(kv.put('a', 'old'));
    const snapshot = await run(kv.snapshot());
    cluster.kill('n2');
    await cluster.start('n2');
    await wait(3_000);
    cluster.at('n3').process.pause();
    const calls = [snapshot.get('a'), contentOf(snapshot.scan()), snapshot.renew()];
    const errors = calls.map((call) => call.catch((error: unknown) => error));
    for (const error of await run(Promise.all(errors)))
      expect(error).toMatchObject({ row: { retryable: true } });
    cluster.at('n3').process.resume();
    await wait(3_000);
    expect(await run(textIn(snapshot, 'a'))).toBe('old');
  });

  it.each(['n1', 'n2', 'n3'])('survives the death of %s', async (name) => {
    const { cluster, kv, run, join } = await snapshotCluster();
    await run(kv.put('a', 'old'));
    const opened = await run(kv.snapshot());
    await run(kv.put('a', 'new'));
    cluster.kill(name);
    const snapshot = await join(opened, name === 'n2' ? 'n3' : 'n2');
    expect(await run(contentOf(snapshot.scan()))).toEqual({ a: 'old' });
    expect(await run(textIn(snapshot, 'a'))).toBe('old');
  });

  it('includes a replica that is a little late after all have waited for a transaction', async () => {
    const { cluster, kv, run, hooks, call, wait } = await snapshotCluster();
    const go = Promise.withResolvers<void>();
    hooks.intercept = ({ kind }, _, send) =>
      kind === 'resolve' ? go.promise.then(send) : undefined;
    await call(transact([add('a', -5), add('b', 5)]));
    const opening = kv.snapshot();
    await wait(SNAPSHOT_LIMITS.silentMs);
    cluster.diskDelayMs = (name, step) => (name === 'n3' && step === 'sync' ? 150 : 0);
    go.resolve();
    const snapshot = await run(opening);
    cluster.kill('n2');
    expect(await run(contentOf(snapshot.scan()))).toEqual({ a: '-5', b: '5' });
  });

  it('loses no range whose replica replies just before the deadline, or just after it', async () => {
    const { cluster, kv, run, hold, keyOn, wait } = await snapshotCluster({
      replication: { dc1: 1 },
    });
    const key = keyOn('n3');
    await run(kv.put(key, 'old'));
    const holdSeal = () =>
      hold(
        (body, host) =>
          body.kind === 'snapshot' && body.action === 'seal' && host === peerAddressOf('n3').host,
      );
    const release = holdSeal();
    const opening = kv.snapshot({ timeoutMs: 500 });
    await wait(350);
    release();
    expect(await run(textIn(await run(opening), key))).toBe('old');
    holdSeal();
    expect((await cluster.failure(kv.snapshot({ timeoutMs: 500 }))).row.retryable).toBe(true);
  });

  it('loses no range whose replica is up, but out of reach for some seconds', async () => {
    const { cluster, kv, run, keyOn, wait } = await snapshotCluster({ replication: { dc1: 1 } });
    const keys = [keyOn('n2'), keyOn('n3')];
    for (const key of keys) await run(kv.put(key, 'old'));
    const { process } = cluster.at('n3');
    process.pause();
    const opening = kv.snapshot();
    await wait(SNAPSHOT_LIMITS.silentMs + 500);
    process.resume();
    const snapshot = await run(opening);
    expect(textsOf(await run(snapshot.getMany(keys)))).toEqual(['old', 'old']);
  });

  it('loses no range whose replica is up, but has just lost its connections', async () => {
    const { cluster, kv, run, keyOn, wait } = await snapshotCluster({ replication: { dc1: 1 } });
    const keys = [keyOn('n1'), keyOn('n2'), keyOn('n3')];
    for (const key of keys) await run(kv.put(key, 'old'));
    for (const peer of ['n1', 'n2']) cluster.network.reset('n3', peer);
    const snapshot = await run(kv.snapshot());
    await wait(1_000);
    expect(textsOf(await run(snapshot.getMany(keys)))).toEqual(['old', 'old', 'old']);
  });

  it('opens without the range of a replica that stays frozen', async () => {
    const { cluster, kv, run, keyOn } = await snapshotCluster({ replication: { dc1: 1 } });
    await run(kv.put(keyOn('n2'), 'old'));
    cluster.at('n3').process.pause();
    await cluster.until(() => ['n1', 'n2'].every((name) => cluster.sees(name, 'n3') !== 'up'));
    expect(await run(textIn(await run(kv.snapshot()), keyOn('n2')))).toBe('old');
  });

  it('fails only the keys of a lost range and of a lost decider, as getMany does', async () => {
    const { cluster, kv, run, hooks, call, keyOn, wait } = await snapshotCluster({
      replication: { dc1: 1 },
    });
    const [decider, locked, free] = [keyOn('n3'), keyOn('n2'), keyOn('n2', 'free')];
    await run(kv.put(free, 'free'));
    hooks.intercept = ({ kind }) => (kind === 'resolve' ? new Promise(() => undefined) : undefined);
    await call(transact([add(decider, -5), add(locked, 5)]));
    cluster.kill('n3');
    hooks.intercept = undefined;
    await wait(50);
    const snapshot = await run(kv.snapshot());
    const expectPartial = async (reading: Promise<unknown>): Promise<void> => {
      const error = await cluster.failure(reading);
      assert(error instanceof KvManyError, 'the error lists the keys');
      const { failures, results } = error;
      expect(failures.map((one) => [one.key, one.error.code])).toEqual([
        [decider, 'KV_UNAVAILABLE'],
        [locked, 'KV_UNAVAILABLE'],
      ]);
      expect(results).toMatchObject([undefined, undefined, { value: utf8Encode('free') }]);
    };
    await expectPartial(kv.getMany([decider, locked, free]));
    await expectPartial(snapshot.getMany([decider, locked, free]));
    await cluster.start('n3');
    await wait(10_000);
    expect(textsOf(await run(kv.getMany([decider, locked])))).toEqual(['-5', '5']);
    await expectPartial(snapshot.getMany([decider, locked, free]));
  });
});

describe('the end of a snapshot', () => {
  type Stage = Awaited<ReturnType<typeof snapshotCluster>>;
  const ENDS: Record<string, (stage: Stage, id: string) => Promise<unknown>> = {
    'within its lease': ({ wait }) => wait(80_000),
    'an operator': async ({ kv, run }, id) => {
      expect(await run(kv.askAny((node, ms) => node.endSnapshot({ id }, ms)))).toEqual({
        isFound: true,
      });
    },
    'nearly full': async ({ kv, run, leaveRoom }) => {
      await leaveRoom(-1);
      await run(kv.put('b', 'new'));
    },
    'ring has changed': async ({ cluster, run }) => {
      const { node } = cluster.at('n1');
      await cluster.start('n4', {
        kind: 'join',
        clusterId: node.clusterId(),
        seeds: [peerAddressOf('n1')],
      });
      await run(node.metadata.change(() => ({ kind: 'begin-plan' }), 5_000));
      await cluster.until(() => cluster.view('n1').metadata.plan === undefined);
    },
  };

  it.each(Object.entries(ENDS))('says "%s", and frees its space', async (why, end) => {
    const stage = await snapshotCluster();
    const { cluster, kv, run, wait, keptKeys } = stage;
    await run(
      kv.putMany([
        ['a', 'old'],
        ['b', 'old'],
      ]),
    );
    const snapshot = await run(kv.snapshot({ leaseMs: 60_000 }));
    await run(kv.put('a', 'new'));
    await wait(200);
    expect(keptKeys('n2')).toBe(1);
    await end(stage, snapshot.id);
    await wait(500);
    for (const use of [
      () => snapshot.get('a'),
      () => contentOf(snapshot.scan()),
      () => snapshot.renew(),
    ]) {
      const error = await cluster.failure(use());
      expect(error.code).toBe('KV_SNAPSHOT_ENDED');
      expect(error.message).toContain(why);
    }
    expect(keptKeys('n2')).toBe(0);
  });

  it('does not come while it is read, and what a crash leaves is removed', async () => {
    const { cluster, kv, run, wait, keptKeys } = await snapshotCluster();
    await run(kv.put('a', 'old'));
    const snapshot = await run(kv.snapshot({ leaseMs: 1_000 }));
    for (let round = 0; round < 5; round++) {
      await run(kv.put('a', `${round}`));
      await wait(900);
      expect(await run(textIn(snapshot, 'a'))).toBe('old');
    }
    expect(keptKeys('n2')).toBe(1);
    cluster.kill('n2');
    await cluster.start('n2');
    await wait(500);
    expect(keptKeys('n2')).toBe(0);
  });

  it('is refused beyond 32 of one namespace, in another mode, and with a wrong lease or token', async () => {
    const { cluster, kv, run } = await snapshotCluster();
    const open = await run(Promise.all(Array.from({ length: 32 }, () => kv.snapshot())));
    const codeOf = async (options: Parameters<KvClient['snapshot']>[0]) =>
      (await cluster.failure(kv.snapshot(options))).code;
    expect(await codeOf({ timeoutMs: 500 })).toBe('KV_OVERLOADED');
    expect(await codeOf({ namespace: 'default' })).toBe('KV_WRONG_MODE');
    expect(await codeOf({ leaseMs: 999 })).toBe('KV_USAGE');
    expect(await codeOf({ token: open[0]!.token.slice(2) })).toBe('KV_USAGE');
    const byId = await cluster.failure(kv.snapshot({ token: open[0]!.id }));
    expect(byId.message).toContain('cancel it as a job');
    expect(byId.hints).toEqual(['kv job list']);
    await createNamespace(cluster, { name: 'other' });
    expect((await run(kv.snapshot({ namespace: 'other' }))).namespace).toBe('other');
    await run(open[0]!.close());
    expect(await codeOf({ token: open[0]!.token })).toBe('KV_SNAPSHOT_ENDED');
    expect((await run(kv.snapshot())).namespace).toBe(NAMESPACE);
  });
});

describe('a read of busy keys', () => {
  const accounts = namesOf(6);
  const READS: Record<string, (kv: KvClient) => Promise<readonly (string | undefined)[]>> = {
    getMany: async (kv) => textsOf(await kv.getMany(accounts)),
    'getMany beyond one request': async (kv) =>
      textsOf(await kv.getMany([accounts[0]!, ...namesOf(10_000, 'none'), ...accounts.slice(1)])),
    'a scan with `snapshot`': async (kv) =>
      Object.values(await contentOf(kv.scan({ snapshot: true, pageSize: 1 }))),
    'a function': (kv) =>
      kv.transaction(async (t) => {
        const texts: (string | undefined)[] = [];
        for (const key of accounts) texts.push((await t.get(key)).text());
        return texts;
      }),
    'a function with ranges': (kv) =>
      kv.transaction(async (t) => {
        const texts: (string | undefined)[] = [];
        for (const tag of accounts)
          for await (const entry of t.scan({ tag })) texts.push(entry.text());
        return texts;
      }),
  };

  it.each(Object.entries(READS))(
    'by %s sees whole transfers, and locks nothing',
    async (_, read) => {
      const { cluster, kv, run, wait, hooks, keptKeys } = await snapshotCluster();
      const stop = transfers(clientOf(cluster, 'n2'), accounts);
      let locks = 0;
      hooks.intercept = (step) => {
        if (step.kind === 'intend' && step.part.writes.length === 0) locks += 1;
        return undefined;
      };
      for (let round = 0; round < 3; round++) {
        await wait(20);
        const texts = (await run(read(kv))).filter((text) => text !== undefined);
        expect([texts.length, sumOf(texts)]).toEqual([accounts.length, 0]);
      }
      await run(stop());
      await wait(200);
      expect([locks, keptKeys('n1')]).toEqual([0, 0]);
    },
  );

  it('by many functions at once shares snapshots, each from after its own write', async () => {
    const { kv, run, hold, wait, keptKeys } = await snapshotCluster();
    const ids = new Set<number>();
    hold((body) => {
      if (body.kind === 'snapshot') ids.add(body.id);
      return false;
    });
    const read = async (own: string): Promise<number> => {
      await kv.put(own, '1');
      return await kv
        .transaction(
          async (t) =>
            (await t.scan({ tag: own }).count()) + (await t.scan({ tag: 'none' }).count()),
        )
        .then(Number);
    };
    expect(await run(Promise.all(namesOf(80).map(read)))).toEqual(namesOf(80).map(() => 1));
    expect(ids.size).toBeLessThan(10);
    await run(kv.put('account0', '2'));
    await wait(200);
    expect(keptKeys('n1')).toBe(0);
  });

  it('by a function may have more keys than a commit', async () => {
    const { kv, run } = await snapshotCluster();
    await run(kv.put('none7', '7'));
    const texts = kv.transaction(async (t) =>
      textsOf([
        // A second moment makes the client check all the keys.
        await t.get('first'),
        ...(await Promise.all(namesOf(10_001, 'none').map((key) => t.get(key)))),
      ]),
    );
    expect(sumOf(await run(texts))).toBe(7);
  });

  it('by getMany may have more bytes than one response', async () => {
    const { kv, run } = await snapshotCluster();
    const keys = namesOf(10);
    for (const key of keys) await run(kv.put(key, new Uint8Array(1_000_000)));
    expect((await run(kv.getMany(keys))).map(({ value }) => value?.length)).toEqual(
      keys.map(() => 1_000_000),
    );
  });
});
