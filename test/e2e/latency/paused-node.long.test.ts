import { afterAll, expect, it } from 'vitest';
import { QuorumLoad } from '../../support/processes/quorum-load.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';

const stage = new Stage();
afterAll(() => stage.clear());

it('kv latency names a node that keeps being paused, and goes on without a dead one', async () => {
  const cluster = await RealCluster.start(stage, 3);
  const latency = ['latency', '-e', cluster.node('n1').ready.listen];
  const idle = await stage.json(latency);
  expect(idle.document.result).toMatchObject({ findings: [{ cause: 'no-requests' }] });
  for (const bad of ['--node=n9', '--since=2h'])
    expect((await stage.command([...latency, bad])).code).toBe(2);

  const client = cluster.client([cluster.node('n1').client]);
  const load = new QuorumLoad(client, 1);
  await load.more(10);
  const victim = cluster.node('n2').process;
  let beats = 0;
  const timer = setInterval(
    () => process.kill(victim.pid, ++beats % 3 === 0 ? 'SIGCONT' : 'SIGSTOP'),
    200,
  );
  try {
    const watch = stage.kv([...latency, '--watch', '--interval', '500ms']);
    await expect
      .poll(() => watch.stdout, { timeout: 30_000 })
      .toMatch(/the target is 10ms\n(.*% of attempts .*\n)*.*the process of n2 is paused/);
  } finally {
    clearInterval(timer);
    await victim.stop('SIGKILL');
    await load.stop().finally(() => client.close());
  }

  const { code, document } = await stage.json(latency);
  expect(code).toBe(0);
  expect(document.result).toMatchObject({ uncounted: [{ node: 'n2' }] });
});
