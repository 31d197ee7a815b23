import { on, once } from 'node:events';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import {
  kill,
  runKv,
  startKv,
  TestNodes,
  type NodeProcess,
} from '../../support/processes/kv-process.js';
import { FAST_GOSSIP } from '../../support/processes/real-node.js';

const BENCH = 'bench --keys 50 --rate 100 --warmup 0 --jobs 2 --json --duration';
const nodes = new TestNodes(FAST_GOSSIP);
let running: readonly NodeProcess[];
const kv = (line: string) => runKv([...line.split(' '), '-e', running[0]!.listen]);
const leftOver = async () => /kv-bench\.[\w.]+/.exec((await kv('namespace list')).stdout)?.[0];

beforeAll(async () => {
  running = await nodes.start(3);
  await kv('status --until healthy --nodes 3 --timeout 30s');
});
afterAll(() => nodes.stop());

/** `closed` waits for the jobs too, because they share standard error. */
async function measuring(node = running[0]!) {
  const child = startKv([...BENCH.split(' '), '1h', '-e', node.listen]);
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
  const { child, closed } = await measuring(running[2]);
  await kill(running[2]!.child);
  child.kill('SIGINT');
  expect(JSON.parse(await text(child.stdout))).toMatchObject({ result: { complete: false } });
  expect(await closed).toEqual([130, null]);
  expect(await leftOver()).toBeUndefined();
});
