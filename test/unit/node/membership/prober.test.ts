import { describe, expect, it } from 'vitest';
import { GOSSIP_LIMITS } from '../../../../src/core/gossip-limits.js';
import { ClockOffsets } from '../../../../src/node/membership/clock-offset.js';
import { ContactLog } from '../../../../src/node/membership/contact-log.js';
import { Prober } from '../../../../src/node/membership/prober.js';
import { GossipCluster, idOf } from '../../../support/membership/gossip-cluster.js';

const N2 = idOf('n2');

/** Returns a function that probes n2 from n1 and reports the result and duration. */
function proberOf(cluster: GossipCluster, helpers: readonly string[]) {
  const { process, membership } = cluster.node('n1');
  const prober = new Prober({
    clock: process,
    draw: (bound) => Math.floor(cluster.random.nextFloat() * bound),
    linkTo: (id) => membership.linkTo(id),
    helpers: () => [...helpers.map(idOf), N2],
    clocks: new ClockOffsets(),
    contacts: new ContactLog(process),
  });
  return async () => {
    const startMs = cluster.scheduler.nowMs();
    const result = await cluster.scheduler.settle(prober.probe(N2), 5_000);
    return { result, tookMs: cluster.scheduler.nowMs() - startMs };
  };
}

describe('the prober', () => {
  it('stops after a reply to the direct probe', async () => {
    const cluster = await GossipCluster.started(3);
    const { result, tookMs } = await proberOf(cluster, ['n3'])();
    expect(result).toEqual({ alive: true });
    expect(tookMs).toBeLessThan(5);
  });

  it('finds a node alive through peers when the direct path is broken', async () => {
    const cluster = await GossipCluster.started(5);
    cluster.network.cut('n1', 'n2');
    const { result, tookMs } = await proberOf(cluster, ['n3', 'n4', 'n5'])();
    expect(result).toEqual({ alive: true });
    expect(tookMs).toBeGreaterThanOrEqual(GOSSIP_LIMITS.probeMs);
  });

  it('finds a hanging node dead after one direct and at most three indirect probes, within 1.1 s', async () => {
    const cluster = await GossipCluster.started(7);
    cluster.node('n2').process.pause();
    const { result, tookMs } = await proberOf(cluster, ['n3', 'n4', 'n5', 'n6', 'n7'])();
    expect(result).toEqual({ alive: false, indirect: 3 });
    expect(tookMs).toBeLessThanOrEqual(1_100);
  });

  it('never asks the target to probe itself', async () => {
    const cluster = await GossipCluster.started(3);
    cluster.node('n2').process.pause();
    const { result } = await proberOf(cluster, [])();
    expect(result).toEqual({ alive: false, indirect: 0 });
  });

  it('does not mistake another node at the same address for the target', async () => {
    const cluster = await GossipCluster.started(3);
    cluster.kill('n2');
    const metadata = { ...cluster.metadata(), epoch: 9 };
    cluster.kill('n3');
    cluster.start('n3', { boot: 2, port: 10_002, metadata });
    await cluster.scheduler.advance(2_000);
    const { result } = await proberOf(cluster, [])();
    expect(result).toEqual({ alive: false, indirect: 0 });
  });

  it('limits concurrent probes on behalf of peers', async () => {
    const cluster = await GossipCluster.started(3);
    cluster.node('n2').process.pause();
    const { membership } = cluster.node('n1');
    const request = { kind: 'probe-for', nodeId: N2, timeoutMs: 500 } as const;
    const queried = Array.from({ length: GOSSIP_LIMITS.probesForOthers + 1 }, () =>
      membership
        .handleControl({ nodeId: idOf('n3') }, request, 1_000)
        .catch((error: unknown) => error),
    );
    const responses = await cluster.scheduler.settle(Promise.all(queried), 2_000);
    expect(responses.slice(0, -1)).toEqual(
      Array.from({ length: GOSSIP_LIMITS.probesForOthers }, () => ({
        kind: 'probed',
        alive: false,
      })),
    );
    expect(responses.at(-1)).toMatchObject({ code: 'KV_OVERLOADED' });
    const unknown = { ...request, nodeId: 'ffffffffffffffff' };
    const response = membership.handleControl({ nodeId: idOf('n3') }, unknown, 1_000);
    expect(await response).toEqual({ kind: 'probed', alive: false });
  });
});
