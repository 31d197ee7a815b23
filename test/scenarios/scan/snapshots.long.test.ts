import { expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import type { ScanOptions } from '../../../src/client/scan.js';
import { NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { collect, ScanCluster } from '../../support/scan/scan-cluster.js';

const WHERE = { namespace: NAMESPACE };
const TOTAL = 1_000;

async function serialCluster(): Promise<ScanCluster> {
  const cluster = await ScanCluster.of(3, 3);
  await cluster.addNamespace({});
  cluster.diskDelayMs = () => cluster.random.nextFloat();
  return cluster;
}

async function openAccounts(cluster: ScanCluster, tag: string, count: number): Promise<void> {
  for (let from = 0; from < count; from += 100) {
    const writes = Array.from({ length: Math.min(100, count - from) }, (_, i) => ({
      kind: 'add' as const,
      key: `{${tag}}:${from + i}`,
      amount: from + i === 0 ? TOTAL : 0,
    }));
    await cluster.run(cluster.via('n1').transact({ writes }, WHERE));
  }
}

/** Scans through each node while two clients transfer, and returns the totals that it saw. */
async function totalsDuring(
  cluster: ScanCluster,
  accounts: () => readonly [from: number, to: number],
  options: ScanOptions,
): Promise<ReadonlySet<number>> {
  const state = { isScanning: true, transfers: 0 };
  const transfer = async (kv: KvClient): Promise<void> => {
    for (; state.isScanning; state.transfers++) {
      const writes = accounts().map((at, i) => ({
        kind: 'add' as const,
        key: `{bank}:${at}`,
        amount: i === 0 ? -7 : 7,
      }));
      await kv.transact({ writes }, WHERE);
    }
  };
  const writers = Promise.all(['n1', 'n2'].map((name) => transfer(cluster.via(name))));
  const totals = new Set<number>();
  for (const kv of ['n1', 'n2', 'n3'].map((name) => cluster.via(name)))
    for (let i = 0; i < 12; i++) {
      const entries = await cluster.run(collect(kv.scan({ ...options, ...WHERE })));
      const own = entries.filter((entry) => entry.keyText().startsWith('{bank}'));
      totals.add(own.reduce((sum, entry) => sum + Number(entry.text()), 0));
    }
  state.isScanning = false;
  await cluster.run(writers);
  expect(state.transfers).toBeGreaterThan(20);
  return totals;
}

function anyTwo(cluster: ScanCluster, count: number): () => readonly [number, number] {
  return () => {
    const from = cluster.random.nextU32() % count;
    return [from, (from + 1 + (cluster.random.nextU32() % (count - 1))) % count];
  };
}

it.each([
  [10, { tag: 'bank' }],
  [10, { pageSize: 12 }],
  [250, { tag: 'bank' }],
  [10, { tag: 'bank', reverse: true }],
  [250, { tag: 'bank', reverse: true }],
])('a scan never shows half a transfer among %d accounts (%o)', async (count, options) => {
  const cluster = await serialCluster();
  await openAccounts(cluster, 'bank', count);
  for (const tag of ['a', 'b', 'c', 'd']) await openAccounts(cluster, tag, 5);
  expect(await totalsDuring(cluster, anyTwo(cluster, count), options)).toEqual(new Set([TOTAL]));
});

it('a scan shows the keys that a transaction creates together with its other writes', async () => {
  const cluster = await serialCluster();
  await openAccounts(cluster, 'bank', 1);
  let created = 0;
  const totals = await totalsDuring(cluster, () => [0, ++created], { tag: 'bank' });
  expect(totals).toEqual(new Set([TOTAL]));
});

it('a reverse scan of more keys than an ordinary page holds is one snapshot', async () => {
  const cluster = await serialCluster();
  await openAccounts(cluster, 'bank', 1_100);
  const keys = await cluster.keys('n1', { tag: 'bank', ...WHERE });
  const options = { tag: 'bank', reverse: true, snapshot: true, ...WHERE };
  expect(await cluster.keys('n2', options)).toEqual(keys.toReversed());
  expect(await cluster.keys('n2', { limit: 1_050, ...options })).toEqual(keys.slice(50).reverse());
});

it('a page ends between two tags, unless one tag fills it', async () => {
  const cluster = await serialCluster();
  const tags = Array.from({ length: 40 }, (_, i) => `t${i}`);
  for (const tag of tags) await openAccounts(cluster, tag, tag === 't0' ? 25 : 7);
  const pages = await cluster.pages('n1', { pageSize: 10, ...WHERE });
  const pagesWith = (tag: string): number =>
    pages.filter(({ entries }) => entries.some((one) => one.keyText().startsWith(`{${tag}}`)))
      .length;
  expect(tags.map(pagesWith)).toEqual([3, ...tags.slice(1).map(() => 1)]);
  expect(pages.flatMap(({ entries }) => entries)).toHaveLength(25 + 39 * 7);
});
