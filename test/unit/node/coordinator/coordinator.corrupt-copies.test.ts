import { beforeEach, describe, expect, it } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import type { CoordinatingNode } from './coordinating-node.js';
import {
  failed,
  get,
  put,
  read,
  text,
  version,
  written,
} from '../../../support/coordinator/requests.js';
import { TestCluster } from './test-cluster.js';

let cluster: TestCluster;
let n1: CoordinatingNode;
let n2: CoordinatingNode;
let n3: CoordinatingNode;

beforeEach(async () => {
  cluster = await TestCluster.start();
  [n1, n2, n3] = [cluster.node('n1'), cluster.node('n2'), cluster.node('n3')];
});

describe('a corrupt record', () => {
  it('does not count, and is replaced from a quorum of the other replicas', async () => {
    await cluster.run('n1', put('k', 'v', { level: 'all' }));
    cluster.damage('n1', 'k');
    expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('v');
    await cluster.scheduler.until(
      () => n1.metrics.value('kv_corrupt_copies_healed_total') === 1,
      1000,
    );
    expect(await cluster.copyOn('n1', 'k')).toMatchObject({ tombstone: false });
  });

  it('found at level one is not replaced from a single replica, which may be stale', async () => {
    const older = version(1_000);
    const newer = version(2_000);
    await cluster.plant('n1', 'k', { version: newer, value: 'new' });
    await cluster.plant('n2', 'k', { version: newer, value: 'new' });
    await cluster.plant('n3', 'k', { version: older, value: 'old' });
    cluster.damage('n1', 'k');
    n1.believes.set(n2.id, 'suspect');
    expect(text(read(await cluster.run('n1', get('k', 'one'))).value)).toBe('old');
    await cluster.scheduler.until(
      () => n1.metrics.value('kv_corrupt_copies_healed_total') === 1,
      1000,
    );
    expect(await cluster.copyOn('n1', 'k')).toMatchObject({ version: newer });
  });

  it('found by a write does not acknowledge it, and is replaced', async () => {
    await cluster.run('n1', put('k', 'v', { level: 'all' }));
    cluster.damage('n3', 'k');
    const { acks } = written(await cluster.run('n1', put('k', 'w')));
    expect(acks).not.toContain('n3');
    await cluster.scheduler.until(
      () => n1.metrics.value('kv_corrupt_copies_healed_total') === 1,
      1000,
    );
    expect(text(read(await cluster.run('n3', get('k', 'one'))).value)).toBe('w');
  });

  it('is dropped if no other replica has the key: it was purged or never reached a quorum', async () => {
    await cluster.plant('n1', 'k', { version: version(1_000), value: 'v' });
    cluster.damage('n1', 'k');
    expect(failed(await cluster.run('n2', get('k', 'all'))).code).toBe('KV_CORRUPT');
    await cluster.scheduler.until(
      () => n2.metrics.value('kv_corrupt_copies_healed_total') === 1,
      1000,
    );
    expect(await cluster.copyOn('n1', 'k')).toBe('missing');
    expect(read(await cluster.run('n2', get('k', 'all'))).value).toBeUndefined();
  });

  it('stays if too few replicas confirm that the key is absent', async () => {
    await cluster.plant('n1', 'k', { version: version(1_000), value: 'v' });
    cluster.damage('n1', 'k');
    for (const one of [n1, n2]) one.believes.set(n3.id, 'down');
    expect(failed(await cluster.run('n2', get('k'))).code).toBe('KV_CORRUPT');
    await cluster.scheduler.advance(1_000);
    expect(await cluster.copyOn('n1', 'k')).toBe('corrupt');
  });

  it('is not dropped if it was replaced in the meantime', async () => {
    await cluster.plant('n1', 'k', { version: version(1_000), value: 'v' });
    cluster.damage('n1', 'k');
    n1.intercept = (request) => {
      if (request.kind === 'discard') cluster.damage('n1', 'k');
      return false;
    };
    expect(failed(await cluster.run('n2', get('k', 'all'))).code).toBe('KV_CORRUPT');
    await cluster.scheduler.advance(1_000);
    expect(await cluster.copyOn('n1', 'k')).toMatchObject({ version: version(1_000) });
  });

  it('is also detected when it was damaged in transit', async () => {
    await cluster.run('n1', put('k', 'v', { level: 'all' }));
    n1.intercept = (request, done) => {
      n1.intercept = undefined;
      n1.replica.handle(request, 1_000, (reply) => {
        if (reply.kind !== 'value' || reply.record === undefined) return;
        const record = reply.record.slice();
        record[20]! ^= 1;
        done({ ...reply, record });
      });
      return true;
    };
    expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('v');
    expect(n1.metrics.value('kv_corrupt_copies_total')).toBe(1);
  });

  it('is named in the error when it makes a read fail', async () => {
    await cluster.run('n1', put('k', 'v', { level: 'all' }));
    cluster.damage('n2', 'k');
    const error = failed(await cluster.run('n1', get('k', 'all')));
    expect(error.code).toBe('KV_CORRUPT');
    expect(error.message).toContain('n2 corrupt');
    await cluster.scheduler.until(
      () => n1.metrics.value('kv_corrupt_copies_healed_total') === 1,
      1000,
    );
    expect(text(read(await cluster.run('n1', get('k', 'all'))).value)).toBe('v');
  });
});

function served(kind: 'read' | 'write'): number {
  return cluster.nodes.flatMap((node) => node.served.filter((request) => request.kind === kind))
    .length;
}

