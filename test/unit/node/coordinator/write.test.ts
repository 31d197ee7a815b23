import { beforeEach, describe, expect, it } from 'vitest';
import { writeWarnings } from '../../../../src/cli/output/results.js';
import { LIMITS } from '../../../../src/core/limits.js';
import { compareVersions } from '../../../../src/core/version/version.js';
import type { CoordinatingNode } from './coordinating-node.js';
import {
  failed,
  get,
  put,
  read,
  remove,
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

describe('a write', () => {
  it('is sent to all replicas and read back, from any coordinator', async () => {
    const { acks, warnings } = written(await cluster.run('n1', put('k', 'v', { level: 'all' })));
    expect(acks.toSorted()).toEqual(['n1', 'n2', 'n3']);
    expect(warnings).toEqual([]);
    for (const name of ['n1', 'n2', 'n3'])
      expect(text(read(await cluster.run(name, get('k', 'one'))).value)).toBe('v');
  });

  it('is acknowledged at its level without waiting for the other replicas', async () => {
    n2.intercept = () => true;
    n3.intercept = () => true;
    expect(written(await cluster.run('n1', put('k', 'v', { level: 'one' }))).acks).toEqual(['n1']);
    n3.intercept = undefined;
    const acks = written(await cluster.run('n1', put('k', 'w'))).acks;
    expect(acks.toSorted()).toEqual(['n1', 'n3']);
  });

  it('is rejected before it is sent when too few replicas are alive, and names them', async () => {
    n1.believes.set(n2.id, 'down');
    n1.believes.set(n3.id, 'down');
    const error = failed(await cluster.run('n1', put('k', 'v')));
    expect(error).toMatchObject({ code: 'KV_UNAVAILABLE', outcome: 'not_applied' });
    expect(error.message).toBe(
      'unavailable: write needs 2 of 3 replicas, 1 is alive (n1 alive, n2 down, n3 down)',
    );
    expect(error.replicas.map(({ node, state }) => `${node} ${state}`).toSorted()).toEqual([
      'n1 up',
      'n2 down',
      'n3 down',
    ]);
    expect(n1.served).toEqual([]);
    expect(written(await cluster.run('n1', put('k', 'v', { level: 'one' }))).acks).toEqual(['n1']);
    expect(n2.served.concat(n3.served)).toEqual([]);
  });

  it('immediately treats a replica with a broken connection as not alive', async () => {
    await cluster.run('n1', put('k', 'v'));
    cluster.network.kill(n2.process);
    cluster.network.kill(n3.process);
    await cluster.scheduler.advance(5);
    const error = failed(await cluster.run('n1', put('k', 'w')));
    expect(error.code).toBe('KV_UNAVAILABLE');
    expect(error.message).toContain('n2 unreachable');
  });

  it('reports on timeout which replicas confirmed, and that it may still apply', async () => {
    n2.intercept = () => true;
    n3.intercept = () => true;
    const before = cluster.scheduler.nowMs();
    const error = failed(await cluster.run('n1', put('k', 'v'), 500));
    expect(cluster.scheduler.nowMs() - before).toBeLessThanOrEqual(500 + LIMITS.timerStepMs);
    expect(error).toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'unknown' });
    expect(error.message).toMatch(
      /quorum needs 2 of 3 replicas, 1 confirmed \(.*n2 no answer in 500ms/,
    );
    expect(error.message).toContain('it may still apply');
    expect(error.replicas.filter(({ state }) => state === 'ok').map(({ node }) => node)).toEqual([
      'n1',
    ]);
  });

  it('fails before its deadline when the replies rule out success', async () => {
    for (const node of [n2, n3])
      node.intercept = (_request, done) => {
        done({ kind: 'failed', code: 'KV_STORE_FAILED', message: 'disk' });
        return true;
      };
    const before = cluster.scheduler.nowMs();
    expect(failed(await cluster.run('n1', put('k', 'v'))).code).toBe('KV_WRITE_TIMEOUT');
    expect(cluster.scheduler.nowMs() - before).toBeLessThan(50);
  });

  it('fails as overloaded when queues reject it, and reports whether it may have applied', async () => {
    const refuse: CoordinatingNode['intercept'] = (_request, done) => {
      done({ kind: 'failed', code: 'KV_OVERLOADED', message: 'full' });
      return true;
    };
    n2.intercept = refuse;
    n3.intercept = refuse;
    const partly = failed(await cluster.run('n1', put('k', 'v')));
    expect(partly).toMatchObject({ code: 'KV_OVERLOADED', outcome: 'unknown' });
    const single = await TestCluster.start({ nodes: 1 });
    single.node('n1').intercept = refuse;
    const refused = failed(await single.run('n1', put('k', 'v')));
    expect(refused).toMatchObject({ code: 'KV_OVERLOADED', outcome: 'not_applied' });
  });

  it('keeps the version that its client chose', async () => {
    const chosen = version(n1.process.wallMs() + 100);
    expect(written(await cluster.run('n1', put('k', 'v', { version: chosen }))).version).toEqual(
      chosen,
    );
  });

  it("is rejected if its version is too far ahead of the coordinator's clock", async () => {
    const far = version(n1.process.wallMs() + 10_001);
    expect(failed(await cluster.run('n1', put('k', 'v', { version: far }))).code).toBe(
      'KV_CLOCK_SKEW',
    );
    const near = version(n1.process.wallMs() + 9_000);
    written(await cluster.run('n1', put('k', 'v', { version: near })));
  });

  it('is idempotent when retried with the same version', async () => {
    const chosen = version(n1.process.wallMs());
    const request = put('k', 'v', { version: chosen });
    written(await cluster.run('n1', request));
    expect(written(await cluster.run('n2', request)).version).toEqual(chosen);
  });

  it('counts its time to live from its own timestamp', async () => {
    const { version: at } = written(await cluster.run('n1', put('k', 'v', { ttlMs: 5_000 })));
    expect(read(await cluster.run('n1', get('k'))).expiresAtMs).toBe(at.ms + 5_000);
    for (const ttlMs of [0, 1.5, 2 ** 48 - at.ms, 2 ** 53])
      expect(failed(await cluster.run('n1', put('k', 'v', { ttlMs }))).code).toBe('KV_USAGE');
  });

  it('that deletes leaves a tombstone that shadows older versions', async () => {
    await cluster.run('n1', put('k', 'v'));
    written(await cluster.run('n2', remove('k')));
    expect(read(await cluster.run('n3', get('k'))).found).toBe(false);
  });

  it('warns of missing replicas if the cluster is smaller than the replication factor', async () => {
    const small = await TestCluster.start({ nodes: 2 });
    const { warnings } = written(await small.run('n1', put('k', 'v')));
    expect(warnings).toEqual([
      expect.stringContaining('the cluster has only 2 nodes, so each key has 2 of 3'),
    ]);
  });

  it('gives that warning its own code, whatever the data centre is called', async () => {
    const dcs = ['a', 'a', 'a', 'siblings'];
    const uneven = await TestCluster.start({ nodes: 4, dcs });
    const result = written(await uneven.run('n1', put('k', 'v')));
    expect(result.warningCodes).toEqual(['KV_FEWER_COPIES']);
    expect(writeWarnings([result])).toMatchObject([{ code: 'KV_FEWER_COPIES' }]);
  });

  it('names the data centre that has too few nodes', async () => {
    const uneven = await TestCluster.start({ nodes: 5, dcs: ['a', 'a', 'a', 'b', 'b'] });
    const { warnings } = written(await uneven.run('n1', put('k', 'v')));
    expect(warnings).toEqual([
      expect.stringContaining('b has only 2 nodes, so each key has 2 of 3'),
    ]);
  });

  it('opens the cluster first, once', async () => {
    const fresh = await TestCluster.start({ opened: false });
    expect(read(await fresh.run('n1', get('k'))).found).toBe(false);
    written(await fresh.run('n1', put('k', 'v')));
    written(await fresh.run('n1', put('k', 'w')));
    expect(fresh.node('n1').metadata.opened).toBe(1);
    expect(text(read(await fresh.run('n2', get('k'))).value)).toBe('w');
  });
});

