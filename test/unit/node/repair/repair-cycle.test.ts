import { describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { CYCLE_MS, RepairingNode } from './repairing-node.js';

const DEFAULT = 1;
const MINUTE_MS = 60_000;

/** From now on another node fails whatever it is asked about these namespaces. */
function fail(node: RepairingNode, ...namespaces: readonly number[]): void {
  node.before = ({ namespace }) => {
    if (namespaces.includes(namespace)) throw new KvError('KV_STORE_FAILED', 'the disk is broken');
  };
}

function failures({ under }: RepairingNode): number {
  return under.metrics.value('kv_node_repair_failures_total');
}

describe('the cycle of repairs', () => {
  it('takes up a namespace that is created while it runs, and lets go of one that is dropped', async () => {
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

  it('goes over ranges with one copy once in a cycle, and forgets deletes there too', async () => {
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

  it('forgets nothing by a clock that was never compared with another one', async () => {
    const node = await RepairingNode.open(1);
    node.isCompared = false;
    await node.under.apply({ key: 'k', ms: 5, tombstone: true });
    node.cycle.start();
    await node.under.scheduler.advance(3 * CYCLE_MS);
    expect(node.under.store.floors.within(DEFAULT, { from: 0, to: 1 })[0]?.value).toBe(0);
    expect(await node.under.textOf('k')).not.toBe('(missing)');

    node.isCompared = true;
    await node.under.scheduler.advance(3 * CYCLE_MS);
    expect(await node.under.textOf('k')).toBe('(missing)');
  });

  it('goes on with the others when some fail from the beginning', async () => {
    const node = await RepairingNode.open(2);
    // So many that one of them could be tried again at every look.
    fail(node, ...['a', 'b', 'c', 'd', 'e', 'f', 'g'].map((name) => node.create(name)));
    node.cycle.start();
    await node.under.scheduler.advance(4 * CYCLE_MS);
    expect(failures(node)).toBeGreaterThan(100);
    expect(node.completed(DEFAULT)).toBeGreaterThanOrEqual(4);
  });

  it('has a turn for each while another node keeps coming and going, also for one that has failed', async () => {
    const node = await RepairingNode.open(2);
    const [orders, users] = [node.create('orders'), node.create('users')];
    fail(node, users);
    node.cycle.start();
    await node.under.scheduler.advance(0.49 * CYCLE_MS);
    fail(node);
    node.upMs = 0;
    // Until the one that has failed is due.
    await node.under.scheduler.advance(0.02 * CYCLE_MS);
    expect(node.completed(DEFAULT)).toBeGreaterThan(5);
    expect(node.completed(orders)).toBeGreaterThan(5);
    expect(node.completed(users)).toBeGreaterThan(0);
  });

  it('goes on with the others when one begins to fail, and with that one when it can', async () => {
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
