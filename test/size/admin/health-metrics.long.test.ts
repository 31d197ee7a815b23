import { describe, expect, it, vi } from 'vitest';
import { deadRack, StatusCluster, type ClusterShape } from '../../../bench/size/status-cluster.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { HealthMetrics } from '../../../src/node/admin/health-metrics.js';
import { MetricsRecorder } from '../../../src/sim/recorders.js';

function scraped(shape: ClusterShape) {
  const cluster = new StatusCluster({ vnodes: 4, ...shape }, new SystemClock());
  const metrics = new MetricsRecorder();
  return { cluster, metrics, health: new HealthMetrics({ ...cluster.parts, metrics }) };
}

describe('a scrape in a cluster of 300 members', () => {
  it('sends no request, and examines the ranges only after a change', async () => {
    const down = new Set([5]);
    const { cluster, metrics, health } = scraped({
      members: 300,
      sees: (_, at) => (down.has(at) ? 'down' : 'up'),
    });
    const lookups = vi.spyOn(cluster.view.ring, 'tokenAt');
    const isWalked = async (): Promise<boolean> => {
      lookups.mockClear();
      await health.refresh();
      return lookups.mock.calls.length > 0;
    };
    expect([await isWalked(), await isWalked()]).toEqual([true, false]);
    down.add(6);
    expect([await isWalked(), await isWalked()]).toEqual([true, false]);
    expect(cluster.traffic.requests).toBe(0);
    const { ranges } = await cluster.admin.status();
    expect(metrics.series('kv_cluster_ranges_degraded')).toEqual({ '': ranges.degraded });
  });

  it('names 16 nodes that are down, and counts the others', async () => {
    const { metrics, health } = scraped({
      members: 300,
      sees: (_, at) => (at % 4 === 3 ? 'down' : 'up'),
    });
    await health.refresh();
    const alerts = metrics.series('kv_alerts');
    expect(Object.keys(alerts).filter((key) => key.startsWith('KV_NODE_DOWN'))).toHaveLength(17);
    expect(alerts).toMatchObject({
      'KV_NODE_DOWN bad node n4': 1,
      'KV_NODE_DOWN bad node (others)': 59,
    });
  });

  it('names a dead machine in place of its nodes', async () => {
    const { metrics, health, cluster } = scraped({
      members: 300,
      nodesPerHost: 3,
      sees: (_, at) => (at >= 297 ? 'down' : 'up'),
    });
    await health.refresh();
    const { host } = cluster.view.metadata.members[299]!;
    expect(metrics.series('kv_alerts')).toEqual({ [`KV_NODE_DOWN bad host ${host}`]: 1 });
  });

  it('names a dead rack in place of its nodes', async () => {
    const { metrics, health, cluster } = scraped({ members: 300, sees: deadRack() });
    await health.refresh();
    const { rack } = cluster.view.metadata.members[2]!;
    expect(metrics.series('kv_alerts')).toEqual({ [`KV_NODE_DOWN bad rack ${rack}`]: 1 });
  });

  it('names the peers that this node cannot dial', async () => {
    const { metrics, health, cluster } = scraped({
      members: 300,
      isBlocked: (from, to) => from === 0 && to === 7,
    });
    await health.refresh();
    expect(metrics.series('kv_alerts')).toEqual({ 'KV_LINK_BROKEN bad link n8': 1 });
    const { ranges } = await cluster.admin.status();
    expect(metrics.series('kv_cluster_ranges_degraded')).toEqual({ '': ranges.degraded });
  });

  it('shows from gossip that the nodes run different versions', async () => {
    const { cluster } = scraped({ members: 300 });
    const metrics = new MetricsRecorder();
    const report = () => ({ ...cluster.parts.report([]), release: '9.9.9' });
    await new HealthMetrics({ ...cluster.parts, metrics, report }).refresh();
    expect(metrics.series('kv_alerts')).toEqual({ 'KV_MIXED_RELEASES warn cluster ': 1 });
  });
});
