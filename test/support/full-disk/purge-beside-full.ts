import { join } from 'node:path';
import { expect } from 'vitest';
import { connect } from '../../../src/client/package-entry.js';
import { eachAtOnce } from '../../../src/stdx/at-once.js';
import { nodeArguments, startNode, whenReady } from '../processes/real-node.js';
import { SmallDisk } from '../processes/small-disk.js';
import { Stage } from '../processes/stage.js';
import { MIB, PATIENCE, type Shape } from './full-node.js';

const EXPIRING = 2_000;
const MISSED = 20;
/** The reserve of that disk is 24 MiB. */
const DISK = { bytes: 128 * MIB, freeBytes: 20 * MIB };
const NAMESPACE = { namespace: 'sessions' };

/**
 * Lets keys expire on three nodes, fills the disk of n3, and writes on without it. All three must
 * purge, and n3 must get the missed writes once it has room. Returns the time until the purge.
 */
export async function checkPurgeBesideFull(mode: Shape['mode']): Promise<number> {
  const stage = new Stage();
  try {
    const disk = await SmallDisk.mount(stage, 'disk', DISK.bytes);
    const n1 = await startNode(stage, 'n1', ['--init']);
    const joining = ['--join', n1.ready.listen];
    const n2 = await startNode(stage, 'n2', joining);
    const flags = ['--data-dir', join(disk.dir, 'n3'), ...joining];
    const n3 = await whenReady(stage, 'n3', disk.kv(nodeArguments(stage, 'n3', flags)));
    for (const line of [
      'cluster settings --hint-window 10s --tombstone-grace 1m',
      `namespace create sessions --mode ${mode}`,
    ])
      expect(await stage.command([...line.split(' '), '-e', n1.ready.listen])).toMatchObject({
        code: 0,
      });
    const client = await connect({ endpoints: [n1.ready.listen], timeoutMs: 60_000 });
    const put = (prefix: string, count: number, ttlMs?: number) =>
      eachAtOnce([...Array(count).keys()], 64, async (at) => {
        await client.put(`${prefix}${at}`, 'v', { ttlMs, ...NAMESPACE });
      });
    const usageOn = async ({ client: endpoint }: typeof n1) => {
      const { namespaces } = await client.askNode(endpoint, (node, ms) => node.tombstones(ms));
      return namespaces.find(({ namespace }) => namespace === 'sessions')?.tombstones;
    };
    const tombstones = () => Promise.all([n1, n2, n3].map(usageOn));
    try {
      await put('ended', EXPIRING, 1_000);
      await expect.poll(tombstones, PATIENCE).toEqual([EXPIRING, EXPIRING, EXPIRING]);
      disk.leaveFree(DISK.freeBytes);
      await n3.process.line(/writes need \S+ \S+ more/);
      await put('missed', MISSED);
      const startMs = performance.now();
      await expect.poll(tombstones, PATIENCE).toEqual([0, 0, 0]);
      const purgedMs = performance.now() - startMs;
      disk.resize(2 * DISK.bytes);
      const keysOnFull = async () => {
        const { nodes } = await client.status();
        const { usage } = nodes.find(({ name }) => name === 'n3')?.report ?? {};
        return usage?.namespaces.find(({ name }) => name === 'sessions')?.keys;
      };
      await expect.poll(keysOnFull, PATIENCE).toBe(MISSED);
      return purgedMs;
    } finally {
      await client.close();
    }
  } finally {
    await stage.clear();
  }
}
