import { beforeAll, describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { isWrite } from '../../../../src/core/operations.js';
import { KeyDraft } from '../../../../src/redis/data/key-draft.js';
import type { PrepareScript } from '../../../../src/redis/data/prepared-script.js';
import { callFromScript } from '../../../../src/redis/data/script-call.js';
import { OK, type Reply } from '../../../../src/redis/reply.js';
import { utf8Decode, utf8Encode } from '../../../../src/stdx/bytes.js';
import { BootedCluster } from '../../../support/cluster/booted-cluster.js';
import {
  addNamespace,
  DataStage,
  type StageClient,
  type StageOptions,
} from '../../../support/redis/data-stage.js';

const TOO_LARGE = 'x'.repeat(1024 * 1024 + 1);
const LOST = new KvError('KV_WRITE_TIMEOUT', 'no reply', { outcome: 'unknown' });

let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(1);
  await addNamespace(cluster, { name: 'redis' });
  await addNamespace(cluster, { name: 'cache', defaultTtlMs: 60_000 });
  await addNamespace(cluster, { name: 'carts', mode: 'siblings' });
});

function open(options?: StageOptions): { stage: DataStage; client: StageClient } {
  const stage = new DataStage(cluster, options);
  return { stage, client: stage.connect() };
}

function error(start: string): unknown {
  return expect.stringMatching(new RegExp(`^-${start}`));
}

function delay(ms: number): Promise<void> {
  return new Promise((resolve) => cluster.scheduler.after(ms, resolve));
}

function numbered(count: number, make: (i: number) => string): string[] {
  return Array.from({ length: count }, (_, i) => make(i));
}

/** Runs another listener's command between the next read and its commit. */
function interfere(stage: DataStage, line: string): void {
  const { route } = stage;
  stage.route = async (request, send) => {
    if (!isWrite(request)) return await send();
    stage.route = route;
    await open().client.start(line);
    return await send();
  };
}

describe('a queue', () => {
  it('sends GET and SET directly, and what waits behind them as one batch', async () => {
    const { stage, client } = open();
    expect(await client.pipeline('SET a 1', 'APPEND a 2', 'GET a', 'DEL a')).toEqual([
      'OK',
      2,
      '12',
      1,
    ]);
    expect(await client.call('GET a')).toBeNull();
    expect(stage.takeKinds()).toEqual(['put', 'snapshot', 'transact', 'get']);
  });

  it('adds increments and expiries of one key without a read', async () => {
    const { stage, client } = open();
    const lines = ['INCR n', 'GET n', 'INCRBY n 10', 'EXPIRE n 50', 'DECRBY n -100'];
    expect(await client.pipeline(...lines)).toEqual([1, '1', 11, 1, 111]);
    expect(stage.takeKinds()).toEqual(['transact', 'transact']);
    expect(await client.call('TTL n')).toBe(50);
    expect(await client.pipeline('DEL n', 'EXPIRE n 50', 'INCR n')).toEqual([1, 0, 1]);
    expect(await client.call('TTL n')).toBe(-1);
  });

  it('fails only the increments that overflow', async () => {
    const { client } = open();
    const overflow = error('ERR increment or decrement would overflow');
    const max = 9223372036854775807n;
    expect(await client.pipeline(`SET m ${max - 1n}`, 'INCR m', 'INCR m')).toEqual([
      'OK',
      max,
      overflow,
    ]);
    expect(await client.pipeline('GET m', 'INCR m', 'DECR m')).toEqual([
      `${max}`,
      overflow,
      max - 1n,
    ]);
    expect(await client.call('GET m')).toBe(`${max - 1n}`);
  });

  it('runs again after another listener changed a key', async () => {
    const { stage, client } = open();
    interfere(stage, 'SET lock theirs');
    expect(await client.call('SET lock ours NX')).toBeNull();
    expect(stage.metrics.value('kv_redis_batch_conflicts_total')).toBe(1);
  });

  it('never runs again after an unknown outcome, and answers the reads of other connections', async () => {
    const { stage, client } = open();
    stage.route = async (request, send) => {
      const result = await send();
      return isWrite(request) ? LOST : result;
    };
    const own = client.start('GET u', 'APPEND u x', 'GET u');
    expect(await stage.connect().call('GET u')).toBeNull();
    expect(await cluster.run(own)).toEqual([
      null,
      error('ERR KV_WRITE_TIMEOUT outcome unknown'),
      error('ERR KV_UNAVAILABLE not applied'),
    ]);
    expect(await client.call('GET u')).toBe('x');
  });

  it('fails a value that is too large, and not its neighbours', async () => {
    const { client } = open();
    const lines = ['GET {v}1', 'SET {v}1 a', ['SET', '{v}2', TOO_LARGE], 'INCR {v}3', 'GET {v}2'];
    const refused = error('ERR KV_VALUE_TOO_LARGE not applied');
    expect(await client.pipeline(...lines)).toEqual([null, 'OK', refused, 1, null]);
  });

  it('refuses the writes of a reader, and its whole transaction', async () => {
    const { stage, client } = open();
    stage.isReader = true;
    expect(await client.pipeline('GET r', 'DEL r', 'GET r')).toEqual([null, error('NOPERM'), null]);
    expect(await client.transaction('GET r', 'SET r 1')).toEqual(error('EXECABORT'));
  });

  it('fails all its commands within one timeout while the replicas are silent', async () => {
    const { stage, client } = open();
    stage.route = (request, send) => (isWrite(request) ? delay(10_000).then(() => LOST) : send());
    const startMs = cluster.scheduler.nowMs();
    expect(await client.pipeline('APPEND s x', 'SET s y')).toEqual([
      error('ERR KV_WRITE_TIMEOUT outcome unknown'),
      error('ERR KV_UNAVAILABLE not applied'),
    ]);
    expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(2_600);
  });

  it('does not time out while it moves', async () => {
    const stage = new DataStage(cluster);
    stage.route = (_, send) => delay(400).then(send);
    const replies = await stage
      .connect('default')
      .pipeline(...numbered(10, (i) => `SET {slow}${i} v`));
    expect(replies).toEqual(numbered(10, () => 'OK'));
  });
});

