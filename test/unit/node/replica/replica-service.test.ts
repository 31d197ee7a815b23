import { beforeEach, describe, expect, it } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import type {
  DataReply,
  DataRequest,
  ReadRequest,
  WriteRequest,
} from '../../../../src/core/messages.js';
import { purgePolicyOf } from '../../../../src/core/repair/purge-policy.js';
import { DEFAULT_SETTINGS } from '../../../../src/core/settings.js';
import { encodeDataKey } from '../../../../src/core/version/data-key.js';
import { encodeRecord } from '../../../../src/core/version/record-codec.js';
import type { Version } from '../../../../src/core/version/version.js';
import { Replica } from '../../../../src/node/replica/replica-service.js';
import { assert } from '../../../../src/stdx/assert.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../../src/store/format.js';
import { version } from '../../../support/coordinator/requests.js';
import type { CoordinatingNode } from '../coordinator/coordinating-node.js';
import { TestCluster } from '../coordinator/test-cluster.js';

let cluster: TestCluster;
let n1: CoordinatingNode;

beforeEach(async () => {
  cluster = await TestCluster.start();
  n1 = cluster.node('n1');
});

type ReceivedRequest =
  | ({ readonly kind: 'read' } & Partial<ReadRequest>)
  | ({ readonly kind: 'write'; readonly record: Uint8Array } & Partial<WriteRequest>);

/** Sends a request to n1's replica, as a peer would. Time passes only while the scheduler runs. */
function begin(
  request: ReceivedRequest,
  remainingMs = 1_000,
  replica: Pick<Replica, 'handle'> = n1.replica,
): Promise<DataReply> {
  const common = { epoch: cluster.state.epoch, namespace: 1, key: utf8Encode('k') };
  const whole: DataRequest =
    request.kind === 'read'
      ? { ...common, mode: 'value', stamp: { ms: 0, logical: 0 }, ...request }
      : { ...common, repair: false, ...request };
  return new Promise((resolve) => {
    replica.handle(whole, remainingMs, resolve);
  });
}

async function call(
  request: ReceivedRequest,
  remainingMs?: number,
  replica?: Replica,
): Promise<DataReply> {
  return await cluster.scheduler.settle(begin(request, remainingMs, replica), 10_000);
}

function recordOf(at: Version, value = 'v', key = 'k'): Uint8Array {
  const dataKey = encodeDataKey({
    namespace: 1,
    token: cluster.tokenOf(key),
    key: utf8Encode(key),
  });
  return encodeRecord(dataKey, { version: at, tombstone: false, value: utf8Encode(value) });
}

describe('a write with a version as old as the tombstone purge age', () => {
  const nowMs = 20 * 24 * 3_600_000;
  const oldest = nowMs - purgePolicyOf(DEFAULT_SETTINGS).forgottenAgeMs;
  let knownMs: number | undefined;

  beforeEach(() => {
    knownMs = nowMs;
  });

  async function write(at: number, rest: Partial<WriteRequest> = {}): Promise<DataReply> {
    const { id: ownId, process: clock, store, hlc, expiry, metadata } = n1;
    const replica = new Replica({
      ownId,
      clock,
      store,
      hlc,
      expiry,
      metadata,
      nowMs: () => knownMs,
    });
    const record = recordOf(version(at));
    return await call({ kind: 'write', record, ...rest }, 1_000, replica);
  }

  it('is superseded by a version new enough for even the slowest retry to succeed', async () => {
    const reply = await write(oldest);
    assert(reply.kind === 'superseded', 'the version is too old');
    expect(reply.version.ms).toBeLessThan(nowMs);
    expect(await call({ kind: 'read' })).toMatchObject({ record: undefined });
    knownMs = nowMs + LIMITS.clientTotalMs;
    expect(await write(reply.version.ms + 1)).toMatchObject({ kind: 'written' });
  });

  it('is accepted if it is one millisecond newer', async () => {
    expect(await write(oldest + 1)).toMatchObject({ kind: 'written' });
  });

  it('is accepted as a hint or a repair', async () => {
    expect(await write(oldest - 1, { background: true })).toMatchObject({ kind: 'written' });
    expect(await write(oldest, { repair: true })).toMatchObject({ kind: 'written' });
  });

  it('is accepted while the node does not know the time', async () => {
    knownMs = undefined;
    expect(await write(oldest)).toMatchObject({ kind: 'written' });
  });
});

