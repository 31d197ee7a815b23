import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { LAUNCHER } from '../../../src/cli/dev/launcher.js';
import { KvClient } from '../../../src/client/client.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import {
  FAST_GOSSIP,
  nodeArguments,
  startNode,
  whenReady,
  type RealNode,
} from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

const PACKAGE_ENTRY = new URL('../../../dist/client/package-entry.js', import.meta.url).href;
const HEAP = new URL('../../../dist/server/process/heap.js', import.meta.url).href;

let stage: Stage;
let node: RealNode;

beforeAll(async () => {
  stage = new Stage();
  node = await startNode(stage, 'n1', ['--init']);
});

afterAll(async () => {
  await stage.clear();
});

/** Returns the number of full garbage collections since the process started. */
async function collections(): Promise<number> {
  const body = await (await fetch(`http://${node.ready.http}/metrics`)).text();
  const line = /^nodejs_gc_duration_seconds_count\{kind="major"\} (\d+)/m;
  return Number(line.exec(body)?.[1] ?? 0);
}

it('a node that serves 10 KB values rarely runs a full garbage collection', async () => {
  const env = systemEnv();
  const transport = new GrpcClientTransport(env);
  const client = new KvClient({ ...env, endpoints: [node.client], transport });
  const value = new Uint8Array(10_240).fill(120);
  const before = await collections();
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < 10_000) {
      const key = utf8Encode(`k${next++ % 1_000}`);
      await client.put(key, value, { level: 'one' });
      await client.get(key, { level: 'one' });
    }
  };
  await Promise.all(Array.from({ length: 16 }, work));
  client.close();
  // With default settings, V8 runs about 30.
  expect((await collections()) - before).toBeLessThan(10);
});

it('a backlog does not send later requests to the old generation', async () => {
  const program = `
    import { getHeapSpaceStatistics } from 'node:v8';
    (await import(${JSON.stringify(HEAP)})).tuneHeap();
    const oldBytes = () =>
      getHeapSpaceStatistics().find((space) => space.space_name === 'old_space').space_used_size;
    const request = (id) => ({ id, key: 'k', level: 'one', trace: false });
    const backlog = [];
    for (let id = 0; id < 1_000_000; id++) backlog.push(request(id));
    const serve = (count) => {
      for (let id = 0; id < count; id++) globalThis.current = request(id);
    };
    serve(1_000_000);
    const before = oldBytes();
    serve(200_000);
    console.log(oldBytes() - before, backlog.length);`;
  const flags = ['--min-semi-space-size=16', '--max-semi-space-size=16', '--input-type=module'];
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, '-e', program]);
  // Left alone, V8 puts all 11 MB there.
  expect(Math.abs(parseInt(stdout))).toBeLessThan(1024 * 1024);
});

/** Runs a program that has a client `kv`, and returns what it printed. */
function printedBy(body: string, ...flags: string[]): Promise<string> {
  return printedWith(node, body, flags);
}

async function printedWith({ ready }: RealNode, body: string, flags: string[]): Promise<string> {
  const program = `
    const { connect } = await import(${JSON.stringify(PACKAGE_ENTRY)});
    const kv = await connect('${ready.listen}');
    ${body}
    await kv.close();`;
  const args = [...flags, '--input-type=module', '-e', program];
  return (await promisify(execFile)(process.execPath, args, { maxBuffer: Infinity })).stdout;
}

/** The young generation of a long-running program. */
const youngOf = (mib: number): string[] => [
  `--min-semi-space-size=${mib}`,
  `--max-semi-space-size=${mib}`,
];

it.each([16, 64])(
  'a program with %i MiB of young objects frees 10 KB values before they start a full collection',
  async (mib) => {
    const body = `
      await kv.put('large', new Uint8Array(10_000));
      let peak = 0;
      for (let i = 0; i < 1_000; i++) {
        await Promise.all([1, 2, 3, 4].map(() => kv.get('large')));
        peak = Math.max(peak, process.memoryUsage().arrayBuffers);
      }
      console.log(peak);`;
    // Left alone, V8 lets 32 MiB pile up.
    expect(Number(await printedBy(body, ...youngOf(mib)))).toBeLessThan(8 * 1024 * 1024);
  },
);

it("a burst does not send a program's later operations to the old generation", async () => {
  const body = `
    const value = new Uint8Array(10_000);
    console.log('burst');
    for (const call of [(n) => kv.put('b' + n, value), (n) => kv.get('b' + n)])
      await Promise.all(Array.from({ length: 3_000 }, (_, n) => call(n % 500)));`;
  const trace = await printedBy(body, '--trace-pretenuring-statistics', ...youngOf(8));
  const lines = trace.slice(trace.indexOf('burst\n')).split('\n');
  expect(lines.filter((line) => /(undecided|maybe tenure) => tenure/.test(line))).toEqual([]);
});

it.each([[[]], [['--no-allocation-site-pretenuring', '--expose-gc']]])(
  "the library leaves V8's flags %j as it found them",
  async (flags) => {
    const body = `
      const { cachedDataVersionTag: tag } = await import('node:v8');
      const before = tag();
      await kv.put('large', new Uint8Array(10_000));
      await Promise.all(Array.from({ length: 500 }, (_, n) => kv.put('f' + n, 'v')));
      for (let i = 0; i < 1_000 || tag() !== before; i++) await kv.get('large');
      console.log(typeof (await import('node:vm')).runInNewContext('globalThis.gc'));`;
    expect(await printedBy(body, ...flags)).toBe(flags.length > 0 ? 'function\n' : 'undefined\n');
  },
);

it('V8 does not start to shrink the heap of a node, as it does for other programs', async () => {
  // Later releases may log one look at the heap, after which a reducer that is off does not wait.
  const [trace, active] = process.version.startsWith('v20.')
    ? ['gc-verbose', /Memory reducer/]
    : ['memory-reducer', /Memory reducer: (?:waiting|started)/];
  const traced = [process.execPath, `--trace-${trace}`, '--gc-memory-reducer-start-delay-ms=1'];
  const other = stage.run([...traced, LAUNCHER, 'status', '-e', node.ready.listen]);
  await other.ended;
  expect(other.stdout).toMatch(active);
  const started = stage.run([...traced, LAUNCHER, ...nodeArguments(stage, 'n2', ['--init'])]);
  await whenReady(stage, 'n2', started);
  started.signal('SIGTERM');
  await started.ended;
  expect(started.stdout).not.toMatch(active);
});

// With three nodes the calls are direct, and with one they fall back to a coordinator.
it.each([1, 3])(
  'an idle program keeps the compiled code of the library (%i nodes)',
  async (nodes) => {
    const own = new Stage();
    onTestFinished(() => own.clear());
    const cluster = await RealCluster.start(own, nodes, FAST_GOSSIP);
    const body = `
    async function use(_, lane) {
      for (let i = 0; i < 300; i++) await (i % 5 ? kv.get('i' + lane) : kv.put('i' + lane, 'v'));
    }
    await Promise.all(Array.from({ length: 32 }, use));
    await new Promise(setImmediate);
    gc();`;
    // Like the collections that shrink an idle heap, this one spares no unused shape.
    const flags = ['--expose-gc', '--retain-maps-for-n-gc=0', '--trace-opt', '--trace-deopt'];
    const lines = (await printedWith(cluster.node('n1'), body, flags))
      .split('\n')
      .filter((line) => /writeClientOp|readResult|FoundValue/.test(line));
    expect(lines.join()).toContain('completed');
    expect(lines.filter((line) => line.includes('weak objects'))).toEqual([]);
  },
);
