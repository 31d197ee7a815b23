import { describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { isFlushMark } from '../../../src/core/redis-databases.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import type { CallerAccess } from '../../../src/env/caller-access.js';
import { readRequest } from '../../../src/redis/data/requests.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { FeedCluster, SHOP } from '../../support/feed/feed-cluster.js';
import { overriding } from '../../support/overriding.js';
import { addNamespace, DataStage } from '../../support/redis/data-stage.js';
import { MemoryListener } from '../../support/redis/memory-client.js';

const sets = (prefix: string, value: string): string[] =>
  Array.from({ length: 20 }, (_, i) => `SET ${prefix}${i} ${value}`);

describe.each(['serial', 'lww'] as const)('a flush in %s mode', (mode) => {
  async function start(nodes: number) {
    const cluster = await BootedCluster.of(nodes, 1, withLittleUpkeep);
    for (const name of ['redis', 'redis-1']) await addNamespace(cluster, { name, mode });
    return { cluster, on: (name: string) => new MemoryListener(cluster, name) };
  }

  it.each(mode === 'serial' ? [0, 3_000] : [0])(
    'spares what is written after its client left, with a clock %i ms ahead',
    async (aheadMs) => {
      const { cluster, on } = await start(3);
      cluster.at('n3').process.jumpClock(aheadMs);
      await on('n3')
        .connect()
        .pipeline([
          ...sets('a', 'old'),
          'SET gone 1',
          'SELECT 1',
          ...sets('a', 'old'),
          'SET gone 1',
        ]);
      const listener = on('n1');
      const access = listener.openAccess();
      const [deleting, written] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      const execute: CallerAccess['execute'] = (...call) => {
        if (isFlushMark(call[0].key)) return access.execute(...call);
        deleting.resolve();
        void written.promise.then(() => access.execute(...call));
        return undefined;
      };
      const flusher = listener.connect(() => overriding(access, { execute }));
      flusher.send(['FLUSHALL']);
      flusher.connection.endInput();
      await cluster.run(deleting.promise);
      const writer = on('n2').connect();
      const later = [...sets('a', 'new'), ...sets('b', 'new')];
      await writer.pipeline([...later, 'SELECT 1', ...later]);
      written.resolve();
      expect(await flusher.rest()).toEqual(['+OK']);
      for (const select of ['SELECT 0', 'SELECT 1'])
        expect(await writer.pipeline([select, 'DBSIZE', 'GET gone'])).toEqual(['+OK', 40, null]);
    },
  );

  it('deletes what a node with a fast clock has just written to other replicas', async () => {
    const { cluster, on } = await start(5);
    const key = cluster.keyWhere('n1', (names) => names[0] === 'n2' && !names.includes('n1'));
    cluster.at('n2').process.jumpClock(400);
    await on('n2').connect().call(`SET ${key} v`);
    const steps = ['FLUSHDB', `GET ${key}`, `SET ${key} w`, `GET ${key}`];
    expect(await on('n1').connect().pipeline(steps)).toEqual(['+OK', null, '+OK', 'w']);
  });
});

describe('a flush of busy keys', () => {
  /** A Redis command, or calls of the library. */
  type Step = string | ((kv: KvClient) => Promise<void>);

  /**
   * Runs commands after the flush has begun, and before its first scan or its first delete. They do not
   * see its mark, like those that were under way before it.
   */
  async function flushAround(before: 'scan' | 'execute', commands: readonly Step[]) {
    const cluster = await BootedCluster.of(3, 1, withLittleUpkeep);
    await addNamespace(cluster, { name: 'redis' });
    const writer = new MemoryListener(cluster, 'n2').connect();
    await writer.pipeline([...sets('{t}', '100 EX 900'), 'HSET {t}h old 1']);
    const listener = new MemoryListener(cluster, 'n1');
    const access = listener.openAccess();
    const [reached, written] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const wait = (): Promise<void> => (reached.resolve(), written.promise);
    const delayed: Pick<CallerAccess, typeof before> = {
      execute: (request, ms, done) =>
        isFlushMark(request.key)
          ? access.execute(readRequest('exists', 'redis', request.key), ms, done)
          : void wait().then(() => access.execute(request, ms, done)),
      scan: async (request, ms) => {
        if (before === 'scan' && request.olderThanMs === undefined) await wait();
        return await access.scan(request, ms);
      },
    };
    const flusher = listener.connect(() => overriding(access, delayed));
    flusher.send(['FLUSHDB']);
    await cluster.run(reached.promise);
    for (const command of commands)
      if (typeof command !== 'string') await cluster.run(command(cluster.client('app').client));
      else expect(await writer.call(command)).not.toEqual(expect.stringMatching(/^-/));
    written.resolve();
    expect(await flusher.take(1)).toEqual(['+OK']);
    return ((await writer.call('KEYS *')) as string[]).sort();
  }

  it.each(['scan', 'execute'] as const)(
    'keeps only new content, if it comes before the %s',
    async (before) => {
      const onOld = ['EXPIRE {t}0 900', 'INCR {t}1', 'INCR {t}1', 'APPEND {t}2 x', 'PERSIST {t}3'];
      onOld.push('SETRANGE {t}4 0 x', 'GETEX {t}5 EX 9', 'INCRBYFLOAT {t}6 1', 'HSET {t}h new 1');
      onOld.push('RENAME {t}7 {t}moved', 'COPY {t}8 {t}copied', 'APPEND {t}copied x');
      const onNew = [
        'SET {t}10 1',
        'INCR {t}10',
        'GETSET {t}11 v',
        'EXPIRE {t}11 900',
        'DEL {t}12',
      ];
      onNew.push('INCR {t}12', 'INCR {t}12', 'HSET {t}n a 1', 'HSET {t}n b 1', 'RENAME {t}n {t}13');
      const left = await flushAround(before, [...onOld, ...onNew]);
      expect(left).toEqual(['{t}10', '{t}11', '{t}12', '{t}13']);
    },
  );

  it('deletes an old counter that the library adds to, and keeps a new one', async () => {
    const namespace = 'redis';
    const left = await flushAround('execute', [
      async (kv) => {
        await kv.put('{t}1', '5', { namespace });
        for (const key of ['{t}0', '{t}0', '{t}1', '{t}new', '{t}new']) {
          const { version } = await kv.add(key, 1, { namespace });
          expect((await kv.get(key, { namespace })).version).toEqual(version);
        }
      },
    ]);
    expect(left).toEqual(['{t}1', '{t}new']);
  });
});

describe('a flush of a value that another listener keeps moving across tags', () => {
  it.each<[string, (from: string, to: string) => string[]]>([
    ['RENAME', (from, to) => [`RENAME ${from} ${to}`]],
    ['COPY and DEL', (from, to) => ['MULTI', `COPY ${from} ${to}`, `DEL ${from}`, 'EXEC']],
  ])('deletes it, if %s moves it between any two pages', async (_, linesOf) => {
    const cluster = await BootedCluster.of(3, 1, withLittleUpkeep);
    await addNamespace(cluster, { name: 'redis' });
    const names = ['a', 'b'].sort((x, y) => tokenOf(utf8Encode(x)) - tokenOf(utf8Encode(y)));
    const [low, high] = names as [string, string];
    const mover = new DataStage(cluster, { node: 'n2' }).connect();
    await mover.pipeline(`SET ${low} old`, ...linesOf(low, high));
    const listener = new MemoryListener(cluster, 'n1');
    const access = listener.openAccess();
    // The value is at the high key while the low one is read, and the other way round.
    const scan: CallerAccess['scan'] = async (request, ms) => {
      if (request.olderThanMs !== undefined) return await access.scan(request, ms);
      const before = await access.scan(request, ms);
      await mover.start(...linesOf(high, low));
      const after = await access.scan(request, ms);
      await mover.start(...linesOf(low, high));
      const entries = [
        ...before.entries.filter(({ key }) => utf8Decode(key) !== high),
        ...after.entries.filter(({ key }) => utf8Decode(key) === high),
      ];
      return { ...before, entries };
    };
    expect(await listener.connect(() => overriding(access, { scan })).call('FLUSHDB')).toBe('+OK');
    expect(await mover.call('EXISTS a b')).toBe(0);
    await mover.pipeline(`SET ${low} new`, ...linesOf(low, high));
    expect(await mover.call(`GET ${high}`)).toBe('new');
  });
});

it('the change feed shows only the deletions of a flush, and not its mark', async () => {
  const cluster = await FeedCluster.withFeed(3, { mode: 'serial' });
  const client = new MemoryListener(cluster, 'n1', SHOP).connect();
  const cursor = await cluster.mark();
  expect(await client.pipeline(['SET a 1', 'FLUSHDB'])).toEqual(['+OK', '+OK']);
  expect(new Set((await cluster.read({ cursor })).keys)).toEqual(new Set(['a']));
});

it('a flush in lww mode goes on after the nodes refuse versions as old as its start', async () => {
  const cluster = await BootedCluster.of(1, 1, withLittleUpkeep);
  await addNamespace(cluster, { name: 'redis', mode: 'lww' });
  const listener = new MemoryListener(cluster, 'n1');
  const writer = listener.connect();
  for (const byMs of [3_600_000, -3_600_000]) {
    cluster.stepClock('n1', byMs);
    await cluster.scheduler.advance(3_000);
    await writer.pipeline(sets('a', 'old'));
  }
  const access = listener.openAccess();
  const written = Promise.withResolvers<void>();
  const execute: CallerAccess['execute'] = (...call) =>
    void written.promise.then(() => access.execute(...call));
  const flusher = listener.connect(() => overriding(access, { execute }));
  flusher.send(['FLUSHDB']);
  await cluster.scheduler.advance(30_000);
  await writer.call('SET a0 new');
  await cluster.scheduler.advance(1_000);
  written.resolve();
  flusher.connection.endInput();
  expect(await flusher.rest()).toEqual(['+OK']);
  expect(await writer.pipeline(['DBSIZE', 'GET a0'])).toEqual([1, 'new']);
});
