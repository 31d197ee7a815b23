import { describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { CYCLE_MS, RepairingNode } from '../../../support/repair/repairing-node.js';

const DEFAULT = 1;
const MINUTE_MS = 60_000;

/** Makes the other nodes fail every request for these namespaces. */
function fail(node: RepairingNode, ...namespaces: readonly number[]): void {
  node.before = ({ namespace }) => {
    if (namespaces.includes(namespace)) throw new KvError('KV_STORE_FAILED', 'the disk is broken');
  };
}

function failures({ under }: RepairingNode): number {
  return under.metrics.value('kv_node_repair_failures_total');
}

describe('the repair cycle', () => {
  it('picks up a new namespace and stops repairing a dropped one', async () => {
    const node = await RepairingNode.open(2);
    node.cycle.start();
    await node.under.scheduler.advance(MINUTE_MS);
    const orders = node.create('orders');
    expect([node.completed(DEFAULT), node.ageOf(orders)]).toEqual([1, undefined]);

    await node.under.scheduler.advance(MINUTE_MS);
    expect(node.completed(orders)).toBe(1);
    expect(node.ageOf(orders)).toBeLessThan(MINUTE_MS);

    node.change({ kind: 'drop-namespace', id: orders });
    await node.under.scheduler.advance(3 * CYCLE_MS);
    expect([node.completed(orders), failures(node)]).toEqual([1, 0]);
    expect(node.completed(DEFAULT)).toBeGreaterThanOrEqual(3);
  });

  it('visits single-replica ranges once per cycle, and purges their tombstones', async () => {
    const node = await RepairingNode.open(1);
    const orders = node.create('orders');
    await node.under.apply({ key: 'k', ms: 5, tombstone: true });
    node.cycle.start();
    await node.under.scheduler.advance(3 * CYCLE_MS);

    const repaired = node.under.metrics.value('kv_node_repair_ranges_total');
    expect([repaired >= 6, repaired <= 14]).toEqual([true, true]);
    expect(node.ageOf(DEFAULT)).toBeLessThan(1.5 * CYCLE_MS);
    expect(node.ageOf(orders)).toBeLessThan(1.5 * CYCLE_MS);
    expect(await node.under.textOf('k')).toBe('(missing)');
  });

  it('purges nothing until the clock has been compared with a peer', async () => {
    const node = await RepairingNode.open(1);
    node.isCompared = false;
    await node.under.apply({ key: 'k', ms: 5, tombstone: true });
    node.cycle.start();
    await node.under.scheduler.advance(3 * CYCLE_MS);
    expect(node.under.store.watermarks.within(DEFAULT, { from: 0, to: 1 })[0]?.value).toBe(0);
    expect(await node.under.textOf('k')).not.toBe('(missing)');

    node.isCompared = true;
    await node.under.scheduler.advance(3 * CYCLE_MS);
    expect(await node.under.textOf('k')).toBe('(missing)');
  });

  it('continues with other namespaces when some fail from the start', async () => {
    const node = await RepairingNode.open(2);
    // Enough failing namespaces that a retry could be due at every check.
    fail(node, ...['a', 'b', 'c', 'd', 'e', 'f', 'g'].map((name) => node.create(name)));
    node.cycle.start();
    await node.under.scheduler.advance(4 * CYCLE_MS);
    expect(failures(node)).toBeGreaterThan(100);
    expect(node.completed(DEFAULT)).toBeGreaterThanOrEqual(4);
  });

  it('reaches every namespace, including one that failed, while a peer is flapping', async () => {
    const node = await RepairingNode.open(2);
    const [orders, users] = [node.create('orders'), node.create('users')];
    fail(node, users);
    node.cycle.start();
    await node.under.scheduler.advance(0.49 * CYCLE_MS);
    fail(node);
    node.upMs = 0;
    // Advance until the failed namespace is due.
    await node.under.scheduler.advance(0.02 * CYCLE_MS);
    expect(node.completed(DEFAULT)).toBeGreaterThan(5);
    expect(node.completed(orders)).toBeGreaterThan(5);
    expect(node.completed(users)).toBeGreaterThan(0);
  });

  it('continues when one namespace starts failing, and repairs it once it recovers', async () => {
    const node = await RepairingNode.open(2);
    const orders = node.create('orders');
    node.cycle.start();
    await node.under.scheduler.advance(MINUTE_MS);
    expect([node.completed(DEFAULT), node.completed(orders)]).toEqual([1, 1]);

    fail(node, orders);
    await node.under.scheduler.advance(4 * CYCLE_MS);
    expect(node.completed(DEFAULT)).toBeGreaterThanOrEqual(4);
    expect(failures(node)).toBeGreaterThanOrEqual(3);

    fail(node);
    await node.under.scheduler.advance(CYCLE_MS);
    expect(node.ageOf(orders)).toBeLessThan(CYCLE_MS);
  });
});
