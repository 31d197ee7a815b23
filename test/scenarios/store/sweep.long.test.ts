import { describe, expect, it } from 'vitest';
import { tokenOf } from '../../../src/core/ring/token.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { decodeRecord } from '../../../src/core/version/record-codec.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { BootedCluster, text } from '../../support/cluster/booted-cluster.js';

const NODES = ['n1', 'n2', 'n3'];
/** Covers the skew bound, one attempt and one sweep. */
const SWEPT_MS = 20_000;

/** Returns each node's state for a key: the value length, `tombstone` or `none`. */
function copies(cluster: BootedCluster, key: string): readonly (number | string)[] {
  const bytes = utf8Encode(key);
  const { namespaces } = cluster.view('n1').metadata;
  const dataKey = encodeDataKey({
    namespace: namespaces[0]!.id,
    token: tokenOf(bytes),
    key: bytes,
  });
  return NODES.map((name) => {
    const value = cluster.machine(name).disk.valueOf(SHARD_FOLDER, dataKey);
    const record = value === undefined ? undefined : decodeRecord(dataKey, value);
    if (typeof record !== 'object') return 'none';
    return record.tombstone ? 'tombstone' : record.value.length;
  });
}

describe('a value with a TTL', () => {
  it('is swept by every replica after expiry, reads as absent, and can be rewritten', async () => {
    const cluster = await BootedCluster.of(3, 21);
    const { client } = cluster.client('c1');
    await cluster.run(
      client.put(utf8Encode('k'), utf8Encode('12345'), { level: 'all', ttlMs: 2_000 }),
    );
    expect(copies(cluster, 'k')).toEqual([5, 5, 5]);
    await cluster.scheduler.advance(2_000 + SWEPT_MS);
    expect(copies(cluster, 'k')).toEqual(['tombstone', 'tombstone', 'tombstone']);
    expect((await cluster.run(client.get(utf8Encode('k'), { level: 'all' }))).found).toBe(false);
    await cluster.run(client.put(utf8Encode('k'), utf8Encode('again'), { level: 'all' }));
    expect(text(await cluster.run(client.get(utf8Encode('k'), { level: 'all' })))).toBe('again');
    expect(copies(cluster, 'k')).toEqual([5, 5, 5]);
  });

  it('reads as absent if only some replicas have swept it, and the replicas converge', async () => {
    const cluster = await BootedCluster.of(3, 22);
    const { client } = cluster.client('c1');
    cluster.kill('n3');
    await cluster.run(client.put(utf8Encode('k'), utf8Encode('12345'), { ttlMs: 2_000 }));
    await cluster.scheduler.advance(2_000 + SWEPT_MS);
    await cluster.start('n3');
    await cluster.scheduler.advance(10_000);
    const read = await cluster.run(client.get(utf8Encode('k'), { level: 'all' }));
    expect(read.found).toBe(false);
    expect(copies(cluster, 'k')).toEqual(['tombstone', 'tombstone', 'tombstone']);
  });

  it('is not swept early by a node whose clock is an hour ahead', async () => {
    const cluster = await BootedCluster.of(3, 23);
    const { client } = cluster.client('c1');
    await cluster.run(
      client.put(utf8Encode('k'), utf8Encode('12345'), { level: 'all', ttlMs: 600_000 }),
    );
    cluster.stepClock('n2', 3_600_000);
    await cluster.scheduler.advance(120_000);
    expect(copies(cluster, 'k')).toEqual([5, 5, 5]);
    expect(text(await cluster.run(client.get(utf8Encode('k'))))).toBe('12345');
  });
});
