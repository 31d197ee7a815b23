import { beforeAll, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { isWrite } from '../../../src/core/operations.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { addNamespace, DataStage, type StageClient } from '../../support/redis/data-stage.js';
import { MemoryListener } from '../../support/redis/memory-client.js';

const TOO_LARGE = 'x'.repeat(1024 * 1024 + 1);

let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(3, 1, withLittleUpkeep);
  await addNamespace(cluster, { name: 'redis' });
});

const connect = (node = 'n1'): StageClient => new DataStage(cluster, { node }).connect();
const error = (start: string): unknown => expect.stringMatching(new RegExp(`^-${start}`));
const numbered = (count: number, make: (i: number) => string): string[] =>
  Array.from({ length: count }, (_, i) => make(i));
const delay = (ms: number): Promise<void> =>
  new Promise((resolve) => cluster.scheduler.after(ms, resolve));

/** Repeats a pipeline until `other` has ended, and returns all its replies. */
async function beside(other: Promise<unknown>, client: StageClient, ...lines: string[]) {
  const state = { hasEnded: false };
  void other.then(() => (state.hasEnded = true));
  const replies: unknown[][] = [];
  while (!state.hasEnded) replies.push(await client.start(...lines));
  return replies;
}

describe('commands on any keys', () => {
  it.each<[string, (value: string) => string[]]>([
    ['MSET', (value) => [`MSET a ${value} b ${value}`]],
    ['MULTI', (value) => ['MULTI', `SET b ${value}`, `GETSET a ${value}`, 'EXEC']],
  ])('two clients that %s the same two keys never mix them', async (_, linesOf) => {
    const [one, two, reader] = [connect('n1'), connect('n2'), connect('n3')];
    for (let round = 0; round < 10; round++) {
      const writes = Promise.all([one.start(...linesOf('1')), two.start(...linesOf('2'))]);
      const seen = (await cluster.run(beside(writes, reader, 'MGET a b'))).flat();
      expect(String(await writes)).not.toContain('-');
      for (const pair of [...seen, await reader.call('MGET a b')])
        expect(new Set(pair as unknown[]).size).toBe(1);
    }
  });

  it('reply as in Redis', async () => {
    const client = connect();
    const lines = ['MSETNX c 1 d 2', 'MSETNX d 3 e 3', 'RENAME c e', 'COPY d f', 'RENAMENX e f'];
    expect(await client.pipeline(...lines)).toEqual([1, 0, 'OK', 1, 0]);
    expect(await client.pipeline('MGET c  d e f', 'DEL c d e e')).toEqual([
      [null, null, '2', '1', '2'],
      2,
    ]);
  });

  it('WATCH guards keys of any tags', async () => {
    const client = connect();
    await client.call('WATCH w1 w2');
    await connect('n2').call('SET w2 theirs');
    expect(await client.transaction('SET w3 mine')).toBeNull();
    await client.call('WATCH w1 w2');
    expect(await client.transaction('SET w3 mine', 'GET w2')).toEqual(['OK', 'theirs']);
  });

  it('write nothing if one value is refused', async () => {
    const client = connect();
    const reply = await client.call(['MSET', 'p1', 'a', 'p2', TOO_LARGE]);
    expect(reply).toEqual(error('ERR KV_VALUE_TOO_LARGE not applied'));
    expect(await client.call('GET p1')).toBeNull();
  });

  it('need no read to set values and their expiries', async () => {
    const stage = new DataStage(cluster);
    const client = stage.connect();
    await client.transaction('MSET e1 a e2 b', 'EXPIRE e1 50', 'EXPIRE e2 70');
    expect(stage.takeKinds()).toEqual(['transact']);
    expect(await client.transaction('TTL e1', 'TTL e2')).toEqual([50, 70]);
  });

  it('read values that do not fit one snapshot at one instant too', async () => {
    const stage = new DataStage(cluster);
    const other = connect('n2');
    await other.call('MSET l1 old l5 old');
    let parts = 0;
    stage.route = async (request, send) => {
      if (request.kind !== 'snapshot' || request.keysOnly) return await send();
      if (request.keys.length > 2) return new KvError('KV_VALUE_TOO_LARGE', 'read fewer keys');
      if (++parts === 2) await other.start('MSET l1 new l5 new');
      return await send();
    };
    const reply = await stage.connect().call('MGET l1 l2 l3 l4 l5');
    expect(reply).toEqual(['new', null, null, null, 'new']);
  });

  it('read such values in an open snapshot if they keep changing', async () => {
    const stage = new DataStage(cluster);
    const other = connect('n2');
    let count = 0;
    stage.route = async (request, send) => {
      if (request.kind !== 'snapshot') return await send();
      if (request.keys.length > 2) return new KvError('KV_VALUE_TOO_LARGE', 'read fewer keys');
      await other.start(`MSET b1 ${++count} b5 ${count}`);
      return await send();
    };
    const reply = (await stage.connect().call('MGET b1 b2 b3 b4 b5')) as unknown[];
    expect(reply).toEqual([expect.stringMatching(/^\d+$/), null, null, null, reply[0]]);
    expect(
      stage.requests.filter((one) => one.kind !== 'snapshot' || one.turn !== undefined),
    ).toEqual([]);
    await cluster.scheduler.advance(100);
    expect(cluster.at('n1').metrics.value('kv_snapshots_open')).toBe(0);
  });

  it.each(['MULTI', 'pipeline'])(
    'count a time to live from the commit of a slow %s',
    async (how) => {
      const stage = new DataStage(cluster);
      stage.route = (request, send) => delay(isWrite(request) ? 1_000 : 0).then(send);
      const client = stage.connect();
      const lines = [
        'INCR t1',
        'PEXPIRE t1 500',
        'SET t2 v PX 500',
        'RENAME t2 t3',
        'GETEX t1 PX 400',
      ];
      await client.call('DEL t1 t3');
      if (how === 'MULTI') await client.transaction(...lines);
      else await client.pipeline('GET t0', ...lines);
      const left = (await client.transaction('PTTL t1', 'PTTL t3')) as number[];
      expect(Math.min(...left)).toBeGreaterThan(350);
    },
  );

  it('get the whole timeout for each part of such a read', async () => {
    const stage = new DataStage(cluster);
    stage.route = async (request, send) => {
      const isLarge = request.kind === 'snapshot' && request.keys.length > 8;
      return isLarge ? new KvError('KV_VALUE_TOO_LARGE', 'read fewer keys') : delay(900).then(send);
    };
    const lines = numbered(16, (i) => `STRLEN slow${i}`);
    expect(await stage.connect().transaction(...lines)).toEqual(lines.map(() => 0));
  });

  it('get more time if they have many keys, and the next command keeps its own', async () => {
    const stage = new DataStage(cluster);
    stage.route = (request, send) => delay(isWrite(request) ? 2_700 : 0).then(send);
    const lines = [`MSET ${numbered(130, (i) => `m${i} v`).join(' ')}`, 'GET m7'];
    expect(await stage.connect().pipeline(...lines)).toEqual(['OK', 'v']);
  });
});

