import { expect, it, onTestFinished } from 'vitest';
import { commandsOf, runScript } from '../../support/docs/page-commands.js';
import { Stage } from '../../support/processes/stage.js';

it('the documented commands for starting and upgrading a cluster by hand work', async () => {
  const stage = new Stage();
  onTestFinished(() => stage.clear());
  const end = await runScript(
    stage,
    await commandsOf(
      'docs/operating/deployment.md#a-cluster-by-hand',
      'docs/operating/upgrading.md#a-cluster-started-by-hand',
    ),
  );
  expect(end.stdout).toMatch(/^kv {2}HEALTHY {3}3 nodes: 3 up[^]*^hello written by [^]*^world/m);
  expect(end.stdout).toMatch(/Safe to stop n1[^]*^kv {2}HEALTHY[^]*^The upgrade is complete/m);
  expect(end).toMatchObject({ code: 0, signal: null, stderr: '' });
});
