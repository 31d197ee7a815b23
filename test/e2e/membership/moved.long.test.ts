import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';

let stage: Stage;
let cluster: RealCluster;

beforeAll(async () => {
  stage = new Stage();
  cluster = await RealCluster.start(stage, 3);
});

afterAll(async () => {
  await stage.clear();
});

describe('nodes that all restart at new addresses', () => {
  it('find each other through the one that --join names', async () => {
    const put = await stage.command(['put', 'k', 'v', '-c', 'all', '-e', cluster.endpoints()]);
    expect(put.code).toBe(0);
    const before = cluster.running();
    for (const { process } of before) process.signal('SIGTERM');
    await Promise.all(before.map(({ process }) => process.ended));

    const first = await cluster.startNode('n1');
    await Promise.all(
      ['n2', 'n3'].map((name) => cluster.startNode(name, ['--join', first.ready.listen])),
    );
    await cluster.settled();
    const got = await stage.command(['get', 'k', '-c', 'all', '-e', first.ready.listen]);
    expect(got).toMatchObject({ code: 0, stdout: 'v' });
  });
});
