import { beforeEach, describe, expect, it } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import type { DataRequest } from '../../../../src/core/messages.js';
import type { CoordinatingNode } from './coordinating-node.js';
import {
  exists,
  failed,
  get,
  put,
  read,
  text,
  version,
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

/** Counts the requests of each kind that the replicas served since the last call. */
function servedSince(nodes: readonly CoordinatingNode[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const { served } of nodes)
    for (const request of served.splice(0)) {
      const what = kindOf(request);
      counts[what] = (counts[what] ?? 0) + 1;
    }
  return counts;
}

function kindOf(request: DataRequest): string {
  if (request.kind === 'read') return request.mode;
  return request.kind === 'write' && request.repair ? 'repair' : request.kind;
}

describe('a read', () => {
  beforeEach(async () => {
    await cluster.run('n1', put('k', 'v', { level: 'all' }));
    for (const { served } of cluster.nodes) served.length = 0;
  });

  it('gets the value from one replica, preferably the local one, and digests up to its level', async () => {
    expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('v');
    expect(n1.served).toMatchObject([{ mode: 'value' }]);
    expect(servedSince(cluster.nodes)).toEqual({ value: 1, digest: 1 });
    await cluster.run('n1', get('k', 'one'));
    expect(servedSince(cluster.nodes)).toEqual({ value: 1 });
    await cluster.run('n1', get('k', 'all'));
    expect(servedSince(cluster.nodes)).toEqual({ value: 1, digest: 2 });
  });

  it('uses only digests to check existence', async () => {
    const found = read(await cluster.run('n1', exists('k')));
    expect(found).toMatchObject({ found: true, value: undefined });
    expect(servedSince(cluster.nodes)).toEqual({ digest: 2 });
  });

  it('of an absent key returns not found', async () => {
    expect(read(await cluster.run('n1', get('other', 'all')))).toMatchObject({
      found: false,
      value: undefined,
      version: undefined,
    });
  });

  it('queries another replica when one fails', async () => {
    n1.intercept = (_request, done) => {
      done({ kind: 'failed', code: 'KV_OVERLOADED', message: 'full' });
      return true;
    };
    expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('v');
    expect(servedSince([n2, n3])).toEqual({ value: 1, digest: 1 });
  });

  it('queries another replica after 50 ms until it has measured replies, and avoids the slow one for a while', async () => {
    n1.intercept = () => true;
    const before = cluster.scheduler.nowMs();
    expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('v');
    const took = cluster.scheduler.nowMs() - before;
    expect(took).toBeGreaterThanOrEqual(LIMITS.silentReplicaMs);
    expect(took).toBeLessThan(LIMITS.silentReplicaMs + 10);
    expect(n1.metrics.value('kv_read_silent_retries_total')).toBe(1);
    const again = cluster.scheduler.nowMs();
    read(await cluster.run('n1', get('k')));
    expect(cluster.scheduler.nowMs() - again).toBeLessThan(5);
    expect(n1.metrics.value('kv_read_silent_retries_total')).toBe(1);
  });

  it('skips a replica that is down or disconnected', async () => {
    n1.believes.set(n2.id, 'down');
    read(await cluster.run('n1', get('k')));
    expect(n2.served).toEqual([]);
    cluster.network.kill(n3.process);
    await cluster.scheduler.advance(5);
    const error = failed(await cluster.run('n1', get('k')));
    expect(error.code).toBe('KV_UNAVAILABLE');
    expect(error.message).toMatch(/^unavailable: read needs 2 of 3 replicas, 1 is alive \(/);
  });

  it('reports on timeout which replicas replied', async () => {
    n2.intercept = () => true;
    n3.intercept = () => true;
    const error = failed(await cluster.run('n1', get('k'), 300));
    expect(error.code).toBe('KV_READ_TIMEOUT');
    expect(error.message).toMatch(/^read timeout: quorum needs 2 of 3 replicas, 1 answered \(/);
    expect(error.replicas.filter(({ state }) => state === 'no answer')).toHaveLength(2);
  });

  it('fails as overloaded when full queues are the cause', async () => {
    for (const node of [n2, n3])
      node.intercept = (_request, done) => {
        done({ kind: 'failed', code: 'KV_OVERLOADED', message: 'full' });
        return true;
      };
    expect(failed(await cluster.run('n1', get('k'))).code).toBe('KV_OVERLOADED');
  });

  it('records every hop when traced', async () => {
    n1.believes.set(n3.id, 'down');
    const { trace } = read(await cluster.run('n1', get('k', 'quorum', { trace: true })));
    expect(trace).toMatchObject({
      operation: 'get',
      coordinator: 'n1',
      coordinatorIsReplica: true,
      level: 'quorum',
      needed: 2,
      replicas: 3,
      outcome: 'ok',
      readRepair: 'none',
    });
    const steps = trace?.steps.map(({ node, what, note }) => `${node} ${what} ${note.slice(0, 4)}`);
    const stamp = n1.hlc.read().ms.toString(16).padStart(12, '0').slice(0, 4);
    expect(steps?.toSorted()).toEqual(
      [`n1 full read ${stamp}`, `n2 digest ${stamp}`, 'n3 read not '].toSorted(),
    );
    expect(read(await cluster.run('n1', get('k'))).trace).toBeUndefined();
  });
});

describe('mismatched replicas', () => {
  const older = version(1_000);
  const newer = version(2_000);

  it('are repaired before the response, as many as the level needs', async () => {
    await cluster.plant('n1', 'k', { version: older, value: 'old' });
    await cluster.plant('n2', 'k', { version: newer, value: 'new' });
    n1.believes.set(n3.id, 'down');
    expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('new');
    const copy = await cluster.copyOn('n1', 'k');
    expect(copy).toMatchObject({ version: newer });
    expect(n1.metrics.value('kv_read_repairs_total')).toBe(1);
    expect(servedSince([n3])).toEqual({});
    expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('new');
    expect(n1.metrics.value('kv_read_repairs_total')).toBe(1);
  });

  it('are also repaired for `exists` and for tombstones', async () => {
    await cluster.plant('n1', 'k', { version: older, value: 'old' });
    await cluster.plant('n2', 'k', { version: newer, value: undefined });
    await cluster.plant('n3', 'k', { version: newer, value: undefined });
    expect(read(await cluster.run('n1', exists('k'))).found).toBe(false);
    expect(await cluster.copyOn('n1', 'k')).toMatchObject({ tombstone: true });
  });

  it('include one that lacks the record', async () => {
    await cluster.plant('n2', 'k', { version: newer, value: 'new' });
    await cluster.plant('n3', 'k', { version: newer, value: 'new' });
    expect(text(read(await cluster.run('n1', get('k', 'all'))).value)).toBe('new');
    expect(await cluster.copyOn('n1', 'k')).toMatchObject({ version: newer });
  });

  it('are repaired through a spare when one rejects the winner', async () => {
    await cluster.plant('n2', 'k', { version: newer, value: 'new' });
    n1.intercept = (request, done) => {
      if (request.kind !== 'write') return false;
      done({ kind: 'failed', code: 'KV_OVERLOADED', message: 'full' });
      return true;
    };
    n1.believes.set(n3.id, 'suspect');
    expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('new');
    expect(await cluster.copyOn('n3', 'k')).toMatchObject({ version: newer });
  });

  it('are repaired through a spare when one is silent', async () => {
    await cluster.plant('n2', 'k', { version: newer, value: 'new' });
    n1.intercept = (request) => request.kind === 'write';
    n1.believes.set(n3.id, 'suspect');
    const before = cluster.scheduler.nowMs();
    expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('new');
    expect(cluster.scheduler.nowMs() - before).toBeLessThan(LIMITS.silentReplicaMs + 15);
    expect(await cluster.copyOn('n3', 'k')).toMatchObject({ version: newer });
  });

  it.each([
    ['by a spare with the same version', 'new'],
    ['by the other two, which lack that version,', 'old'],
  ] as const)('are resolved %s when the newest does not send its value', async (_how, spare) => {
    const copies = { old: version(5_000), new: version(6_000) };
    await cluster.plant('n1', 'q', { version: copies.old, value: 'old' });
    await cluster.plant('n2', 'q', { version: copies.new, value: 'new' });
    await cluster.plant('n3', 'q', { version: copies[spare], value: spare });
    n1.believes.set(n3.id, 'suspect');
    n2.intercept = (request) => request.kind === 'read' && request.mode === 'value';
    const before = cluster.scheduler.nowMs();
    expect(text(read(await cluster.run('n1', get('q'))).value)).toBe(spare);
    expect(cluster.scheduler.nowMs() - before).toBeLessThan(LIMITS.silentReplicaMs + 10);
    expect(n2.served).toMatchObject([{ mode: 'digest' }, { mode: 'value' }]);
  });

  it('are resolved by the other two when the newest goes silent after all were queried', async () => {
    await cluster.plant('n1', 'q', { version: version(5_000), value: 'old' });
    await cluster.plant('n2', 'q', { version: version(6_000), value: 'new' });
    await cluster.plant('n3', 'q', { version: version(5_000), value: 'old' });
    n1.believes.set(n3.id, 'suspect');
    n1.intercept = (request, done) => {
      n1.intercept = undefined;
      n1.process.after(LIMITS.silentReplicaMs + 20, () => {
        n1.replica.handle(request, 1000, done);
      });
      return true;
    };
    n2.intercept = (request) => request.kind === 'read' && request.mode === 'value';
    const before = cluster.scheduler.nowMs();
    expect(text(read(await cluster.run('n1', get('q'))).value)).toBe('old');
    expect(cluster.scheduler.nowMs() - before).toBeLessThan(2 * LIMITS.silentReplicaMs + 15);
    expect(n2.served).toMatchObject([{ mode: 'digest' }, { mode: 'value' }]);
  });

  it('fail the read if they cannot be repaired in time', async () => {
    await cluster.plant('n2', 'k', { version: newer, value: 'new' });
    n1.intercept = (request) => request.kind === 'write';
    n1.believes.set(n3.id, 'down');
    const error = failed(await cluster.run('n1', get('k'), 400));
    expect(error.code).toBe('KV_READ_TIMEOUT');
    expect(error.message).toContain('the replicas differ');
  });

  it('count as repaired if they now hold a newer version', async () => {
    await cluster.plant('n1', 'k', { version: older, value: 'old' });
    await cluster.plant('n2', 'k', { version: newer, value: 'new' });
    const newest = version(3_000);
    n1.intercept = (request, done) => {
      if (request.kind !== 'write') return false;
      n1.intercept = undefined;
      void cluster.beginPlant('n1', 'k', { version: newest, value: 'newest' }).then(() => {
        n1.replica.handle(request, 1000, done);
      });
      return true;
    };
    n1.believes.set(n3.id, 'down');
    expect(text(read(await cluster.run('n1', get('k'))).value)).toBe('new');
    expect(await cluster.copyOn('n1', 'k')).toMatchObject({ version: newest });
  });

  it('are not detected at level one', async () => {
    await cluster.plant('n1', 'k', { version: older, value: 'old' });
    await cluster.plant('n2', 'k', { version: newer, value: 'new' });
    expect(text(read(await cluster.run('n1', get('k', 'one'))).value)).toBe('old');
    expect(servedSince([n2, n3])).toEqual({});
  });
});
