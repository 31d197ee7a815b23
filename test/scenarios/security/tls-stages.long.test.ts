import { describe, expect, it } from 'vitest';
import { LeftCluster } from '../../../src/core/left-cluster.js';
import { stageOf } from '../../../src/core/security/security-state.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { QuorumLoad } from '../../support/processes/quorum-load.js';
import { TlsCluster } from './tls-cluster.js';

const SKIP = { skipDown: true };

/** Three nodes at stage off that have their certificates. */
async function prepared(seed = 1): Promise<TlsCluster> {
  const cluster = await TlsCluster.with(3, { seed });
  cluster.install('n1', 'n2', 'n3');
  return cluster;
}

function joining(cluster: TlsCluster, name: string): Promise<unknown> {
  const clusterId = cluster.at('n1').node.clusterId();
  return cluster.start(name, { kind: 'join', clusterId, seeds: [peerAddressOf('n1')] });
}

function refusedFor(...problems: (readonly [node: string, detail: RegExp])[]): object {
  const replicas = problems.map(([node, detail]) => ({
    node,
    detail: expect.stringMatching(detail) as unknown,
  }));
  return { code: 'KV_STAGE_REFUSED', replicas };
}

describe('a change of stage', () => {
  it.each([1, 2, 3])('fails no request between nodes, forward or back (seed %i)', async (seed) => {
    const cluster = await prepared(seed);
    const load = new QuorumLoad(cluster.client('app').client, 4);
    await cluster.run(load.more(20));
    cluster.counts.failedRequests = 0;

    await cluster.setStage('optional');
    await cluster.setStage('required');
    await cluster.reaches('required');
    cluster.install('n1', 'n2', 'n3');
    await cluster.reaches('required');
    for (const stage of ['optional', 'off'] as const) {
      await cluster.setStage(stage);
      await cluster.reaches(stage);
    }
    await cluster.run(load.stop());

    expect(cluster.counts.failedRequests).toBe(0);
    expect(await cluster.run(load.lost('all'))).toEqual([]);
  });

  it('lists the nodes without a certificate and changes nothing', async () => {
    const cluster = await TlsCluster.with(3);
    cluster.install('n1');

    await expect(cluster.setStage('optional')).rejects.toMatchObject(
      refusedFor(['n2', /no certificate/], ['n3', /no certificate/]),
    );
    expect(cluster.view('n1').metadata.security).toBeUndefined();
  });

  it('finds a failed dial between two other nodes', async () => {
    const cluster = await prepared();
    cluster.network.cut('n2', 'n3');

    await expect(cluster.setStage('optional')).rejects.toMatchObject(
      refusedFor(['n2', /cannot reach n3/], ['n3', /cannot reach n2/]),
    );
  });

  it('skips no stage, and changes nothing in a dry run', async () => {
    const cluster = await prepared();

    await expect(cluster.setStage('required')).rejects.toThrow('optional first');
    await cluster.setStage('optional', { dryRun: true });
    expect(stageOf(cluster.view('n1').metadata)).toBe('off');
  });

  it('is refused for required while a peer still uses a plain link', async () => {
    const cluster = await prepared();
    const held = cluster.tlsOf('n2').link(peerAddressOf('n3'), { tls: false });
    held.connect();
    await cluster.setStage('optional');

    await expect(cluster.setStage('required')).rejects.toMatchObject(
      refusedFor(['n3', /plain connection from n2/]),
    );
    held.close();
    await cluster.setStage('required');
  });
});

