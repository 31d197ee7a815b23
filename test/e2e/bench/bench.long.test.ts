import { on, once } from 'node:events';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { kill, runKv, startKv } from '../../support/processes/kv-process.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { FAST_GOSSIP } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

const BENCH = 'bench --keys 50 --rate 100 --warmup 0 --jobs 2 --json --duration';
const stage = new Stage();
let cluster: RealCluster;
const kv = (line: string) => runKv([...line.split(' '), '-e', cluster.node('n1').ready.listen]);
const leftOver = async () => /kv-bench\.[\w.]+/.exec((await kv('namespace list')).stdout)?.[0];

beforeAll(async () => {
  cluster = await RealCluster.start(stage, 3, FAST_GOSSIP);
  await kv('status --until healthy --nodes 3 --timeout 30s');
});
afterAll(() => stage.clear());

/** `closed` waits for the jobs too, because they share standard error. */
async function measuring(name = 'n1') {
  const child = startKv([...BENCH.split(' '), '1h', '-e', cluster.node(name).ready.listen]);
  onTestFinished(() => kill(child));
  const closed = once(child, 'close');
  for await (const chunk of on(child.stderr, 'data')) if (String(chunk).includes('50 of 50')) break;
  return { child, closed };
}

it('the jobs of a killed run end, and the next run drops only its own namespace', async () => {
  const { child, closed } = await measuring();
  child.kill('SIGKILL');
  await closed;
  const name = String(await leftOver());
  const { code, stdout, stderr } = await kv(`${BENCH} 600ms`);
  expect(code).toBe(0);
  expect(stderr).toContain(`drop ${name}\ntry: kv help namespace drop`);
  expect(JSON.parse(stdout)).toMatchObject({
    result: { succeeded: 60, operations: { write: { count: 10 } } },
  });
  expect((await kv(`namespace drop ${name} --confirm ${name}`)).code).toBe(0);
  expect(await leftOver()).toBeUndefined();
});

it('drops its namespace after a hangup that closes its output', async () => {
  const { child, closed } = await measuring();
  child.stderr.destroy();
  child.stdout.destroy();
  child.kill('SIGHUP');
  await closed;
  expect(await leftOver()).toBeUndefined();
});

it('reports and drops its namespace after Ctrl-C, even if its endpoint has died', async () => {
  const { child, closed } = await measuring('n3');
  await cluster.node('n3').process.kill();
  child.kill('SIGINT');
  expect(JSON.parse(await text(child.stdout))).toMatchObject({ result: { complete: false } });
  expect(await closed).toEqual([130, null]);
  expect(await leftOver()).toBeUndefined();
});
