import { expect, it } from 'vitest';
import { copyIds } from '../../../src/cli/feed/copy-ids.js';
import type { MirrorPair } from '../../../src/cli/feed/loop-guard.js';
import { MirrorSide } from '../../../src/cli/feed/mirror-side.js';
import { mirror } from '../../../src/cli/feed/mirror.js';
import { SERIAL_LIMITS } from '../../../src/node/serial/serial-limits.js';
import { NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import type { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { FeedCluster } from '../../support/feed/feed-cluster.js';
import { addNamespace } from '../../support/restore/backup-dir.js';
import {
  absent,
  add,
  transact,
  transactionCluster,
} from '../../support/serial/transaction-cluster.js';

const IDS = Array.from({ length: 20 }, (_, i) => `payment-${i}`);
let mirrors = 0;

async function boot(size: number): Promise<FeedCluster> {
  const cluster = await FeedCluster.withFeed(size, { mode: 'serial' });
  await cluster.create({ name: 'copy', mode: 'serial' });
  return cluster;
}

/** Makes a transfer under each id, and returns the ids that were not taken for repeats. */
async function pay(cluster: FeedCluster, namespace: string, ids = IDS): Promise<readonly string[]> {
  const { kv } = cluster;
  const applied: string[] = [];
  for (const id of ids) {
    const writes = [
      { kind: 'add', key: `from ${id}`, amount: -5 },
      { kind: 'add', key: `to ${id}`, amount: 5 },
    ] as const;
    // The copy gets the keys in the other order.
    const ordered = namespace === 'copy' ? writes.toReversed() : writes;
    const { repeated } = await cluster.run(kv.transact({ writes: ordered }, { namespace, id }));
    if (repeated !== true) applied.push(id);
  }
  return applied;
}

async function pairOf(cluster: BootedCluster, from = 'shop'): Promise<MirrorPair> {
  const endpoints = [clientAddressOf('n1')];
  const { client, process } = cluster.client(`mirror${mirrors++}`, { endpoints, routing: 'any' });
  const { signal } = new AbortController();
  const side = (namespace: string): Promise<MirrorSide> =>
    cluster.run(MirrorSide.open({ client, namespace, clock: process, signal }));
  return { source: await side(from), target: await side('copy'), warn: () => undefined };
}

async function copy(
  cluster: BootedCluster,
  share: Partial<MirrorPair> = {},
  from = 'shop',
): Promise<boolean> {
  const pair = await pairOf(cluster, from);
  return await cluster.run(copyIds({ ...pair, ...share }, cluster.random));
}

it('an id that has just applied in the source is a repeat in the target', async () => {
  const cluster = await boot(5);
  expect(await copy(cluster)).toBe(false);
  await pay(cluster, 'shop');
  expect(await copy(cluster)).toBe(true);
  expect(await pay(cluster, 'copy', [...IDS, 'new'])).toEqual(['new']);
});

it('a mirror copies the write of an id that has applied while it ran', async () => {
  const cluster = await boot(3);
  const { kv } = cluster;
  const pair = await pairOf(cluster);
  const cursorFile = { advance: () => Promise.resolve(), isUnverified: false, receipt: undefined };
  const task = {
    ...pair,
    feed: { follow: false },
    cursorFile,
    onCaughtUp: () => Promise.resolve(),
  };
  const payFirst = async (): Promise<boolean> => {
    await kv.add('ada', 5, { namespace: 'shop', id: 'late' });
    return await copyIds(pair, cluster.random);
  };
  await cluster.run(mirror({ ...task, copyIds: payFirst }));
  expect(await cluster.run(kv.add('ada', 5, { namespace: 'copy', id: 'late' }))).toMatchObject({
    repeated: true,
  });
  expect((await cluster.run(kv.get('ada', { namespace: 'copy' }))).text()).toBe('5');
});

it('the workers of a prefix together copy all ids, although replicas have missed some', async () => {
  const cluster = await boot(3);
  await cluster.lose('n3');
  await pay(cluster, 'shop');
  await cluster.run(cluster.start('n3'));
  await cluster.lose('n2');
  const prefix = utf8Encode('to');
  for (const index of [1, 2, 3]) await copy(cluster, { worker: { index, count: 3 }, prefix });
  expect(await pay(cluster, 'copy')).toEqual([]);
});

it('the id of a transaction is copied although its intent is still there', async () => {
  const { cluster, hooks, send } = await transactionCluster();
  await addNamespace(cluster, 'copy', { mode: 'serial' });
  // The partition that writes decides, so the first one gets its receipt only with the `resolve`.
  const payAll = (namespace: string) =>
    cluster.run(
      Promise.all(
        IDS.map((id) =>
          send(transact([add(`b ${id}`, 5)], [absent(`a ${id}`)], { id, namespace })),
        ),
      ),
    );
  hooks.intercept = ({ kind }) =>
    kind === 'resolve' ? Promise.withResolvers<never>().promise : undefined;
  await payAll(NAMESPACE);
  await cluster.scheduler.advance(50);
  hooks.intercept = undefined;
  await copy(cluster, {}, NAMESPACE);
  expect(await payAll('copy')).toMatchObject(IDS.map(() => ({ repeated: true })));
});

it('a partition with more ids than fit a page is copied whole', async () => {
  const cluster = await boot(1);
  const { kv } = cluster;
  const ids = Array.from({ length: SERIAL_LIMITS.pageEntries + 20 }, (_, i) => `visit-${i}`);
  const writes = [{ kind: 'add', key: 'visits', amount: 1 }] as const;
  const count = async (namespace: string): Promise<void> => {
    for (const id of ids) await kv.transact({ writes }, { namespace, id });
  };
  await cluster.run(count('shop'));
  await copy(cluster);
  await cluster.run(count('copy'));
  expect((await cluster.run(kv.get('visits', { namespace: 'copy' }))).values).toEqual([]);
});

it('the copy fails without a quorum of the source, and says what that risks', async () => {
  const cluster = await boot(3);
  await pay(cluster, 'shop', ['payment']);
  for (const name of ['n2', 'n3']) await cluster.lose(name);
  await expect(copy(cluster)).rejects.toThrow(/no quorum has listed.*can apply again.*--no-ids/);
});
