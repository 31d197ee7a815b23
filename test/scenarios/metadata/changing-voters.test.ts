import { describe, expect, it } from 'vitest';
import { lackOfNodes } from '../../../src/cli/cluster/status-watch.js';
import { nextVoters } from '../../../src/core/metadata/voters.js';
import { NEW_CLUSTER_SETTINGS } from '../../../src/core/settings.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { operationsVerdict } from '../../../src/wording/verdict.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';

const PUT = { kind: 'put', key: 'k', value: 'v' } as const;
const NAMES = ['n1', 'n2', 'n3'];

/** Starts the nodes one right after the other, and does not wait for their voters. */
async function started(count: number, seed: number, racks = 1): Promise<BootedCluster> {
  const cluster = new BootedCluster(new Scheduler(eachTurn), seed);
  withLittleUpkeep(cluster);
  // Only the last node is in another rack, so that it takes the place of a voter.
  cluster.locationOf = (host) => ({
    host,
    dc: 'dc1',
    rack: host === `n${count}` ? `r${racks}` : 'r1',
  });
  const init = { kind: 'init', clusterName: 'sim', settings: NEW_CLUSTER_SETTINGS } as const;
  const clusterId = (await cluster.start('n1', init)).node.clusterId();
  for (let i = 2; i <= count; i++)
    await cluster.start(`n${i}`, { kind: 'join', clusterId, seeds: [peerAddressOf('n1')] });
  return cluster;
}

const statusOf = (cluster: BootedCluster, name = 'n1') =>
  cluster.run(cluster.at(name).node.admin.status());

describe.each([1, 2, 3])('a new cluster (seed %i)', (seed) => {
  it('survives a crash as soon as it is healthy', async () => {
    const cluster = await started(3, seed);
    while ((await statusOf(cluster)).health !== 'HEALTHY') await cluster.scheduler.advance(5);
    cluster.kill(NAMES[seed - 1]!);
    expect(await cluster.execute(NAMES[seed % 3]!, PUT)).toMatchObject({ kind: 'written' });
  });

  it('survives a crash as soon as its last node is ready', async () => {
    const cluster = await started(3, seed);
    const startMs = cluster.scheduler.nowMs();
    await cluster.run(cluster.at('n3').node.awaitVoters());
    expect(cluster.scheduler.nowMs() - startMs).toBeLessThan(300);
    cluster.kill(NAMES[seed - 1]!);
    expect(await cluster.execute(NAMES[seed % 3]!, PUT)).toMatchObject({ kind: 'written' });
  });
});

describe('voters that have not followed the members', () => {
  it.each([
    { count: 3, racks: 1 },
    { count: 4, racks: 2 },
    { count: 5, racks: 1 },
  ])('hold up every wait among $count nodes in $racks racks', async ({ count, racks }) => {
    const cluster = await started(count, 1, racks);
    const last = cluster.at(`n${count}`).node;
    expect(last.awaitedData()).toContain('choosing its voters');
    const early = await statusOf(cluster, `n${count}`);
    expect(early.health).toBe('DEGRADED');
    expect(early.alerts.map(({ code }) => code)).toContain('KV_VOTERS_CHANGING');
    expect(lackOfNodes(early)).toContain('choosing its voters');

    await cluster.run(last.awaitVoters());
    expect(nextVoters(cluster.view(`n${count}`).metadata)).toBeUndefined();
    expect(last.awaitedData()).toBeUndefined();
    expect(lackOfNodes(await statusOf(cluster, `n${count}`))).toBeUndefined();
  });
});

describe('voters without a majority', () => {
  /** Leaves n1 and n3 as the voters, and kills n3. */
  async function halfChosen(opens: boolean): Promise<BootedCluster> {
    const cluster = await started(3, 1);
    await cluster.run(cluster.at('n3').node.awaitVoters());
    if (opens) await cluster.execute('n1', PUT);
    const voters = ['n1', 'n3'].map((name) => cluster.at(name).node.nodeId).sort();
    void cluster.at('n1').node.metadata.change(() => ({ kind: 'voters', voters }), 2_000);
    await cluster.until(() => cluster.view('n1').metadata.voters.length === 2);
    cluster.kill('n3');
    return cluster;
  }

  it('make a cluster without data critical, even before they count as down', async () => {
    const cluster = await halfChosen(false);
    for (const waitMs of [0, 10_000]) {
      await cluster.scheduler.advance(waitMs);
      const status = await statusOf(cluster);
      expect(status.health).toBe('CRITICAL');
      expect(operationsVerdict(status).role).toBe('bad');
      const alert = status.alerts.find(({ code }) => code === 'KV_NO_VOTER_MAJORITY');
      expect(alert?.message).toContain('every write fails');
    }
    expect((await cluster.failure(cluster.execute('n1', PUT))).code).toBe('KV_NO_VOTER_MAJORITY');
  });

  it('only degrade a cluster with data, and hold up no wait', async () => {
    const cluster = await halfChosen(true);
    await cluster.scheduler.advance(10_000);
    const status = await statusOf(cluster);
    expect(status.health).toBe('DEGRADED');
    expect(operationsVerdict(status).text).toBe('reads OK writes OK');
    expect(lackOfNodes(status)).toBeUndefined();
  });
});
