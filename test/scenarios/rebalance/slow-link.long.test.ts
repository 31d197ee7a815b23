import { describe, expect, it } from 'vitest';
import { keysOf, LinkedCentres, VALUE_BYTES, WEST } from '../../support/cluster/linked-centres.js';

const KEYS = keysOf(300);
const BYTES_PER_MS = 50;

describe('a copy to another data centre over a slow link', () => {
  it('crosses once, fills the link, and lets clients use it', async () => {
    const cluster = await LinkedCentres.open(6);
    const { scheduler } = cluster;
    await cluster.create('app', { replication: { east: 3 } });
    await cluster.writeAll(KEYS, { namespace: 'app', level: 'all' });
    cluster.limitLink(BYTES_PER_MS);
    const startMs = scheduler.nowMs();
    const copies = await cluster.copiesDuring(KEYS, async () => {
      const replication = { east: 3, west: 3 };
      const change = { action: 'replicate', namespace: 'app', replication } as const;
      await cluster.change('n1', change, { commit: true, checks: 'skip' });
      await scheduler.advance(20_000);
      await cluster.execute('n1', { kind: 'get', key: 'k', level: 'all' });
      await cluster.planEnds();
    });
    for (const name of WEST) expect(cluster.keysOn(name)).toHaveLength(KEYS.length);
    expect(copies).toBeLessThan(1.3);
    expect(scheduler.nowMs() - startMs).toBeLessThan(
      (1.4 * KEYS.length * VALUE_BYTES) / BYTES_PER_MS,
    );
  });
});
