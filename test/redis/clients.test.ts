import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { RealCluster } from '../support/processes/real-cluster.js';
import { endpointOf, FAST_GOSSIP } from '../support/processes/real-node.js';
import { startRouter } from '../support/processes/real-router.js';
import { Stage } from '../support/processes/stage.js';
import { ROOT, type StagedProcess } from '../support/processes/staged-process.js';
import { RawClient } from './raw-client.js';
import { tool } from './tools.js';
import { defined } from '../support/defined.js';

/**
 * Each program has a worker for a node, one for a router and one for the node that dies. It prints
 * a line for each event: its kind, the worker and some words.
 * - `set KEY`: the key was set to its own name.
 * - `counting COUNTER` and `count COUNTER VALUE`: an increment starts, and is acknowledged.
 * - `holders COUNT`: the worker has the lock, which this many workers now think they have.
 * - `admitted KEY` and `limited KEY`: the verdict of a rate limiter that allows five.
 * - `views COUNT`: a page view in one session.
 */
const PROGRAMS = {
  ioredis: () => [process.execPath, tool('ioredis.mjs')],
  'node-redis': () => [process.execPath, tool('node-redis.mjs')],
  'redis-py': () => [tool('python'), join(ROOT, 'test/redis/clients/redis_py.py')],
  'go-redis': () => [tool('go-redis')],
};
const NAMES = Object.keys(PROGRAMS);
const LOCKERS = NAMES.filter((name) => name !== 'node-redis');
const DYING = '2';
/** The events of each kind that every phase waits for. */
const PROGRESS = 20;

const stage = new Stage();
const programs = new Map<string, StagedProcess>();
let cli: StagedProcess;
let reader: RawClient;

function events(name: string, kind: string): readonly (readonly string[])[] {
  // The last line may be incomplete.
  const lines = programs.get(name)?.stdout.split('\n').slice(0, -1) ?? [];
  return lines
    .filter((line) => line.startsWith(`${kind} `))
    .map((line) => line.split(' ').slice(1));
}

/** Waits until the given workers of every program have done more work. */
async function progress(workers: readonly string[]): Promise<void> {
  const counts = (): readonly (readonly [string, number])[] => [
    ...NAMES.flatMap((name) =>
      workers.map((worker) => {
        const own = events(name, 'count').filter(([by]) => by === worker);
        return [`${name} ${worker}`, own.length] as const;
      }),
    ),
    ...LOCKERS.map((name) => [`${name} locks`, events(name, 'holders').length] as const),
    ['views', events('node-redis', 'views').length],
    ['redis-cli', cli.stdout.split('\n').length],
  ];
  const before = new Map(counts());
  await vi.waitFor(
    () =>
      expect(counts().filter(([what, n]) => n < (before.get(what) ?? 0) + PROGRESS)).toEqual([]),
    { timeout: 90_000, interval: 200 },
  );
}

/** Expects counts that rise by one, except for the steps whose outcome was unknown. */
function expectSteps(counts: readonly number[], unknown: number): void {
  expect(counts.filter((count, i) => count <= (counts[i - 1] ?? 0))).toEqual([]);
  expect(Math.max(...counts)).toBeLessThanOrEqual(counts.length + unknown);
}

async function valuesOf(keys: readonly string[]): Promise<readonly string[]> {
  const replies = await reader.pipeline(keys.map((key) => ['GET', key]));
  return replies.map((reply) => String(reply).slice(1));
}

beforeAll(async () => {
  const cluster = await RealCluster.start(stage, 3, [
    ...FAST_GOSSIP,
    '--redis-listen',
    '127.0.0.1:0',
  ]);
  const router = await startRouter(stage, 'r1', [
    '--join',
    cluster.endpoints(),
    '--redis-listen',
    '127.0.0.1:0',
  ]);
  const [live, routed, dying] = [cluster.node('n1'), router, cluster.node('n3')].map(
    ({ ready }) => `${endpointOf(ready.redis ?? '').port}`,
  );
  // A router cannot create the namespace.
  reader = await RawClient.connect(Number(live));
  expect(await reader.pipeline([['SET', 'first', '1']])).toEqual(['+OK']);
  for (const [name, command] of Object.entries(PROGRAMS))
    programs.set(name, stage.run([...command(), defined(live), defined(routed), defined(dying)]));
  cli = stage.run([
    tool('redis-cli'),
    '-p',
    defined(live),
    '-r',
    '-1',
    '-i',
    '0.04',
    'incr',
    'visits',
  ]);

  await progress(['0', '1', DYING]);
  const { process, ready } = cluster.node('n3');
  await process.kill();
  await progress(['0', '1']);
  const again = new RealCluster(stage, FAST_GOSSIP);
  await again.startNode('n3', ['--listen', ready.listen, '--redis-listen', ready.redis ?? '']);
  await progress(['0', '1', DYING]);
  await Promise.all([cli, ...programs.values()].map((program) => program.kill()));
  reader.close();
  reader = await RawClient.connect(Number(dying));
}, 360_000);

afterAll(() => stage.clear());

describe('while a node is killed and restarted', () => {
  it.each(NAMES)('%s loses no acknowledged write', async (name) => {
    const keys = events(name, 'set').map(([, key]) => defined(key));
    expect(await valuesOf(keys)).toEqual(keys);
  });

  it.each(NAMES)('%s counts no increment twice, and loses none', async (name) => {
    for (const counter of [`${name}:shared`, `${name}:resent`]) {
      const own = (kind: string) => events(name, kind).filter((words) => words[1] === counter);
      const counts = own('count').map(([, , count]) => Number(count));
      expect(new Set(counts).size).toBe(counts.length);
      const total = Number((await valuesOf([counter]))[0]);
      expect(total).toBeGreaterThanOrEqual(Math.max(...counts));
      // A client resends the command that was in flight when its own listener died.
      const resent = counter.endsWith('resent') ? 1 : 0;
      expect(total).toBeLessThanOrEqual(own('counting').length + resent);
    }
  });

  it.each(NAMES)('%s keeps its connections to the listeners that stay up', (name) => {
    const errors = events(name, 'error').filter(([worker]) => worker !== DYING);
    // On a busy machine a command can time out, and a lock can then expire before its release.
    const isReply = /KV_\w+ (?:not applied|outcome unknown)|site answered|release|not held/;
    expect(errors.map((words) => words.join(' ')).filter((text) => !isReply.test(text))).toEqual(
      [],
    );
  });

  it.each(LOCKERS)('the lock of %s never has two holders', (name) => {
    const locks = events(name, 'holders');
    expect(new Set(locks.map(([worker]) => worker)).size).toBeGreaterThan(1);
    expect(locks.filter(([, holders]) => holders !== '1')).toEqual([]);
  });

  it('redis-cli counts every increment once', () => {
    const lines = cli.stdout.split('\n').slice(0, -1);
    const counts = lines.filter((line) => /^\d+$/.test(line)).map(Number);
    expectSteps(counts, lines.filter((line) => line.includes('outcome unknown')).length);
  });

  it('a session of connect-redis keeps every view, on two web servers', () => {
    const views = events('node-redis', 'views').map(([, count]) => Number(count));
    const failed = events('node-redis', 'error').filter((words) => words.includes('site'));
    expectSteps(views, failed.length);
  });

  it('a rate limiter admits no more than its limit', () => {
    const admitted = events('ioredis', 'admitted').map(([, key]) => key);
    const counts = [...new Set(admitted)].map(
      (key) => admitted.filter((one) => one === key).length,
    );
    expect(Math.max(...counts)).toBe(5);
    expect(events('ioredis', 'limited').length).toBeGreaterThan(0);
  });
});
