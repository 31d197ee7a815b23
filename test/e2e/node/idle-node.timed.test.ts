import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import {
  spawnNode,
  startNode,
  whenReady,
  type RealNode,
} from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

const YIELD = ['--background-threads', 'yield'];
const stage = new Stage();
let node: RealNode;

beforeAll(async () => {
  node = await startNode(stage, 'n1', ['--init', ...YIELD]);
});
afterAll(() => stage.clear());

function wakeUps(): { readonly count: number; readonly atMs: number } {
  const status = readFileSync(`/proc/${node.process.pid}/status`, 'utf8');
  const count = Number(/^voluntary_ctxt_switches:\s*(\d+)/m.exec(status)?.[1]);
  return { count, atMs: performance.now() };
}

it('the main thread of an idle node wakes fewer than 20 times a second', async () => {
  let last = { count: -Infinity, atMs: 0 };
  const perSecond = (): number => {
    const before = last;
    last = wakeUps();
    return ((last.count - before.count) * 1000) / (last.atMs - before.atMs);
  };
  await expect.poll(perSecond, { interval: 2_000, timeout: 20_000 }).toBeLessThan(20);
});

it("an idle node still exports its event loop's delay", async () => {
  const body = await (await fetch(`http://${node.ready.http}/metrics`)).text();
  const seconds = Number(/^nodejs_eventloop_lag_p50_seconds (.*)/m.exec(body)?.[1]);
  expect(seconds).toBeGreaterThan(0.009);
  expect(seconds).toBeLessThan(0.2);
});

it("with yield, only LevelDB's compaction thread has a lower priority", async () => {
  expect((await stage.command(['compact', '-e', node.ready.listen])).code).toBe(0);
  const { pid } = node.process;
  const threads = readdirSync(`/proc/${pid}/task`).map(Number);
  expect(getPriority(pid)).toBe(getPriority());
  expect(threads.filter((id) => getPriority(id) > getPriority(pid))).toHaveLength(1);
});

it('no thread has a lower priority by default', async () => {
  const other = await startNode(stage, 'n3', ['--init']);
  expect((await stage.command(['compact', '-e', other.ready.listen])).code).toBe(0);
  const threads = readdirSync(`/proc/${other.process.pid}/task`).map(Number);
  expect(threads.filter((id) => getPriority(id) > getPriority())).toEqual([]);
});

it('a node serves although the system refuses to change priorities', async () => {
  const refusal = join(stage.dir, 'refusal.cjs');
  writeFileSync(refusal, "require('node:os').setPriority = () => { throw new Error('EPERM'); };");
  const env = { NODE_OPTIONS: `--require ${refusal}` };
  const started = spawnNode(stage, 'n2', {
    flags: ['--init', '--log-level', 'debug', ...YIELD],
    env,
  });
  const { ready } = await whenReady(stage, 'n2', started);
  expect((await stage.command(['compact', '-e', ready.listen])).code).toBe(0);
  expect(started.stdout + started.stderr).toContain('cannot lower the priority');
});