describe('a superseded write', () => {
  const ahead = (node: CoordinatingNode): ReturnType<typeof version> =>
    version(node.process.wallMs() + 400);

  it('with a coordinator version is restamped above the newer version, and wins', async () => {
    const newer = ahead(n1);
    for (const name of ['n1', 'n2', 'n3'])
      await cluster.plant(name, 'k', { version: newer, value: 'a' });
    const result = written(await cluster.run('n1', put('k', 'b', { ttlMs: 1_000 })));
    expect(compareVersions(result.version, newer)).toBeGreaterThan(0);
    const found = read(await cluster.run('n2', get('k')));
    expect(text(found.value)).toBe('b');
    expect(found.expiresAtMs).toBe(newer.ms - 400 + 1_000);
    expect(n1.metrics.value('kv_write_restamps_total')).toBe(1);
  });

  it('is not restamped while the other replicas can still meet the level', async () => {
    await cluster.plant('n3', 'k', { version: ahead(n1), value: 'a' });
    n2.intercept = (_request, done) => {
      // Reply after n3.
      n2.process.after(20, () => {
        n2.intercept = undefined;
        n2.replica.handle(_request, 1000, done);
      });
      return true;
    };
    const chosen = version(n1.process.wallMs());
    const result = written(await cluster.run('n1', put('k', 'b', { version: chosen })));
    expect(result.version).toEqual(chosen);
    expect(result.acks.toSorted()).toEqual(['n1', 'n2']);
  });

  it('with a client version fails and returns the highest version seen', async () => {
    const [newer, newest] = [ahead(n1), version(n1.process.wallMs() + 500)];
    await cluster.plant('n2', 'k', { version: newest, value: 'a' });
    await cluster.plant('n3', 'k', { version: newer, value: 'a' });
    const chosen = version(n1.process.wallMs());
    const error = failed(await cluster.run('n1', put('k', 'b', { version: chosen })));
    // n1 applied the write.
    expect(error).toMatchObject({
      code: 'KV_SUPERSEDED',
      outcome: 'unknown',
      supersededBy: newest,
    });
    expect(error.replicas.filter(({ state }) => state === 'superseded')).toHaveLength(2);
    expect(n1.metrics.value('kv_write_superseded_total')).toBe(1);
    expect(n1.metrics.value('kv_write_restamps_total')).toBe(0);
    const again = version(newest.ms + 1);
    expect(written(await cluster.run('n1', put('k', 'b', { version: again }))).version).toEqual(
      again,
    );
  });

  it('with a client version is not applied if every contacted replica rejected it', async () => {
    const single = await TestCluster.start({ nodes: 1 });
    const node = single.node('n1');
    await single.plant('n1', 'k', { version: ahead(node), value: 'a' });
    const chosen = version(node.process.wallMs());
    expect(failed(await single.run('n1', put('k', 'b', { version: chosen })))).toMatchObject({
      code: 'KV_SUPERSEDED',
      outcome: 'not_applied',
      supersededBy: ahead(node),
    });
    expect(text(read(await single.run('n1', get('k'))).value)).toBe('a');
  });

  it('does not wait for a silent replica if restamping can meet the level without it', async () => {
    await cluster.plant('n3', 'k', { version: ahead(n1), value: 'a' });
    n2.intercept = () => true;
    const before = cluster.scheduler.nowMs();
    const result = written(await cluster.run('n1', put('k', 'b')));
    expect(result.acks.toSorted()).toEqual(['n1', 'n3']);
    const took = cluster.scheduler.nowMs() - before;
    expect(took).toBeGreaterThanOrEqual(LIMITS.silentReplicaMs);
    expect(took).toBeLessThan(LIMITS.silentReplicaMs + 10);
  });

  it('with a client version fails early when only a silent replica is pending', async () => {
    await cluster.plant('n3', 'k', { version: ahead(n1), value: 'a' });
    n2.intercept = () => true;
    const before = cluster.scheduler.nowMs();
    const request = put('k', 'b', { version: version(n1.process.wallMs()) });
    expect(failed(await cluster.run('n1', request))).toMatchObject({
      code: 'KV_SUPERSEDED',
      outcome: 'unknown',
    });
    expect(cluster.scheduler.nowMs() - before).toBeLessThan(LIMITS.silentReplicaMs + 10);
  });

  it("is restamped above the newer version, even if that replica's clock is behind it", async () => {
    const newer = version(n1.process.wallMs() + 5_000);
    n2.intercept = (request, done) => {
      n2.intercept = undefined;
      done({ kind: 'superseded', version: newer, stamp: { ms: 0, logical: 0 } });
      return request.kind === 'write';
    };
    n3.intercept = () => true;
    const result = written(await cluster.run('n1', put('k', 'b')));
    expect(compareVersions(result.version, newer)).toBeGreaterThan(0);
  });

  it('is restamped a limited number of times', async () => {
    for (const node of [n2, n3])
      node.intercept = (request, done) => {
        if (request.kind !== 'write') return false;
        const stamp = { ms: node.process.wallMs() + 1000, logical: n2.served.length };
        done({ kind: 'superseded', version: { ...stamp, writerHi: 0, writerLo: 5 }, stamp });
        return true;
      };
    const error = failed(await cluster.run('n1', put('k', 'b')));
    expect(error).toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'unknown' });
    expect(n1.metrics.value('kv_write_restamps_total')).toBe(LIMITS.restamps);
  });
});
