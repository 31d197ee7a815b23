import { describe, expect, it } from 'vitest';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

const KEYS = Array.from({ length: 40 }, (_, i) => `k${i}`);

it('a drained node acts as a replica but not a coordinator, and clients see no errors', async () => {
  const cluster = await BootedCluster.of(3);
  const { client } = cluster.client('c1');
  const { admin } = cluster.at('n2').node;
  expect(admin.drain(true)).toEqual({ node: 'n2', drained: true, queuedBytes: 0 });
  for (const key of KEYS) {
    const put = await cluster.run(client.put(utf8Encode(key), utf8Encode(key), { level: 'all' }));
    expect(put.acks).toContain('n2');
    expect(put.coordinator).not.toBe('n2');
  }
  const { nodes, alerts, reads, health } = await cluster.run(cluster.at('n1').node.admin.status());
  expect(nodes.find(({ name }) => name === 'n2')).toMatchObject({
    state: 'up',
    report: { ready: true, drained: true, hints: [] },
  });
  expect(alerts).toMatchObject([
    { code: 'KV_NODE_DRAINED', node: 'n2', hints: ['kv node resume n2'] },
  ]);
  expect(reads).toBeDefined();
  // The drain was intentional and no replica is missing.
  expect(health).toBe('HEALTHY');

  admin.drain(false);
  await cluster.scheduler.advance(5_000);
  expect((await cluster.run(cluster.at('n1').node.admin.status())).alerts).toEqual([]);
  const coordinators = new Set<string>();
  for (const key of KEYS) {
    const got = await cluster.run(client.get(utf8Encode(key), { level: 'all' }));
    expect(utf8Decode(got.value ?? new Uint8Array())).toBe(key);
    coordinators.add(got.coordinator);
  }
  expect(coordinators).toContain('n2');
});

it('the next status shows a drain, even if a status was requested just before it', async () => {
  const cluster = await BootedCluster.of(3);
  const drainedSeen = async (): Promise<boolean | undefined> => {
    const { nodes } = await cluster.run(cluster.at('n1').node.admin.status());
    return nodes.find(({ name }) => name === 'n3')?.report?.drained;
  };
  expect(await drainedSeen()).toBe(false);
  cluster.at('n3').node.admin.drain(true);
  expect(await drainedSeen()).toBe(true);
});

it('a status shows a drain that came during the round of reports before it', async () => {
  const cluster = await BootedCluster.of(3);
  const { admin } = cluster.at('n1').node;
  const earlier = admin.status();
  await cluster.scheduler.advance(0.01);
  admin.drain(true);
  const views = await cluster.run(Promise.all([earlier, admin.status(), admin.status()]));
  const [before, after, shared] = views.map(
    ({ nodes }) => nodes.find((one) => one.viewing)?.report,
  );
  expect([before?.drained, after?.drained]).toEqual([false, true]);
  expect(shared).toBe(after);
});

it('a restart clears the drained state', async () => {
  const cluster = await BootedCluster.of(3);
  cluster.at('n2').node.admin.drain(true);
  cluster.kill('n2');
  await cluster.start('n2');
  const status = await cluster.run(cluster.at('n2').node.admin.status());
  expect(status.nodes.find(({ name }) => name === 'n2')?.report?.drained).toBe(false);
});

describe('a node in maintenance', () => {
  const request = async (
    cluster: BootedCluster,
    action: 'maintain' | 'serve',
    checks: 'strict' | 'skip' = 'strict',
  ): Promise<void> => {
    const { topology } = cluster.at('n1').node.admin;
    const body = { change: { action, node: 'n2' }, checks, commit: false, dryRun: false } as const;
    await cluster.run(topology.change(body, 5_000));
  };
  const codes = async (cluster: BootedCluster): Promise<readonly string[]> => {
    const { alerts } = await cluster.run(cluster.at('n1').node.admin.status());
    return alerts.map(({ code, severity, node }) => `${severity} ${code} ${node ?? ''}`);
  };

  it('rejects clients across restarts and raises no down alert until maintenance ends', async () => {
    const cluster = await BootedCluster.of(3);
    await request(cluster, 'maintain');
    await request(cluster, 'maintain');
    await cluster.scheduler.advance(5_000);
    expect(cluster.at('n2').node.readiness.refusesClients()?.message).toBe(
      'the node is in maintenance: it rejects clients but still serves as a replica',
    );
    expect(await codes(cluster)).toEqual(['warn KV_NODE_MAINTENANCE n2']);
    expect(() => cluster.at('n2').node.admin.drain(false)).toThrow('n2 is in maintenance');

    cluster.kill('n2');
    await cluster.until(() => cluster.sees('n1', 'n2') === 'down');
    expect(await codes(cluster)).toEqual(['warn KV_NODE_MAINTENANCE n2']);
    await cluster.start('n2');
    await cluster.until(() => cluster.sees('n1', 'n2') === 'up');
    expect(cluster.at('n2').node.readiness.refusesClients()?.code).toBe('KV_NOT_READY');

    await request(cluster, 'serve');
    await cluster.scheduler.advance(5_000);
    expect(cluster.at('n2').node.readiness.refusesClients()).toBeUndefined();
    expect(await codes(cluster)).toEqual([]);
    cluster.kill('n2');
    await cluster.until(() => cluster.sees('n1', 'n2') === 'down');
    expect(await codes(cluster)).toContain('bad KV_NODE_DOWN n2');
  });

  it('must not be needed for a quorum, unless checks are skipped', async () => {
    const cluster = await BootedCluster.of(3);
    await cluster.until(() => cluster.view('n1').metadata.voters.length === 3);
    cluster.kill('n3');
    await cluster.until(() => cluster.sees('n1', 'n3') === 'down');
    const refused = await cluster.failure(request(cluster, 'maintain'));
    expect(refused.code).toBe('KV_PLAN_REFUSED');
    expect(refused.message).toMatch(
      /^without n2, \d+ ranges of namespace default would have no quorum: bring the other nodes back first \(n3 is down\)$/,
    );
    await request(cluster, 'maintain', 'skip');
    expect(await codes(cluster)).toContain('warn KV_NODE_MAINTENANCE n2');
  });
});