describe('a transaction', () => {
  it('shares batches with the others that use its busiest key, whichever key is first', async () => {
    const { stage, client } = open();
    const pay = async (payer: number): Promise<void> => {
      const own = stage.connect();
      for (let times = 0; times < 5; times++)
        await own.start(
          'MULTI',
          `DECR payer-${payer}`,
          `INCR shop-${payer % 5}`,
          'INCR fees',
          'EXEC',
        );
    };
    await cluster.run(Promise.all(Array.from({ length: 40 }, (_, payer) => pay(payer))));
    expect.soft(stage.metrics.value('kv_redis_batches_total')).toBeLessThan(15);
    expect(await client.call('MGET fees shop-0 payer-0')).toEqual(['200', '40', '-5']);
  });

  it('applies the commands that succeed, with the replies of commands without keys between', async () => {
    const { client } = open();
    await client.pipeline('MULTI', 'SET {t}a x');
    client.session.queue(() => OK);
    const [, , reply] = await client.pipeline('INCR {t}a', 'INCR {t}b', 'EXEC');
    expect(reply).toEqual(['OK', 'OK', error('ERR value is not an integer'), 1]);
  });

  it.each([
    ['a wrong arity', 'GET', 'EXECABORT'],
    ['a value in another hash tag that is too large', ['SET', 'big', TOO_LARGE], 'ERR KV_VALUE'],
    [
      'a value that is too large',
      ['SET', '{x}big', TOO_LARGE],
      'ERR KV_VALUE_TOO_LARGE not applied',
    ],
    ['a key that is too long', `SET ${'k'.repeat(2_049)} v`, 'ERR KV_KEY_INVALID not applied'],
    ['an empty key', ['INCR', ''], 'ERR KV_KEY_INVALID not applied'],
    ['a full hash', ['HSET', '{x}h', 'f', TOO_LARGE], 'ERR KV_VALUE_TOO_LARGE not applied'],
    ['a string that grows too long', 'SETRANGE {x}s 9000000 x', 'ERR KV_VALUE_TOO_LARGE'],
    ['an option that kv lacks', 'COPY {x}n {x}m DB 1', 'ERR the DB option'],
    [
      'too many keys',
      `MSET ${numbered(10_000, (i) => `x${i} v`).join(' ')}`,
      'ERR KV_USAGE not applied',
    ],
  ])('with %s writes nothing', async (_, line, start) => {
    const { client } = open();
    expect(await client.transaction('INCR {x}n', line)).toEqual(error(start));
    expect(await client.call('EXISTS {x}n')).toBe(0);
  });

  it('fails if a watched key came and went, even within one batch', async () => {
    const { stage, client } = open();
    await client.call('WATCH w1');
    await open().client.transaction('SET w1 x', 'DEL w1');
    expect(await client.transaction('SET w1 mine')).toBeNull();
    await client.call('WATCH w1');
    void stage.connect().start('GET w1', 'SET w1 x', 'DEL w1');
    expect(await client.transaction('SET w1 mine')).toBeNull();
    await client.call('WATCH w1');
    expect(await client.transaction('SET w1 mine')).toEqual(['OK']);
  });

  it('fails if a watched key expires, or changes just before the commit', async () => {
    const { stage, client } = open();
    await client.call('SET {w}a x PX 100');
    await client.call('WATCH {w}a');
    await cluster.scheduler.advance(200);
    expect(await client.transaction('SET {w}b 1')).toBeNull();
    await client.call('WATCH {w}a');
    interfere(stage, 'SET {w}a y');
    expect(await client.transaction('SET {w}b 1')).toBeNull();
  });

  it('does not run after a failed WATCH, unless its keys are watched again', async () => {
    const { stage, client } = open();
    const many = numbered(10_001, (i) => `g${i}`);
    expect(await client.call(['WATCH', ...many])).toEqual(error('ERR KV_USAGE'));
    expect(await client.transaction('SET g1 x')).toEqual(error('EXECABORT'));
    const { route } = stage;
    stage.route = async () => new KvError('KV_UNAVAILABLE', 'no quorum');
    expect(await client.call('WATCH g1')).toEqual(error('ERR KV_UNAVAILABLE'));
    stage.route = route;
    await client.call('WATCH g1');
    expect(await client.transaction('SET g1 x')).toEqual(['OK']);
  });
});

