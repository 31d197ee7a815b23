import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { repairGroups } from '../../../src/node/repair/repair-groups.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { faultyLinks, type LinkFault } from '../../support/cluster/link-faults.js';

/** The repair cycle of the simulated nodes. Every range is repaired within this time. */
const CYCLE_MS = 60_000;

const RANGES = 'kv_node_repair_ranges_total';

async function openedCluster(size: number, ...faults: LinkFault[]): Promise<BootedCluster> {
  const cluster = await BootedCluster.of(size, 7, faultyLinks(...faults));
  await cluster.execute('n1', { kind: 'put', key: 'k', value: 'v' });
  return cluster;
}

/** Counts the groups of ranges that share the same owners. */
function groupsOf(cluster: BootedCluster): number {
  const view = cluster.view('n1');
  const { members, namespaces } = view.metadata;
  const keys = members.flatMap(({ nodeId }) =>
    namespaces.flatMap((namespace) => repairGroups(view, namespace, { owner: nodeId })),
  );
  return new Set(keys.map((group) => JSON.stringify(group))).size;
}

/** Counts the completed repairs on all nodes. */
function repaired(cluster: BootedCluster): number {
  return cluster.running().reduce((sum, { metrics }) => sum + metrics.value(RANGES), 0);
}

/** Returns the longest time since any range on any node was repaired. */
function oldestMs(cluster: BootedCluster): number {
  const ages = cluster
    .running()
    .map(({ metrics }) => metrics.value('kv_node_repair_oldest_seconds') * 1000);
  return Math.max(...ages);
}

describe('background repairs', () => {
  it('cover every range in every cycle', async () => {
    const cluster = await openedCluster(5);
    const groups = groupsOf(cluster);
    expect(groups).toBeGreaterThan(5);
    await cluster.until(() => repaired(cluster) >= groups);
    for (let cycle = 0; cycle < 3; cycle++) {
      const before = repaired(cluster);
      await cluster.scheduler.advance(CYCLE_MS);
      expect(repaired(cluster) - before).toBeGreaterThanOrEqual(groups);
      // Each turn starts a little after it is due.
      expect(oldestMs(cluster)).toBeLessThan(1.05 * CYCLE_MS);
    }
  });

  it('emit events on repeated failure and on recovery', async () => {
    let isBroken = true;
    const cluster = await openedCluster(3, (link) => ({
      repair: async (request, remainingMs) => {
        if (isBroken) throw new KvError('KV_UNREACHABLE', 'connection reset');
        return await link.repair(request, remainingMs);
      },
    }));
    const repairs = (): readonly string[] =>
      cluster.running().flatMap(({ node }) =>
        node.events
          .after(0)
          .filter(({ kind }) => kind === 'repair')
          .map(({ message }) => message),
      );
    await cluster.scheduler.advance(50_000);
    expect(repairs()).toEqual([]);
    await cluster.scheduler.advance(300_000);
    const owners = expect.stringMatching(
      /^repair of ranges on n\d n\d n\d has failed 5 times: n\d is unreachable$/,
    ) as unknown;
    expect(repairs()).toEqual([owners]);
    isBroken = false;
    await cluster.until(() => repairs().length === 2);
    expect(repairs()[1]).toMatch(/^repair of ranges on n\d n\d n\d is working again$/);
  });

  it('track the oldest range across restarts and raise an alert when it is overdue', async () => {
    const cluster = await openedCluster(3);
    await cluster.until(() => repaired(cluster) > 0);
    await cluster.scheduler.advance(CYCLE_MS);
    expect(oldestMs(cluster)).toBeLessThan(1.1 * CYCLE_MS);
    cluster.kill('n3');
    await cluster.scheduler.advance(5 * CYCLE_MS);
    cluster.kill('n1');
    await cluster.start('n1');
    await cluster.scheduler.advance(10_000);
    expect(oldestMs(cluster)).toBeGreaterThan(5 * CYCLE_MS);
    const late = await cluster.run(cluster.at('n1').node.admin.status());
    expect(late.alerts.map(({ code, node }) => `${code} ${node}`)).toEqual(
      expect.arrayContaining(['KV_REPAIR_LATE n1', 'KV_REPAIR_LATE n2']),
    );
    await cluster.start('n3');
    await cluster.until(() => oldestMs(cluster) < CYCLE_MS);
    const status = await cluster.run(cluster.at('n1').node.admin.status());
    expect(status.alerts.filter(({ code }) => code === 'KV_REPAIR_LATE')).toEqual([]);
  });
});
