import { afterAll, beforeAll, expect, it } from 'vitest';
import { startNode, type RealNode } from '../../support/processes/real-node.js';
import { WarmStage } from '../../support/processes/warm-stage.js';

let stage: WarmStage;
let nodes: readonly RealNode[];

beforeAll(async () => {
  stage = new WarmStage();
  // An operator error: each node creates its own cluster, and both have the default name.
  nodes = [await startNode(stage, 'n1', ['--init']), await startNode(stage, 'n2', ['--init'])];
});

afterAll(async () => {
  await stage.clear();
});

it.each([{ args: [] }, { args: ['--until', 'healthy'] }])(
  'kv status $args warns when its endpoints belong to different clusters',
  async ({ args }) => {
    const [first, second] = nodes.map(({ ready }) => `${ready.listen} to kv (${ready.clusterId})`);
    const endpoints = nodes.map(({ ready }) => ready.listen).join(',');
    const { code, stderr } = await stage.command(['status', ...args, '-e', endpoints]);
    expect(code).toBe(0);
    expect(stderr).toBe(
      `warning: the endpoints belong to different clusters: ${first}, ${second}; using ${nodes[0]?.ready.clusterId}\n`,
    );
    const { document } = await stage.json(['status', ...args, '-e', endpoints]);
    expect(document).toMatchObject({ warnings: [{}, { code: 'KV_CLUSTER_MISMATCH' }] });
  },
);

it('kv status does not warn when its endpoints belong to one cluster', async () => {
  const { stderr } = await stage.command(['status', '-e', nodes[0]?.ready.listen ?? '']);
  expect(stderr).toBe('');
});
