import { describe, expect, it } from 'vitest';
import { tokenOf } from '../../../src/core/ring/token.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { SHARD_FOLDER } from '../../../src/node/store/store.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster, text } from '../../support/cluster/booted-cluster.js';

const KEY = 'k';

function corrupt(cluster: BootedCluster, name: string): void {
  const bytes = utf8Encode(KEY);
  const dataKey = encodeDataKey({ namespace: 1, token: tokenOf(bytes), key: bytes });
  cluster.machine(name).disk.damage(SHARD_FOLDER, dataKey, (record) => {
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
