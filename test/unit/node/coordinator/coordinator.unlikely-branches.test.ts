import { beforeEach, describe, expect, it } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import type { CoordinatingNode } from './coordinating-node.js';
import { get, put, read, text, version } from '../../../support/coordinator/requests.js';
import { TestCluster } from './test-cluster.js';

let cluster: TestCluster;
let n1: CoordinatingNode;
let n2: CoordinatingNode;
let n3: CoordinatingNode;

beforeEach(async () => {
  cluster = await TestCluster.start();
  [n1, n2, n3] = [cluster.node('n1'), cluster.node('n2'), cluster.node('n3')];
});

/** Delays every request to a node. */
function slow(node: CoordinatingNode, delayMs: number): void {
  node.intercept = (request, done) => {
    node.process.after(delayMs, () => {
      node.intercept = undefined;
      node.replica.handle(request, 1_000, done);
      slow(node, delayMs);
    });
    return true;
  };
}

describe('a read that treats replicas as silent early', () => {
  it('queries the others and returns the same value', async () => {
    await cluster.run('n1', put('k', 'v', { level: 'all' }));
    for (const node of [n2, n3]) slow(node, 20);
    expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('v');
    expect(n1.metrics.value('kv_read_silent_retries_total')).toBe(0);

    n1.unlikely.choose('coordinator.early-silence');
    expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('v');
    expect(n1.metrics.value('kv_read_silent_retries_total')).toBe(1);
  });

  it('does not fail before its deadline', async () => {
    await cluster.run('n1', put('k', 'v', { level: 'all' }));
    for (const node of [n2, n3]) slow(node, LIMITS.requestMs - 100);
    n1.unlikely.choose('coordinator.early-silence');
    expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('v');
  });
});

describe('a read with delayed read repair', () => {
  const [older, newer] = [version(1_000), version(2_000)];

  beforeEach(async () => {
    await cluster.plant('n1', 'k', { version: older, value: 'old' });
    await cluster.plant('n2', 'k', { version: newer, value: 'new' });
    n1.unlikely.choose('coordinator.late-spread');
  });

  it('responds only after the write-back, so that no later read returns an older value', async () => {
    const startMs = cluster.scheduler.nowMs();
    expect(text(read(await cluster.run('n1', get('k', 'all'))).value)).toBe('new');
    expect(n1.unlikely.taken('coordinator.late-spread')).toBe(1);
    expect(cluster.scheduler.nowMs() - startMs).toBeGreaterThanOrEqual(100);
    const copies = await Promise.all(['n1', 'n2', 'n3'].map((n) => cluster.copyOn(n, 'k')));
    for (const copy of copies) expect(copy).toMatchObject({ version: newer });
  });

  it('sends nothing after it times out', async () => {
    const outcome = await cluster.run('n1', get('k', 'two'), 50);
    expect(outcome).toMatchObject({ code: 'KV_READ_TIMEOUT' });
    await cluster.scheduler.advance(1_000);
    expect(n1.served.filter(({ kind }) => kind === 'write')).toEqual([]);
  });
});

describe('a corrupt record with a delayed heal', () => {
  it('does not count in the meantime, and is eventually replaced', async () => {
    await cluster.run('n1', put('k', 'v', { level: 'all' }));
    cluster.damage('n1', 'k');
    n1.unlikely.choose('coordinator.late-heal', 1);
    expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('v');
    expect(await cluster.copyOn('n1', 'k')).toBe('corrupt');
    const healed = (): boolean => n1.metrics.value('kv_corrupt_copies_healed_total') > 0;
    await cluster.scheduler.until(healed, 1_000);
    expect(await cluster.copyOn('n1', 'k')).toMatchObject({ tombstone: false });
  });
});
