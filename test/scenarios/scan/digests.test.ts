import { describe, expect, it } from 'vitest';
import type { ScanOptions } from '../../../src/client/scan.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { collect, keysOf, ScanCluster } from '../../support/scan/scan-cluster.js';

const VALUE_BYTES = 2_000;
const valueOf = (text: string): string => text.padEnd(VALUE_BYTES);

/** Returns each key with its values. */
async function scan(cluster: ScanCluster, name: string, options: ScanOptions): Promise<string[]> {
  const entries = await cluster.run(collect(cluster.via(name).scan(options)));
  return entries.map((entry) => {
    const values = (entry.siblings ?? [entry]).map(({ value }) => utf8Decode(value).trimEnd());
    return `${entry.keyText()}=${values.join()}`;
  });
}

const sentValues = ({ sent }: ScanCluster): number =>
  Math.floor(
    sent.reduce((sum, { bytes }) => sum + (bytes > VALUE_BYTES ? bytes : 0), 0) / VALUE_BYTES,
  );

it.each(['lww', 'siblings', 'serial'] as const)(
  'in mode %s, only one replica sends each value, and none if the coordinator has it',
  async (mode) => {
    const cluster = await ScanCluster.of(4);
    const where = await cluster.addNamespace({
      mode,
      defaultLevel: mode === 'serial' ? mode : 'quorum',
    });
    const keys = keysOf(8, '{t}');
    await cluster.run(
      cluster.via('n1').putMany(
        keys.map((key) => [key, valueOf('v')]),
        where,
      ),
    );
    await cluster.scheduler.advance(100);
    const counts: number[] = [];
    for (const name of ['n1', 'n2', 'n3', 'n4']) {
      cluster.sent.length = 0;
      const found = await scan(cluster, name, { tag: 't', ...where });
      expect(found).toEqual(keys.map((key) => `${key}=v`));
      counts.push(sentValues(cluster));
    }
    expect(counts.sort((a, b) => a - b)).toEqual([0, 0, 0, keys.length]);
  },
);

it('a scan at level `all` reads the value of every replica', async () => {
  const cluster = await ScanCluster.of(3);
  await cluster.fill(['k'], valueOf('v'));
  expect(await scan(cluster, 'n1', { level: 'all' })).toEqual(['k=v']);
  expect(sentValues(cluster)).toBe(2);
});

describe('with replicas that differ', () => {
  it('a scan returns what its nearest replica has missed', async () => {
    const cluster = await ScanCluster.of(2);
    const [kv, one] = [cluster.via('n2'), { level: 'one' }];
    await cluster.fill(['{t}a', '{t}b', '{t}d', '{t}e'], valueOf('old'));
    cluster.deaf = 'n1';
    await cluster.run(kv.put('{t}b', valueOf('new'), one));
    await cluster.run(kv.put('{t}c', valueOf('new'), one));
    await cluster.run(kv.delete('{t}d', one));
    await cluster.scheduler.advance(50);
    for (const name of ['n2', 'n1']) {
      cluster.sent.length = 0;
      const found = await scan(cluster, name, { tag: 't' });
      expect(found).toEqual(['{t}a=old', '{t}b=new', '{t}c=new', '{t}e=old']);
    }
    expect(sentValues(cluster)).toBe(2);
  });

  it('a scan merges a sibling that is older than its nearest one', async () => {
    const cluster = await ScanCluster.of(2);
    const where = await cluster.addNamespace({ mode: 'siblings', defaultLevel: 'quorum' });
    for (const name of ['n1', 'n2']) {
      cluster.deaf = name === 'n1' ? 'n2' : 'n1';
      await cluster.run(cluster.via(name).put('k', valueOf(name), { level: 'one', ...where }));
      await cluster.scheduler.advance(50);
    }
    for (const name of ['n1', 'n2']) expect(await scan(cluster, name, where)).toEqual(['k=n1,n2']);
  });
});

it('a page ends where the second reading of its missed records ends', async () => {
  const cluster = await ScanCluster.of(2);
  const keys = keysOf(6, '{t}');
  await cluster.fill(keys, valueOf('old'));
  cluster.deaf = 'n1';
  const put = (key: string, value: string): Promise<unknown> =>
    cluster.run(cluster.via('n2').put(key, value, { level: 'one' }));
  for (const key of keys.slice(0, 5)) await put(key, valueOf('new'));
  // Between the readings, the first record grows to fill a page.
  cluster.beforePage = async ({ digestRuns }) => {
    if (digestRuns !== undefined) return;
    cluster.beforePage = undefined;
    await cluster.via('n2').put(keys[0]!, 'new'.padEnd(1024 * 1024), { level: 'one' });
  };
  const found = await scan(cluster, 'n1', { tag: 't' });
  expect(found).toEqual(keys.map((key, at) => `${key}=${at < 5 ? 'new' : 'old'}`));
});