describe('namespaces', () => {
  it('a missing one reads as empty, and the first write creates it', async () => {
    const stage = new DataStage(cluster);
    const client = stage.connect('fresh');
    expect(await client.pipeline('GET k', 'DEL k', 'EXPIRE k 5')).toEqual([null, 0, 0]);
    expect(stage.access.modeOf('fresh')).toBeUndefined();
    expect(await client.pipeline('GET k', 'INCR k', 'GET k')).toEqual([null, 1, '1']);
    expect(stage.access.modeOf('fresh')).toBe('serial');
  });

  it('PERSIST overrides the default time to live, and later changes keep that', async () => {
    const client = new DataStage(cluster).connect('cache');
    const replies = [];
    for (const line of ['SET k 1', 'TTL k', 'PERSIST k', 'APPEND k 0', 'INCR k', 'TTL k'])
      replies.push(await client.call(line));
    expect(replies).toEqual(['OK', 60, 1, 2, 11, -1]);
  });

  it('lww mode takes reads, plain sets and deletes, and siblings mode nothing', async () => {
    const stage = new DataStage(cluster);
    const client = stage.connect('default');
    const refused = error('ERR KV_WRONG_MODE not applied');
    const lines = ['SET {l}a 1 EX 50', 'INCR {l}a', 'SET {l}a 2 NX', 'EXPIRE {l}a 1', 'TTL {l}a'];
    expect(await client.pipeline(...lines)).toEqual(['OK', refused, refused, refused, 50]);
    expect(await client.transaction('SET {l}a 3')).toEqual(refused);
    expect(await client.call('GET {l}a')).toBe('1');
    stage.takeKinds();
    expect(await client.call('DEL {l}a {l}b')).toBe(1);
    expect(stage.takeKinds()).toEqual(['exists', 'exists', 'delete', 'delete']);
    expect(await client.call('WATCH {l}a')).toEqual(refused);
    expect(await stage.connect('carts').call('GET k')).toEqual(refused);
  });
});

describe('the reply of EXEC', () => {
  const text = 'x'.repeat(1024 * 1024);
  const tooLarge = error('ERR KV_VALUE_TOO_LARGE not applied');

  it('stops the commands without keys at its limit', async () => {
    const { client } = open();
    let runs = 0;
    await client.call('MULTI');
    for (let i = 0; i < 100; i++)
      client.session.queue(() => {
        runs += 1;
        return { kind: 'verbatim', text };
      });
    const [, replies] = await client.pipeline('INCR limited', 'EXEC');
    expect(runs).toBe(64);
    expect((replies as unknown[]).slice(-2)).toEqual([tooLarge, 1]);
  });

  it('counts the sets and texts that scripts return', async () => {
    const reply: Reply = { kind: 'set', items: [{ kind: 'status', text }] };
    const prepareScript: PrepareScript = () => async () => ({ kind: 'done', reply, changes: [] });
    const { client } = open({ prepareScript });
    const result = await client.transaction(...numbered(65, () => 'EVAL s 1 k'));
    expect(Array.isArray(result) ? 'replies' : result).toEqual(tooLarge);
  });
});

describe('a script', () => {
  /** The source is a list of commands, and the last one gives the reply. */
  const prepareScript: PrepareScript = (args) => async (basis) => {
    const draft = new KeyDraft(structuredClone(basis));
    let reply: Reply = null;
    for (const line of utf8Decode(args[1]!).split(';')) {
      const result = callFromScript(draft, line.split(' ').map(utf8Encode), { isReadOnly: false });
      if (
        typeof result === 'object' &&
        result !== null &&
        'kind' in result &&
        result.kind === 'missing-keys'
      )
        return result;
      reply = result;
    }
    return { kind: 'done', reply, changes: [...draft.changes.values()] };
  };

  it('gets its undeclared keys, and applies once', async () => {
    const { client } = open({ prepareScript });
    const script = ['EVAL', 'INCR {z}a;INCR {z}b', '1', '{z}a'];
    expect(await client.pipeline('GET {z}a', 'INCR {z}b', script, 'GET {z}a')).toEqual([
      null,
      1,
      2,
      '1',
    ]);
    expect(await client.call(['EVAL', 'INCR {z}b', '0'])).toBe(3);
    const anywhere = ['EVAL', 'INCR {z}b;INCR other', '0'];
    expect(await client.pipeline('SET other 7', anywhere, 'GET {z}b')).toEqual(['OK', 8, '4']);
  });

  it('of a reader may read, and writes nothing', async () => {
    const { stage, client } = open({ prepareScript });
    stage.isReader = true;
    expect(await client.call(['EVAL', 'SET y 1', '1', 'y'])).toEqual(error('NOPERM'));
    expect(await client.call(['EVAL', 'EXISTS y', '1', 'y'])).toBe(0);
  });
});
