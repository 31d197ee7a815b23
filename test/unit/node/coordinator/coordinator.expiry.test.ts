import { beforeEach, describe, expect, it } from 'vitest';
import type { CoordinatingNode } from './coordinating-node.js';
import { exists, failed, get, put, read, written } from '../../../support/coordinator/requests.js';
import { TestCluster } from './test-cluster.js';

let cluster: TestCluster;
let n1: CoordinatingNode;
let n2: CoordinatingNode;
let n3: CoordinatingNode;

beforeEach(async () => {
  cluster = await TestCluster.start();
  [n1, n2, n3] = [cluster.node('n1'), cluster.node('n2'), cluster.node('n3')];
});

describe('expiry', () => {
  it('uses the highest watermark among the replies, so that no later read resurrects the value', async () => {
    written(await cluster.run('n1', put('k', 'v', { ttlMs: 3_000, level: 'all' })));
    // n2 is five seconds ahead of the others, and does not know it.
    n2.process.jumpClock(5_000);
    expect(read(await cluster.run('n2', get('k'))).found).toBe(false);
    // n1's clock has not reached the expiry time, but a quorum has stored that it passed.
    expect(n1.process.wallMs()).toBeLessThan(
      read(await cluster.run('n2', get('k'))).expiresAtMs ?? 0,
    );
    for (const level of ['quorum', 'all'])
      for (const name of ['n1', 'n2', 'n3'])
        expect(read(await cluster.run(name, get('k', level))).found, `${level} by ${name}`).toBe(
          false,
        );
  });

  it("by the coordinator's clock is propagated to the others before the response", async () => {
    written(await cluster.run('n1', put('k', 'v', { ttlMs: 3_000, level: 'all' })));
    n3.process.jumpClock(5_000);
    // The quorum of n1 and n3 finds the value expired by n3's clock alone.
    n3.believes.set(n2.id, 'suspect');
    const first = read(await cluster.run('n3', get('k', 'quorum', { trace: true })));
    expect(first.found).toBe(false);
    expect(first.trace?.steps.map(({ node, what }) => `${node} ${what}`)).toContain('n1 clock');
    // The quorum of n1 and n2 must not find it, although the coordinator n2 took no part in the
    // first read.
    n2.believes.set(n3.id, 'down');
    expect(read(await cluster.run('n2', get('k'))).found).toBe(false);
  });

  it('fails the read if it cannot be propagated to enough replicas', async () => {
    written(await cluster.run('n1', put('k', 'v', { ttlMs: 3_000, level: 'all' })));
    n3.process.jumpClock(5_000);
    n3.believes.set(n2.id, 'down');
    let calls = 0;
    n1.intercept = () => {
      calls += 1;
      return calls > 1;
    };
    const error = failed(await cluster.run('n3', get('k'), 300));
    expect(error.code).toBe('KV_READ_TIMEOUT');
    expect(error.message).toContain('the value has expired by one clock');
  });

  it('needs one write-back for all values that have expired by then', async () => {
    for (const key of ['a', 'b'])
      written(await cluster.run('n1', put(key, 'v', { ttlMs: 1_000, level: 'all' })));
    await cluster.scheduler.advance(1_100);
    const writesBack = async (key: string): Promise<boolean | undefined> => {
      const { trace } = read(await cluster.run('n1', get(key, 'quorum', { trace: true })));
      return trace?.steps.some(({ what }) => what === 'clock');
    };
    expect([await writesBack('a'), await writesBack('b')]).toEqual([true, false]);
  });

  it('is stored before it is confirmed, although a lower watermark was being written', async () => {
    const nowMs = n1.process.wallMs();
    const stored = [1_000, 2_000, 1_500].map(async (aheadMs) => {
      await n1.expiry.raiseWatermark(nowMs + aheadMs);
      return n1.expiry.watermarkMs() - nowMs;
    });
    expect(await cluster.scheduler.settle(Promise.all(stored), 1_000)).toEqual([
      1_000, 2_000, 2_000,
    ]);
  });

  it('also applies to `exists`, and causes no digest mismatch', async () => {
    written(await cluster.run('n1', put('k', 'v', { ttlMs: 1_000, level: 'all' })));
    expect(read(await cluster.run('n1', exists('k'))).found).toBe(true);
    await cluster.scheduler.advance(1_001);
    expect(read(await cluster.run('n1', exists('k'))).found).toBe(false);
    expect(read(await cluster.run('n1', get('k'))).value).toBeUndefined();
    expect(n1.metrics.value('kv_read_repairs_total')).toBe(0);
  });
});