describe('a pipeline', () => {
  it.each([0, 5])('never shows `latest` before `data`, among %i other sets', async (count) => {
    const stage = new DataStage(cluster);
    stage.route = (request, send) =>
      delay(request.key.length === 'data'.length ? 20 : 0).then(send);
    const [writer, reader] = [stage.connect(), connect('n2')];
    const others = numbered(count, (i) => `SET other:${i} v`);
    await writer.call('MSET data 0 latest 0');
    for (let round = 1; round <= 5; round++) {
      const sets = writer.start(...others, `SET data ${round}`, `SET latest ${round}`);
      const seen = await cluster.run(beside(sets, reader, 'GET latest', 'GET data'));
      expect(seen.filter(([latest, data]) => Number(latest) > Number(data))).toEqual([]);
    }
  });

  it('runs what waits together as transactions of 128 keys', async () => {
    const stage = new DataStage(cluster);
    const client = stage.connect();
    await client.pipeline(...numbered(140, (i) => `SET k${i} ${i}`));
    expect(stage.takeKinds()).toEqual(['put', 'transact', 'transact']);
    expect(await client.pipeline(...numbered(9, (i) => `GET k${i}`))).toEqual(numbered(9, String));
    expect(stage.takeKinds()).toEqual(['get', 'snapshot']);
  });

  it('shares its transactions with the pipelines that write the same keys', async () => {
    const listener = new MemoryListener(cluster, 'n1');
    const clients = Array.from({ length: 10 }, () => listener.connect());
    for (const client of clients) await client.call('PING');
    for (const client of clients) client.send(numbered(8, (i) => `INCR shared${i}`));
    const sums = [];
    for (const client of clients) sums.push(new Set(await client.take(8)));
    expect(sums).toEqual(clients.map((_, at) => new Set([at + 1])));
    expect(listener.metrics.value('kv_redis_batches_total')).toBe(2);
  });

  it('fails only the command that is refused', async () => {
    const lines = ['GET v1', 'SET v2 a', ['SET', 'v3', TOO_LARGE], 'INCR v2', 'INCR v4', 'GET v2'];
    expect(await connect().pipeline(...lines)).toEqual([
      null,
      'OK',
      error('ERR KV_VALUE_TOO_LARGE not applied'),
      error('ERR value is not an integer'),
      1,
      'a',
    ]);
  });

  it('fails within one timeout in an outage', async () => {
    const stage = new DataStage(cluster);
    stage.route = () => delay(2_450).then(() => new KvError('KV_UNAVAILABLE', 'no quorum'));
    const startMs = cluster.scheduler.nowMs();
    const replies = await stage.connect().pipeline(...numbered(300, (i) => `SET o${i} v`));
    expect(replies).toEqual(replies.map(() => error('ERR KV_UNAVAILABLE not applied')));
    expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(2_500);
  });

  it('keeps an atomic command in its place when it is unordered', async () => {
    const stage = new DataStage(cluster, { isUnordered: true });
    stage.route = (request, send) => delay(isWrite(request) ? 20 : 0).then(send);
    const lines = ['SET u2 a', 'RENAME u2 u1', 'GET u1', 'GET u2'];
    expect(await stage.connect().pipeline(...lines)).toEqual(['OK', 'OK', 'a', null]);
  });
});