describe('a node that missed the change to required', () => {
  it('returns after a restart, and never dials in plain again', async () => {
    const cluster = await prepared();
    await cluster.lose('n3');
    await expect(cluster.setStage('optional')).rejects.toMatchObject(refusedFor(['n3', /down/]));
    await cluster.setStage('optional', SKIP);
    expect(await cluster.setStage('required', SKIP)).toMatchObject({ skipped: ['n3'] });

    await cluster.start('n3');
    await cluster.reaches('required');
    cluster.counts.plainLinks = 0;
    await cluster.lose('n3');
    await cluster.start('n3');
    await cluster.reaches('required');

    expect(cluster.counts.plainLinks).toBe(0);
  });

  it.each([1, 2])('returns when a partition heals (seed %i)', async (seed) => {
    const cluster = await prepared(seed);
    cluster.isolate('n3');
    await cluster.until(() => cluster.sees('n1', 'n3') === 'down');
    await cluster.setStage('optional', SKIP);
    await cluster.setStage('required', SKIP);
    await cluster.execute('n1', { kind: 'put', key: 'k', value: 'v' });

    cluster.network.healAll();
    await cluster.reaches('required');

    expect(await cluster.execute('n3', { kind: 'get', key: 'k' })).toHaveProperty(
      'value.length',
      1,
    );
  });

  it('stays out until it gets a certificate', async () => {
    const cluster = await TlsCluster.with(3);
    cluster.install('n1', 'n2');
    await cluster.lose('n3');
    await cluster.setStage('optional', SKIP);
    await cluster.setStage('required', SKIP);
    await cluster.until(() => cluster.epoch('n2') === cluster.epoch('n1'));

    await cluster.start('n3');
    expect(cluster.sees('n1', 'n3')).toBe('down');
    cluster.install('n3');
    await cluster.reaches('required');
  });
});

describe('a new node', () => {
  it('needs a certificate from optional on, and replays the log without a plain link', async () => {
    const cluster = await prepared();
    await cluster.setStage('optional');
    await expect(joining(cluster, 'n4')).rejects.toThrow('requires TLS');
    cluster.counts.plainLinks = 0;

    cluster.install('n4');
    await joining(cluster, 'n4');
    await cluster.reaches('optional');

    expect(cluster.counts.plainLinks).toBe(0);
  });
});

describe('a cluster that is created with certificates', () => {
  it('starts at required, and starts no member that has lost its certificate', async () => {
    const cluster = await TlsCluster.with(3, { certified: true });
    await cluster.reaches('required');
    cluster.kill('n3');
    cluster.installed.delete('n3');

    expect((await cluster.startRefused('n3')).message).toContain('holds no certificate');
    expect(cluster.counts.plainLinks).toBe(0);
  });

  it('takes back a node that missed the return to off', async () => {
    const cluster = await TlsCluster.with(3, { certified: true });
    await cluster.lose('n3');
    await cluster.setStage('optional');
    await cluster.setStage('off');

    await cluster.start('n3');
    await cluster.until(() => cluster.isSettled(3));

    expect(stageOf(cluster.view('n3').metadata)).toBe('off');
  });

  it('cuts off a revoked node until it has a new certificate', async () => {
    const cluster = await TlsCluster.with(3, { certified: true });

    await cluster.run(cluster.at('n1').node.security.revokeNode({ name: 'n3' }, 5_000));
    await cluster.until(() => cluster.sees('n2', 'n3') === 'down');
    cluster.install('n3');
    await cluster.reaches('required');
  });

  it('stops a removed node, and admits its successor only with a new certificate', async () => {
    const cluster = await TlsCluster.with(4, { certified: true });
    await cluster.lose('n4');
    await cluster.remove('n1', 'n4');

    expect((await cluster.startRefused('n4')).code).toBe('KV_IDENTITY_REMOVED');
    cluster.removeMachine('n4');
    await expect(joining(cluster, 'n4')).rejects.toThrow('was revoked');
    cluster.install('n4');
    await joining(cluster, 'n4');
  });

  it('lets a decommissioned node leave as planned', async () => {
    const cluster = await TlsCluster.with(4, { certified: true });
    await cluster.put('n1', 'k', 'v');
    const leaving = cluster.at('n4');

    await cluster.change('n1', { action: 'leave', node: 'n4' }, { commit: true });
    await cluster.until(() => leaving.ended() !== undefined, 120_000);

    expect(leaving.ended()).toBeInstanceOf(LeftCluster);
  });
});
