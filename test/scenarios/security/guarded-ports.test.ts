import { describe, expect, it } from 'vitest';
import { stageOf } from '../../../src/core/security/security-state.js';
import { TlsCluster } from './tls-cluster.js';

const OPEN = {
  code: 'KV_CONFIG_INVALID',
  message: expect.stringMatching(/stage is optional.* at n3:7400.*--insecure/) as unknown,
};

/** Three nodes at stage required, of which n3 is stopped and has lost its `--insecure`. */
async function secured(): Promise<TlsCluster> {
  const cluster = await TlsCluster.with(3, { certified: true });
  await cluster.run(cluster.drain('n3'));
  await cluster.until(() =>
    cluster
      .at('n1')
      .node.admin.describe()
      .nodes.some(({ liveness }) => liveness === 'down'),
  );
  cluster.guarded.add('n3');
  return cluster;
}

describe('a node that listens beyond loopback without --insecure', () => {
  it('keeps its cluster at stage required', async () => {
    const cluster = await secured();
    await cluster.run(cluster.start('n3', { kind: 'restart' }));
    await cluster.until(() => cluster.isSettled(3));

    await expect(cluster.setStage('optional')).rejects.toMatchObject({
      code: 'KV_STAGE_REFUSED',
      replicas: [{ node: 'n3', detail: expect.stringContaining('--insecure') as unknown }],
    });
    expect(stageOf(cluster.view('n1').metadata)).toBe('required');
  });

  it('does not start if the stage went back in its absence, until it has the flag', async () => {
    const cluster = await secured();
    await cluster.setStage('optional');
    const start = (): Promise<unknown> => cluster.run(cluster.start('n3', { kind: 'restart' }));

    // It first learns the stage from its peers, and then finds it on its own disk.
    await expect(start()).rejects.toMatchObject(OPEN);
    await expect(start()).rejects.toMatchObject(OPEN);
    cluster.guarded.clear();
    await start();
    await cluster.reaches('optional');
  });
});
