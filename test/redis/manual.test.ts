import { afterAll, expect, it } from 'vitest';
import { examplesOf } from '../support/docs/pages.js';
import { isShown, stepsOf } from '../support/docs/transcript.js';
import { finish } from '../support/processes/installed-kv.js';
import { RealCluster } from '../support/processes/real-cluster.js';
import { endpointOf } from '../support/processes/real-node.js';
import { Stage } from '../support/processes/stage.js';
import { tool } from './tools.js';

const stage = new Stage();

afterAll(async () => {
  await stage.clear();
});

it('redis-cli prints what the transcripts of docs/coding/redis.md show', async () => {
  const cluster = await RealCluster.start(stage, 1, ['--redis-listen', '127.0.0.1:0']);
  const { port } = endpointOf(cluster.node('n1').ready.redis ?? '');
  const steps = examplesOf('docs/coding/redis.md').flatMap(stepsOf);
  expect(steps).not.toEqual([]);
  for (const { command, shown } of steps) {
    // On a terminal, `--no-raw` is the default.
    const fitted = command.replace('redis-cli', `'${tool('redis-cli')}' --no-raw -p ${port}`);
    const { stdout, stderr } = await finish(stage, ['bash', '-c', fitted]);
    expect(isShown(stdout, shown), `$ ${command}\n${stdout}${stderr}`).toBe(true);
  }
});
