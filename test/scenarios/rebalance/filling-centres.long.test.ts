import { describe, expect, it } from 'vitest';
import { faultyLinks } from '../../support/cluster/link-faults.js';
import { EAST, keysOf, LinkedCentres, NORTH, WEST } from '../../support/cluster/linked-centres.js';

const KEYS = keysOf(600);

async function replicate(
  cluster: LinkedCentres,
  replication: Readonly<Record<string, number>>,
): Promise<number> {
  return await cluster.copiesDuring(KEYS, async () => {
    const change = { action: 'replicate', namespace: 'app', replication } as const;
    await cluster.change('n1', change, { commit: true, checks: 'skip' });
    await cluster.planEnds();
  });
}

async function withData(
  size: number,
  prepare?: Parameters<typeof LinkedCentres.open>[1],
): Promise<LinkedCentres> {
  const cluster = await LinkedCentres.open(size, prepare);
  await cluster.create('app', { replication: { east: 3 } });
  await cluster.writeAll(KEYS, { namespace: 'app', level: 'all' });
  return cluster;
}

describe('the data for three new replicas in another data centre', () => {
  it('crosses the link once when the data centre joins', async () => {
    const cluster = await LinkedCentres.open(3);
    await cluster.writeAll(KEYS, { level: 'all' });
    for (const name of WEST) await cluster.join(name);
    const copies = await cluster.copiesDuring(KEYS, async () => {
      await cluster.change('n1', { action: 'commit' }, { checks: 'skip' });
      await cluster.planEnds();
    });
    for (const name of WEST) expect(cluster.keysOn(name)).toHaveLength(KEYS.length);
    expect(copies).toBeLessThan(1.2);
  });

  it('crosses once when a namespace gains replicas there', async () => {
    const cluster = await withData(6);
    expect(await replicate(cluster, { east: 3, west: 3 })).toBeLessThan(1.2);
    for (const name of WEST) expect(cluster.keysOn(name)).toHaveLength(KEYS.length);
  });

  it('crosses once to each of two data centres that gain replicas together', async () => {
    const cluster = await withData(9);
    expect(await replicate(cluster, { east: 3, west: 3, north: 3 })).toBeLessThan(2.4);
    for (const name of [...WEST, ...NORTH]) expect(cluster.keysOn(name)).toHaveLength(KEYS.length);
  });

  it('arrives although no node can forward it', async () => {
    const cluster = await withData(
      9,
      faultyLinks((link) => ({
        repair: (request, remainingMs) => {
          const { body } = request;
          const plain = body.kind === 'apply' ? { ...body, forwardTo: undefined } : body;
          return link.repair({ ...request, body: plain }, remainingMs);
        },
      })),
    );
    expect(await replicate(cluster, { east: 3, west: 3, north: 3 })).toBeGreaterThan(4);
    for (const name of [...EAST, ...WEST, ...NORTH])
      expect(cluster.keysOn(name)).toHaveLength(KEYS.length);
  });
});
