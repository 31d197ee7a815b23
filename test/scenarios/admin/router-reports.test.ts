import { describe, expect, it } from 'vitest';
import { routerText, type RouterReport } from '../../../src/core/views/router-views.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { routerReport } from '../../support/views/traffic-views.js';

describe("routers' reports", () => {
  it('follow routers that move, drain, die and restart, and never change the health', async () => {
    const cluster = await BootedCluster.of(3);
    await cluster.untilVotersChosen();
    const report = (node: string, one: RouterReport) =>
      cluster.at(node).node.admin.reportRouter(one);
    const after = async (ms: number): Promise<string[] | undefined> => {
      await cluster.scheduler.advance(ms);
      const { health, alerts, routers } = await cluster.run(cluster.at('n1').node.admin.status());
      expect([health, alerts]).toEqual(['HEALTHY', []]);
      return routers?.rows.map((row) => `${row.report.routerId} ${row.state} ${row.node}`);
    };
    expect(await after(0)).toBeUndefined();
    expect(report('n2', routerReport(1)).epoch).toBe(cluster.epoch('n2'));
    report('n3', routerReport(2));
    expect(await after(1000)).toEqual(['id1 up n2', 'id2 up n3']);
    report('n1', routerReport(2, { state: 'draining' }));
    expect(await after(1000)).toEqual(['id2 draining n1', 'id1 up n2']);
    expect(await after(5000)).toEqual(['id1 silent n2']);
    report('n3', routerReport(1, { routerId: 'new', uptimeMs: 500 }));
    expect(await after(1000)).toEqual(['new up n3']);
    expect(await after(60_000)).toBeUndefined();
  });

  it('tell apart routers with one address on different hosts', async () => {
    const cluster = await BootedCluster.of(1);
    const { admin } = cluster.at('n1').node;
    const address = '127.0.0.1:7400';
    admin.reportRouter(routerReport(1, { address }));
    await cluster.scheduler.advance(6000);
    admin.reportRouter(routerReport(2, { address, uptimeMs: 500 }));
    const { routers } = await cluster.run(admin.status());
    expect(routers?.rows.map((row) => `${routerText(row.report)} ${row.state}`)).toEqual([
      'r1/127.0.0.1:7400 silent',
      'r2/127.0.0.1:7400 up',
    ]);
  });

  it('are bounded in number and size', async () => {
    const cluster = await BootedCluster.of(1);
    const { admin } = cluster.at('n1').node;
    for (let n = 0; n < 300; n++) admin.reportRouter(routerReport(n));
    const { routers } = await cluster.run(admin.status());
    expect(routers?.up).toBe(256);
    expect(routers?.rows[0]?.report.routerId).toBe('id44');
    for (const bad of [{ routerId: '' }, { name: 'x'.repeat(301) }, { reads: { perSecond: NaN } }])
      expect(() => admin.reportRouter(routerReport(1, bad))).toThrow("a router's report");
  });
});