describe('beside the increments of another listener', () => {
  it.each([
    ['GETSET', ['GETSET busy 0']],
    ['a transaction across tags', ['MULTI', 'INCR calm', 'GETSET busy 0', 'EXEC']],
    ['a long pipeline', [...numbered(40, (i) => `INCR calm${i}`), 'GETSET busy 0']],
  ])('%s gets its turn, and so do the increments behind it', async (_, lines) => {
    const stage = new DataStage(cluster);
    // Every commit comes too late, unless the others wait for it.
    stage.route = (request, send) => delay(isWrite(request) ? 15 : 0).then(send);
    const own = delay(10).then(() =>
      Promise.all([stage.connect().start(...lines), stage.connect().start('INCR busy')]),
    );
    const theirs = await cluster.run(beside(own, connect('n2'), 'INCR busy'));
    expect(String([await own, theirs])).not.toContain('-');
    expect(stage.metrics.value('kv_redis_batch_conflicts_total')).toBeLessThanOrEqual(2);
  });

  it('a pipeline reads and reserves only the key that it depends on', async () => {
    const stage = new DataStage(cluster);
    stage.route = (request, send) => delay(isWrite(request) ? 15 : 0).then(send);
    const lines = numbered(60, (i) => (i % 20 === 19 ? 'INCR busy' : `SET quiet${i} v`));
    const own = delay(10).then(() => stage.connect().start(...lines));
    await cluster.run(beside(own, connect('n2'), 'INCR busy'));
    const reads = stage.requests.filter((one) => one.kind === 'snapshot');
    expect(reads.map(({ keys, turn }) => [keys.length, turn?.reserved])).toEqual([
      [1, undefined],
      [1, 1],
    ]);
  });

  it('a command whose turn comes too late for a commit fails as not applied', async () => {
    const stage = new DataStage(cluster);
    const other = connect('n2');
    let commits = 0;
    stage.route = async (request, send) => {
      if (isWrite(request) && ++commits === 1)
        await delay(1_000).then(() => other.start('SET late theirs'));
      else if (isWrite(request)) await delay(300);
      else if (request.kind === 'snapshot' && request.turn !== undefined) await delay(1_300);
      return await send();
    };
    const first = stage.connect().start('APPEND late a');
    const second = delay(900).then(() => stage.connect().start('APPEND late b'));
    expect(await cluster.run(Promise.all([first, second]))).toEqual([
      [error('ERR KV_CONTENDED not applied')],
      [7],
    ]);
  });

  it('a batch that then writes nothing gives its turn back', async () => {
    const stage = new DataStage(cluster);
    const { route } = stage;
    const other = connect('n2');
    stage.route = async (request, send) => {
      if (!isWrite(request)) return await send();
      stage.route = route;
      await other.start('SET lock theirs');
      return await send();
    };
    expect(await stage.connect().call('SET lock ours NX')).toBeNull();
    const startMs = cluster.scheduler.nowMs();
    expect(await other.call('DEL lock')).toBe(1);
    expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(50);
  });
});

describe('without transactions across partitions', () => {
  it('lww mode runs sets, reads and deletes by partition', async () => {
    const client = new DataStage(cluster).connect('default');
    const many = `MSET ${numbered(130, (i) => `{t}${i} v`).join(' ')}`;
    const lines = ['MSET a 1 b 2 a 3', 'MGET b  c a', many, 'EXISTS a a {t}129', 'DEL a b a c'];
    expect(await client.pipeline(...lines)).toEqual(['OK', ['2', null, null, '3'], 'OK', 3, 2]);
  });

  it('lww mode says when only some keys were written', async () => {
    const client = new DataStage(cluster).connect('default');
    const reply = await client.call(['MSET', 'p1', 'a', 'p2', TOO_LARGE]);
    expect(reply).toEqual(error('ERR KV_VALUE_TOO_LARGE partly applied'));
    expect(await client.call('MGET p1 p2')).toEqual(['a', null]);
  });
});