describe('a replica', () => {
  it('stores a write, and returns the record or its digest', async () => {
    const record = recordOf(version(5_000));
    expect(await call({ kind: 'write', record })).toMatchObject({ kind: 'written' });
    expect(await call({ kind: 'read' })).toMatchObject({ kind: 'value', record });
    const digest = { version: version(5_000), tombstone: false, sizeBytes: 1 };
    expect(await call({ kind: 'read', mode: 'digest' })).toMatchObject({ kind: 'digest', digest });
    expect(await call({ kind: 'write', record })).toMatchObject({ kind: 'written' });
    expect(await call({ kind: 'write', record: recordOf(version(4_000)) })).toMatchObject({
      kind: 'superseded',
      version: version(5_000),
    });
  });

  it('merges the clocks of requests and records, and includes its own in replies', async () => {
    const ahead = n1.process.wallMs() + 5_000;
    const read = await call({ kind: 'read', stamp: { ms: ahead, logical: 7 } });
    expect(read).toMatchObject({ kind: 'value', stamp: { ms: ahead, logical: 7 } });
    const written = await call({ kind: 'write', record: recordOf(version(ahead + 100)) });
    expect(written).toMatchObject({ kind: 'written', stamp: { ms: ahead + 100 } });
    expect(n1.hlc.issue().ms).toBeGreaterThanOrEqual(ahead + 100);
  });

  it('does not let a corrupt record advance its clock', async () => {
    const before = n1.hlc.read();
    const record = recordOf(version(before.ms + 1_000_000));
    record[record.length - 1]! ^= 1;
    expect(await call({ kind: 'write', record })).toMatchObject({
      kind: 'failed',
      code: 'KV_CORRUPT',
    });
    expect(n1.hlc.read().ms).toBeLessThan(before.ms + 1_000);
  });

  it('fences a plan only if it is older than the last placement change', async () => {
    const { placementEpoch, epoch } = cluster.state;
    expect(placementEpoch).toBeLessThan(epoch);
    expect(await call({ kind: 'read', epoch: placementEpoch })).toMatchObject({ kind: 'value' });
    expect(await call({ kind: 'read', epoch: placementEpoch - 1 })).toEqual({
      kind: 'fenced',
      epoch,
    });
    const record = recordOf(version(5_000));
    expect(await call({ kind: 'write', epoch: placementEpoch - 1, record })).toEqual({
      kind: 'fenced',
      epoch,
    });
    expect(await cluster.copyOn('n1', 'k')).toBe('missing');
  });

  it('fences keys that it does not own and namespaces that do not exist', async () => {
    cluster = await TestCluster.start({ nodes: 5 });
    n1 = cluster.node('n1');
    const foreign = Array.from({ length: 100 }, (_, i) => `key-${i}`).find(
      (key) => !cluster.ownersOf(key).includes('n1'),
    );
    expect(await call({ kind: 'read', key: utf8Encode(foreign ?? '') })).toMatchObject({
      kind: 'fenced',
    });
    expect(await call({ kind: 'read', namespace: 77 })).toMatchObject({ kind: 'fenced' });
  });

  it('catches up with a newer plan before checking it, and fails if that takes too long', async () => {
    const next = cluster.without('n3');
    const record = recordOf(version(5_000));
    const request = { kind: 'write', epoch: next.epoch, record } as const;
    expect(await call(request, 200)).toMatchObject({ kind: 'failed', code: 'KV_EPOCH_CHANGED' });
    expect(await cluster.copyOn('n1', 'k')).toBe('missing');
    const pending = begin(request);
    cluster.publish(next, ['n1']);
    const reply = await cluster.scheduler.settle(pending, 1_000);
    expect(reply).toMatchObject({ kind: 'written' });
  });

  it('fences requests that were in flight when the owners changed', async () => {
    n1.diskHeld = Promise.resolve();
    const writing = begin({ kind: 'write', record: recordOf(version(5_000)) });
    const reading = begin({ kind: 'read' });
    const next = cluster.without('n3');
    cluster.publish(next, ['n1']);
    const fenced = { kind: 'fenced', epoch: next.epoch };
    expect(await cluster.scheduler.settle(writing, 1_000)).toEqual(fenced);
    expect(await cluster.scheduler.settle(reading, 1_000)).toEqual(fenced);
  });

  it('drops a request that expired before it started', async () => {
    const record = recordOf(version(5_000));
    expect(await call({ kind: 'write', record }, 0)).toMatchObject({
      kind: 'failed',
      code: 'timeout',
    });
    expect(await cluster.copyOn('n1', 'k')).toBe('missing');
  });

  it('drops a write that expired while waiting for the disk', async () => {
    let release = (): void => undefined;
    n1.diskHeld = new Promise((resolve) => {
      release = resolve;
    });
    const slow = begin({ kind: 'write', record: recordOf(version(5_000)) });
    await cluster.scheduler.advance(10);
    // This write waits for the first write's batch and for the reads in progress.
    const waiting = begin({ kind: 'write', record: recordOf(version(6_000)) }, 100);
    await cluster.scheduler.advance(150);
    n1.diskHeld = undefined;
    release();
    await cluster.scheduler.advance(10);
    expect(await slow).toMatchObject({ kind: 'written' });
    expect(await waiting).toMatchObject({ kind: 'failed' });
    expect(await cluster.copyOn('n1', 'k')).toMatchObject({ version: version(5_000) });
  });

  it('in an unopened cluster reports keys as missing and rejects writes', async () => {
    cluster = await TestCluster.start({ opened: false });
    n1 = cluster.node('n1');
    await cluster.plant('n1', 'k', { version: version(5_000), value: 'v' });
    expect(await call({ kind: 'read' })).toMatchObject({ kind: 'value', record: undefined });
    expect(await call({ kind: 'read', mode: 'digest' })).toMatchObject({
      kind: 'digest',
      digest: undefined,
    });
    const record = recordOf(version(5_000));
    expect(await call({ kind: 'write', record })).toMatchObject({
      kind: 'failed',
      code: 'KV_NOT_READY',
    });
  });

  it('rejects oversized keys, and leaves the value limit to the coordinator', async () => {
    const key = 'k'.repeat(LIMITS.keyBytes + 1);
    const long = recordOf(version(5_000), 'v', key);
    expect(await call({ kind: 'write', key: utf8Encode(key), record: long })).toMatchObject({
      kind: 'failed',
      code: 'KV_KEY_INVALID',
    });
    const large = recordOf(version(5_000), 'x'.repeat(DEFAULT_SETTINGS.valueBytesMax + 7));
    expect(await call({ kind: 'write', record: large })).toMatchObject({
      kind: 'written',
    });
  });

  it('distinguishes a corrupt record from a missing one, and lets only a repair replace it', async () => {
    await cluster.plant('n1', 'k', { version: version(5_000), value: 'v' });
    cluster.damage('n1', 'k');
    expect(await call({ kind: 'read' })).toEqual({ kind: 'corrupt' });
    const record = recordOf(version(6_000));
    expect(await call({ kind: 'write', record })).toEqual({ kind: 'corrupt' });
    expect(await call({ kind: 'write', record, repair: true })).toMatchObject({ kind: 'written' });
    expect(await call({ kind: 'read' })).toMatchObject({ kind: 'value', record });
  });

  it('acknowledges a repair that is older than its record', async () => {
    await cluster.plant('n1', 'k', { version: version(5_000), value: 'v' });
    const record = recordOf(version(4_000));
    expect(await call({ kind: 'write', record, repair: true })).toMatchObject({ kind: 'written' });
    expect(await cluster.copyOn('n1', 'k')).toMatchObject({ version: version(5_000) });
  });

  it('acknowledges no writes after its disk fails', async () => {
    n1.disk.failWrites(SHARD_FOLDER);
    for (let i = 0; i < 2; i++)
      expect(await call({ kind: 'write', record: recordOf(version(5_000 + i)) })).toMatchObject({
        kind: 'failed',
        code: 'KV_STORE_FAILED',
      });
    expect(n1.notReady?.code).toBe('KV_STORE_FAILED');
  });
});