describe('two corrupt replicas out of three', () => {
  beforeEach(async () => {
    await cluster.run('n1', put('k', 'v', { level: 'all' }));
    cluster.damage('n1', 'k');
    cluster.damage('n2', 'k');
  });

  it('do not cause a healing loop: one client read triggers only a few reads', async () => {
    const before = served('read');
    expect(failed(await cluster.run('n1', get('k'))).code).toBe('KV_CORRUPT');
    await cluster.scheduler.advance(1_000);
    // Three reads for the client, and three to heal each of the two records.
    expect(served('read') - before).toBeLessThanOrEqual(9);
    expect(n1.log.lines.length).toBeLessThanOrEqual(4);
  });

  it('are healed only when a client finds them, not when another heal does', async () => {
    n1.believes.set(n2.id, 'suspect');
    expect(text(read(await cluster.run('n1', get('k', 'one'))).value)).toBe('v');
    await cluster.scheduler.advance(1_000);
    expect(n1.metrics.value('kv_corrupt_copies_total')).toBe(2);
    expect(n1.log.lines.map(({ fields }) => fields['node'])).toEqual(['n1', 'n1']);
  });

  it('back off after failed heals, however often a client reads', async () => {
    const reads = 400;
    const before = served('read');
    for (let i = 0; i < reads; i++) {
      await cluster.run('n1', get('k'));
      await cluster.scheduler.advance(100);
    }
    // In 40 s: attempts at 0, 1, 3, 7, 15, 23, 31 and 39 s, for two records, with three reads each.
    expect(served('read') - before).toBeLessThanOrEqual(3 * reads + 8 * 2 * 3);
    expect(n1.log.lines.length).toBeLessThanOrEqual(8 * 2 * 2);
    expect(await cluster.copyOn('n3', 'k')).toMatchObject({ tombstone: false });
  });

  it('are healed by the first read after the maximum backoff, once a quorum is intact', async () => {
    for (let i = 0; i < 40; i++) {
      await cluster.run('n1', get('k'));
      await cluster.scheduler.advance(1_000);
    }
    cluster.damage('n2', 'k');
    await cluster.scheduler.advance(LIMITS.healAgainMaxMs);
    expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('v');
    await cluster.scheduler.until(
      () => n1.metrics.value('kv_corrupt_copies_healed_total') === 1,
      1000,
    );
    expect(await cluster.copyOn('n1', 'k')).toMatchObject({ tombstone: false });
  });
});

describe('a corrupt record that many operations find', () => {
  it('is healed only once', async () => {
    await cluster.run('n1', put('k', 'v', { level: 'all' }));
    cluster.damage('n3', 'k');
    const before = served('write');
    n3.unlikely.choose('coordinator.late-heal');
    const reads = Array.from({ length: 10 }, () => cluster.begin('n3', get('k')));
    for (const result of await cluster.scheduler.settle(Promise.all(reads), 1_000))
      expect(text(read(result).value)).toBe('v');
    await cluster.scheduler.advance(2_000);
    expect(n3.metrics.value('kv_corrupt_copies_total')).toBe(10);
    expect(n3.metrics.value('kv_corrupt_copies_healed_total')).toBe(1);
    expect(served('write') - before).toBe(1);
  });

  it('is healed again immediately if it is corrupted after a heal', async () => {
    await cluster.run('n1', put('k', 'v', { level: 'all' }));
    for (const times of [1, 2, 3]) {
      cluster.damage('n1', 'k');
      expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('v');
      const healed = (): boolean => n1.metrics.value('kv_corrupt_copies_healed_total') === times;
      await cluster.scheduler.until(healed, 500);
    }
  });
});

describe('a corrupt record in one of two data centres', () => {
  const older = { version: version(1_000), value: 'old' };
  const newer = { version: version(2_000), value: 'new' };
  const healed = (name: string): number =>
    cluster.node(name).metrics.value('kv_corrupt_copies_healed_total');

  /** A write at `local-quorum` has reached only n1 and n2. */
  beforeEach(async () => {
    const dcs = ['dc1', 'dc1', 'dc1', 'dc2', 'dc2', 'dc2'];
    cluster = await TestCluster.start({ nodes: 6, dcs });
    for (const name of ['n1', 'n2']) await cluster.plant(name, 'k', newer);
    for (const name of ['n3', 'n4', 'n5', 'n6']) await cluster.plant(name, 'k', older);
    cluster.damage('n1', 'k');
  });

  it('waits for the neighbour that has the write, although the others form a quorum', async () => {
    n1 = cluster.node('n1');
    n1.believes.set(cluster.node('n2').id, 'down');
    await cluster.run('n1', get('k', 'local-one'));
    await cluster.scheduler.advance(10_000);
    expect(healed('n1')).toBe(0);
    n1.believes.set(cluster.node('n2').id, 'up');
    await cluster.run('n1', get('k', 'local-one'));
    await cluster.scheduler.until(() => healed('n1') === 1, 1000);
    expect(await cluster.copyOn('n1', 'k')).toMatchObject({ version: newer.version });
  });

  it('is replaced from the intact replicas if a neighbour is corrupt too', async () => {
    cluster.damage('n3', 'k');
    await cluster.run('n1', get('k', 'local-one'));
    await cluster.scheduler.until(() => healed('n1') >= 1, 1000);
    await cluster.scheduler.advance(1000);
    expect(await cluster.copyOn('n1', 'k')).toMatchObject({ version: newer.version });
  });
});
