import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { LAUNCHER } from '../../../src/cli/dev/launcher.js';
import { KvClient } from '../../../src/client/client.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import {
  nodeArguments,
  startNode,
  whenReady,
  type RealNode,
} from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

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

/** A turn of a program in which 200 MiB of buffers grow old and die. */
const AGEING_BUFFERS = `
  kept[turn % 50] = Buffer.allocUnsafeSlow(2 ** 19);
  for (let n = 0; n < 64; n++) globalThis.young = Buffer.allocUnsafeSlow(2 ** 15);`;
/** A turn that gives no reason for a full collection. */
const YOUNG_OBJECTS = 'for (let n = 0; n < 64; n++) globalThis.young = new Array(4096);';
const AS_A_NODE = 'heap.countBuffersWithHeap();';

/** Counts the full collections in the last 400 turns of a program that has a cache. */
async function collectionsBeside(cacheMiB: number, turn: string, setUp = ''): Promise<number> {
  const program = `
    import { setImmediate } from 'node:timers/promises';
    import v8 from 'node:v8';
    const heap = await import(${JSON.stringify(HEAP)});
    heap.tuneHeap();
    ${setUp}
    globalThis.live = Array.from({ length: 300_000 }, (_, id) => ({ id }));
    globalThis.cache = new ArrayBuffer(${cacheMiB} * 2 ** 20);
    const kept = [];
    for (let turn = 0; turn < 500; turn++) {
      if (turn === 100) console.log('warm');
      ${turn}
      await setImmediate();
    }`;
  const flags = ['--max-old-space-size=2048', '--trace-gc', '--input-type=module'];
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, '-e', program]);
  return stdout.slice(stdout.indexOf('warm')).split('Mark-Compact').length - 1;
}

it('buffers that grow old cause few full collections beside a usual cache', async () => {
  expect(await collectionsBeside(1_024, AGEING_BUFFERS)).toBeGreaterThan(2);
  expect(await collectionsBeside(1_024, AGEING_BUFFERS, AS_A_NODE)).toBeLessThan(2);
});

it('a cache that is far larger than the heap does not keep V8 collecting', async () => {
  const alwaysOn = `v8.setFlagsFromString('--external-memory-accounted-in-global-limit');`;
  expect(await collectionsBeside(5_120, YOUNG_OBJECTS, alwaysOn)).toBeGreaterThan(2);
  expect(await collectionsBeside(5_120, YOUNG_OBJECTS, AS_A_NODE)).toBe(0);
});

it('V8 does not start to shrink the heap of a node, as it does for other programs', async () => {
  // V8 may log one look at the heap, after which a reducer that is off does not wait.
  const active = /Memory reducer: (?:waiting|started)/;
  const traced = [
    process.execPath,
    '--trace-memory-reducer',
    '--gc-memory-reducer-start-delay-ms=1',
  ];
  const other = stage.run([...traced, LAUNCHER, 'status', '-e', node.ready.listen]);
  await other.ended;
  expect(other.stdout).toMatch(active);
  const started = stage.run([...traced, LAUNCHER, ...nodeArguments(stage, 'n2', ['--init'])]);
  await whenReady(stage, 'n2', started);
  started.signal('SIGTERM');
  await started.ended;
  expect(started.stdout).not.toMatch(active);
});
