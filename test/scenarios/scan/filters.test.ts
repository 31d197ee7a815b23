import { beforeAll, describe, expect, it } from 'vitest';
import type { ScanOptions } from '../../../src/client/scan.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { collect, keysOf, ScanCluster } from '../../support/scan/scan-cluster.js';

const TWINS = ['tag103765', 'tag119113'] as const;

describe('the filters of a scan', () => {
  let cluster: ScanCluster;
  const [a, b, bb, c] = ['{t}:a', '{t}:b', '{t}:bb', '{t}:c'] as const;

  beforeAll(async () => {
    cluster = await ScanCluster.of(3);
    await cluster.fill([...keysOf(30), c, a, bb, b, 'x{t}', ...TWINS.map((tag) => `{${tag}}`)]);
  });

  it.each<[ScanOptions, readonly string[]]>([
    [{ prefix: 'k1' }, keysOf(30).filter((key) => key.startsWith('k1'))],
    [{ prefix: 'k', limit: 7 }, keysOf(30).slice(0, 7)],
    [{ limit: 0 }, []],
    [{ tag: 't' }, ['x{t}', a, b, bb, c]],
    [{ tag: '{t}', prefix: 'x' }, ['x{t}']],
    [{ prefix: b }, [b, bb]],
    [{ from: b, to: c }, [b, bb]],
    [{ from: bb }, [bb, c]],
    [{ from: b, to: b }, []],
  ])('%j selects its keys in order', async (options, keys) => {
    for (const pageSize of [1, 100])
      expect(await cluster.keys('n1', { pageSize, ...options })).toEqual(keys);
    expect(await cluster.run(cluster.via('n2').scan(options).count())).toBe(keys.length);
  });

  it('keep two tags with the same token apart, and read a tag in one page', async () => {
    expect(tokenOf(utf8Encode(TWINS[0]))).toBe(tokenOf(utf8Encode(TWINS[1])));
    for (const tag of TWINS) expect(await cluster.keys('n1', { tag })).toEqual([`{${tag}}`]);
    expect(await cluster.pages('n1', { prefix: '{t}' })).toHaveLength(1);
  });

  it('accept a binary prefix that ends in 0xff', async () => {
    const [kv, prefix] = [cluster.via('n1'), Uint8Array.of(...utf8Encode('{f}'), 0xff)];
    await cluster.run(kv.put(Uint8Array.of(...prefix, 0xff), ''));
    expect(await cluster.run(kv.scan({ prefix }).count())).toBe(1);
  });

  it.each<[object, string]>([
    [{ from: 'a' }, 'need a hash tag'],
    [{ from: c, to: a }, 'after its end'],
    [{ tag: 't', prefix: '{u}' }, 'two hash tags'],
    [{ tag: '' }, 'tag is empty'],
    [{ tag: a }, 'not a hash tag'],
    [{ newerThanMs: 1, olderThanMs: 2 }, 'both ages'],
    [{ cursor: '01ab' }, 'incomplete or damaged'],
    [{ pageSize: 0 }, 'pageSize must be'],
    [{ prefx: 'a' }, 'use prefix'],
  ])('%j is refused before anything is sent', (options, message) => {
    expect(() => cluster.via('n1').scan(options)).toThrow(message);
  });

  it('must be those of the cursor, as must the namespace', async () => {
    const [first] = await cluster.pages('n1', { prefix: 'k', limit: 1 });
    const resume = { prefix: 'k', cursor: first?.cursor };
    await expect(cluster.keys('n2', { ...resume, prefix: 'k1' })).rejects.toThrow('other filters');
    const other = await cluster.addNamespace({});
    await expect(cluster.keys('n2', { ...resume, ...other })).rejects.toThrow('another namespace');
  });

  it.each(['any', 'serial'])('do not run at level %s', async (level) => {
    await expect(cluster.keys('n1', { level })).rejects.toMatchObject({
      code: 'KV_LEVEL_NOT_HERE',
    });
  });
});

it('deletes, expiry and age are judged after the merge with a stale replica', async () => {
  const cluster = await ScanCluster.of(3);
  const kv = cluster.via('n1');
  await cluster.fill(['old', 'deleted', 'expired', 'rewritten']);
  await cluster.scheduler.advance(5_000);
  cluster.deaf = 'n3';
  await cluster.run(
    Promise.all([
      kv.delete('deleted'),
      kv.put('expired', 'v', { ttlMs: 100 }),
      kv.put('rewritten', 'w'),
    ]),
  );
  await cluster.scheduler.advance(200);
  expect(await cluster.keys('n3', { level: 'one' })).toHaveLength(4);
  expect(await cluster.keys('n3', { olderThanMs: 3_000 })).toEqual(['old']);
  expect(await cluster.keys('n3', { newerThanMs: 3_000 })).toEqual(['rewritten']);
});

it('ages count from the first page, however late a scan is resumed', async () => {
  const cluster = await ScanCluster.of(1);
  await cluster.fill(keysOf(5));
  const scan = cluster.via('n1').scan({ newerThanMs: 1_000, limit: 2 });
  await cluster.run(collect(scan));
  await cluster.scheduler.advance(5_000);
  expect(await cluster.keys('n1', { newerThanMs: 1_000, cursor: scan.cursor })).toEqual(
    keysOf(5).slice(2),
  );
});

it('a page ends with the shortest reply, beyond which a tombstone may be unsent', async () => {
  const cluster = await ScanCluster.of(3);
  await cluster.fill(['{t}z']);
  cluster.deaf = 'n3';
  await cluster.run(cluster.via('n1').deleteMany(['{t}z']));
  await cluster.run(cluster.via('n1').putMany(['{t}a', '{t}b'].map((key) => [key, 'v'])));
  expect(await cluster.keys('n3', { tag: 't', pageSize: 1 })).toEqual(['{t}a', '{t}b']);
});
