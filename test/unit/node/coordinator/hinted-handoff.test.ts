import { beforeEach, describe, expect, it } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import type { DataReply } from '../../../../src/core/messages.js';
import type { CoordinatingNode } from './coordinating-node.js';
import {
  failed,
  get,
  put,
  remove,
  text,
  version,
  written,
  read,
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

/** Returns the names of the nodes for which the coordinator stored a hint. */
function hintedFor(holder: CoordinatingNode): readonly string[] {
  return holder.hinted.flatMap(({ targets }) =>
    targets.map((id) => cluster.nodes.find((node) => node.id === id)?.name ?? id),
  );
}

function overloaded(done: (reply: DataReply) => void): boolean {
  done({ kind: 'failed', code: 'KV_OVERLOADED', message: 'full' });
  return true;
}

const silent = (): boolean => true;

describe('a hint for a replica', () => {
  it('is stored immediately if a write is acknowledged while the replica is down', async () => {
    n1.believes.set(n3.id, 'down');
    written(await cluster.run('n1', put('k', 'v')));
    expect(hintedFor(n1)).toEqual(['n3']);
    const [hint] = n1.hinted;
    expect(hint).toMatchObject({ token: cluster.tokenOf('k'), namespace: 1 });
  });

  it('that rejected the write is stored once all replicas have replied', async () => {
    n3.intercept = (_request, done) => overloaded(done);
    written(await cluster.run('n1', put('k', 'v')));
    await cluster.scheduler.advance(100);
    expect(hintedFor(n1)).toEqual(['n3']);
  });

  it('that did not reply is stored at the deadline, without delaying the client', async () => {
    n3.intercept = silent;
    const { tookMs } = written(await cluster.run('n1', put('k', 'v')));
    expect(tookMs).toBeLessThan(100);
    await cluster.scheduler.advance(LIMITS.requestMs - 200);
    expect(hintedFor(n1)).toEqual([]);
    await cluster.scheduler.advance(400);
    expect(hintedFor(n1)).toEqual(['n3']);
  });

  it('is stored if the outcome is unknown, but not if the write was definitely rejected', async () => {
    n2.intercept = silent;
    n3.intercept = silent;
    const unknown = failed(await cluster.run('n1', put('k', 'v')));
    expect([unknown.code, unknown.outcome]).toEqual(['KV_WRITE_TIMEOUT', 'unknown']);
    await cluster.scheduler.advance(50);
    expect(hintedFor(n1).toSorted()).toEqual(['n2', 'n3']);

    n1.hinted.length = 0;
    for (const node of [n1, n2, n3]) node.intercept = (_request, done) => overloaded(done);
    const refused = failed(await cluster.run('n1', put('k', 'w', { level: 'one' })));
    expect([refused.code, refused.outcome]).toEqual(['KV_OVERLOADED', 'not_applied']);
    await cluster.scheduler.advance(LIMITS.requestMs + 100);
    expect(hintedFor(n1)).toEqual([]);
  });

  it('is stored if the coordinator stops before the deadline', async () => {
    n3.intercept = silent;
    written(await cluster.run('n1', put('k', 'v')));
    n1.coordinator.close();
    expect(hintedFor(n1)).toEqual(['n3']);
  });

  it('is not stored if the replica has the write or a newer one', async () => {
    written(await cluster.run('n1', put('k', 'v', { level: 'one' })));
    await cluster.scheduler.advance(LIMITS.requestMs + 100);
    expect(hintedFor(n1)).toEqual([]);

    await cluster.run('n3', put('j', 'new', { version: version(9_000_000) }));
    n1.hinted.length = 0;
    failed(await cluster.run('n1', put('j', 'old', { version: version(8_000_000) })));
    await cluster.scheduler.advance(LIMITS.requestMs + 100);
    expect(hintedFor(n1)).toEqual([]);
  });
});

describe('level any', () => {
  it('is acknowledged by one replica like level one', async () => {
    const { acks, warnings } = written(await cluster.run('n1', put('k', 'v', { level: 'any' })));
    expect([acks.length, warnings]).toEqual([1, []]);
    expect(hintedFor(n1)).toEqual([]);
  });

  it('is acknowledged by a durable hint, with a warning, when no replica is alive', async () => {
    for (const node of [n2, n3]) n1.believes.set(node.id, 'down');
    n1.intercept = (_request, done) => overloaded(done);
    const { acks, warnings, warningCodes } = written(
      await cluster.run('n1', put('k', 'v', { level: 'any' })),
    );
    expect(acks).toEqual([]);
    expect(warningCodes).toEqual(['KV_HINTED_ONLY']);
    expect(warnings).toEqual([
      expect.stringMatching(/^no replica has it yet: n1 stored it as a hint for n., n., n.$/),
    ]);
    expect(hintedFor(n1).toSorted()).toEqual(['n1', 'n2', 'n3']);
    const deletion = written(await cluster.run('n1', remove('k', 'any')));
    expect(deletion.acks).toEqual([]);
  });

  it('is acknowledged by a hint at half the timeout when live replicas do not reply', async () => {
    for (const node of [n1, n2, n3]) node.intercept = silent;
    const { tookMs } = written(await cluster.run('n1', put('k', 'v', { level: 'any' })));
    expect(tookMs).toBeGreaterThanOrEqual(LIMITS.requestMs / 2);
    expect(tookMs).toBeLessThan(LIMITS.requestMs);
  });

  it('fails with an unknown outcome when the hint cannot be stored', async () => {
    n1.keepsHints = false;
    for (const node of [n1, n2, n3]) node.intercept = (_request, done) => overloaded(done);
    const error = failed(await cluster.run('n1', put('k', 'v', { level: 'any' })));
    expect(error.outcome).toBe('unknown');
    expect(error.message).toContain('hints could not be stored');
  });

  it('is rejected for reads', async () => {
    expect(failed(await cluster.run('n1', get('k', 'any'))).code).toBe('KV_LEVEL_NOT_HERE');
    written(await cluster.run('n1', put('k', 'v', { level: 'any' })));
    expect(text(read(await cluster.run('n1', get('k', 'all'))).value)).toBe('v');
  });
});
