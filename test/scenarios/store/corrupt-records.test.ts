import { describe, expect, it } from 'vitest';
import { expected } from '../../../src/core/errors.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { BootedCluster, text } from '../../support/cluster/booted-cluster.js';

const KEY = 'k';
const BYTES = utf8Encode(KEY);
const DATA_KEY = encodeDataKey({ namespace: 1, token: tokenOf(BYTES), key: BYTES });

function corrupt(cluster: BootedCluster, name: string): void {
  cluster.machine(name).disk.damage(SHARD_FOLDER, DATA_KEY, (record) => {
    record[record.length - 5]! ^= 1;
    return record;
  });
}

async function trafficOf(cluster: BootedCluster, forMs: number): Promise<number> {
  const before = cluster.network.delivered();
  await cluster.scheduler.advance(forMs);
  return cluster.network.delivered() - before;
}

describe('a key that is corrupt on two of three replicas', () => {
  it('causes little background traffic and is still readable at level one', async () => {
    const cluster = await BootedCluster.of(3, 13);
    await cluster.execute('n1', { kind: 'put', key: KEY, value: 'v', level: 'all' });
    const idle = await trafficOf(cluster, 10_000);

    corrupt(cluster, 'n1');
    corrupt(cluster, 'n2');
    for (const name of ['n1', 'n2', 'n3']) {
      const refused = await cluster.failure(cluster.execute(name, { kind: 'get', key: KEY }));
      expect(refused.code).toBe('KV_CORRUPT');
    }
    // Each node tries twice, with one round trip to at most two replicas. Gossip traffic varies
    // slightly.
    expect(await trafficOf(cluster, 10_000)).toBeLessThan(idle + 100);
    const left = await cluster.execute('n3', { kind: 'get', key: KEY, level: 'one' });
    expect(left.kind === 'read' ? text(left) : undefined).toBe('v');
  });
});

describe('a large value that is corrupt on one replica', () => {
  it.each(['n1', 'n2', 'n3'])('is healed on %s by a read at level all', async (name) => {
    const cluster = await BootedCluster.of(3, 13);
    await cluster.execute('n1', { kind: 'put', key: KEY, value: 'v'.repeat(8192), level: 'all' });
    const stored = () => cluster.machine(name).disk.valueOf(SHARD_FOLDER, DATA_KEY);
    const intact = stored()?.slice();
    corrupt(cluster, name);
    expect(stored()).not.toEqual(intact);

    await cluster.execute('n1', { kind: 'get', key: KEY, level: 'all' }).catch(expected);
    await cluster.scheduler.advance(1_000);

    expect(stored()).toEqual(intact);
  });
});
