import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { formatAddress } from '../../src/stdx/address.js';
import { DataSet } from '../data-set.js';
import { startRealCluster } from '../real-cluster.js';
import { copyAtFloor, type Copied } from '../refill/floor.js';
import { cpuSeconds, endedChildrenCpuSeconds, memoryBytes } from '../usage.js';

const VALUE_BYTES = 10_000;
const SAMPLE_MS = 100;

/** A program that scans with the library at its first argument, and checks what it gets. */
const SCANNER = `
  const [library, endpoint, expected] = process.argv.slice(1);
  const client = await (await import(library)).connect(endpoint);
  let bytes = 0;
  for await (const { value } of client.scan()) bytes += value.length;
  await client.close();
  if (bytes !== Number(expected)) throw new Error('the scan returned ' + bytes + ' bytes');`;

interface CostOptions {
  readonly dataBytes: number;
  readonly nodes: number;
  readonly rounds: number;
}

interface Read extends Copied {
  readonly clientCpuSeconds: number;
  readonly nodeBytes: number;
}

/** Runs a client program to its end, and discards its output. Its CPU time includes its start. */
async function read(
  args: readonly string[],
  pids: readonly number[],
  bytes: number,
): Promise<Read> {
  const before = {
    nodes: cpuSeconds(pids),
    client: endedChildrenCpuSeconds(),
    ms: performance.now(),
  };
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  child.stdout.resume();
  let nodeBytes = 0;
  const sampling = setInterval(
    () => (nodeBytes = Math.max(nodeBytes, ...pids.map(memoryBytes))),
    SAMPLE_MS,
  );
  const [code] = (await once(child, 'close')) as [number | null];
  clearInterval(sampling);
  if (code !== 0) throw new Error(`a client exited with ${code}`);
  const clientCpuSeconds = endedChildrenCpuSeconds() - before.client;
  return {
    bytes,
    seconds: (performance.now() - before.ms) / 1000,
    cpuSeconds: cpuSeconds(pids) - before.nodes + clientCpuSeconds,
    clientCpuSeconds,
    nodeBytes,
  };
}

/** Lets the floor, a scan and `kv export` of a built checkout take turns, and returns a row for each. */
export async function scanCosts(
  build: string,
  { dataBytes, nodes, rounds }: CostOptions,
): Promise<object[]> {
  const launcher = resolve(build, 'bin/run.js');
  const cluster = await startRealCluster(nodes, launcher);
  const client = cluster.client();
  try {
    const data = new DataSet('user', Math.ceil(dataBytes / VALUE_BYTES), VALUE_BYTES);
    await data.load(client);
    const [endpoint, bytes] = [formatAddress(cluster.endpoints[0]!), data.keys * VALUE_BYTES];
    const library = pathToFileURL(resolve(build, 'dist/client/package-entry.js')).href;
    const scanner = ['--input-type=module', '--eval', SCANNER, library, endpoint, String(bytes)];
    const exporter = [launcher, 'export', '--endpoint', endpoint, '--quiet'];
    // This warms the nodes up, and lets them notice that the load has ended.
    await read(scanner, cluster.pids, bytes);
    const [floors, scans, exports]: [Copied[], Read[], Read[]] = [[], [], []];
    while (floors.length < rounds) {
      scans.push(await read(scanner, cluster.pids, bytes));
      exports.push(await read(exporter, cluster.pids, bytes));
      floors.push(await copyAtFloor(bytes, VALUE_BYTES));
    }
    const rowOf = (work: string, reads: readonly Read[]): object => ({
      ...figuresOf(work, reads),
      ofTheClient: perGB(reads, 'clientCpuSeconds').toFixed(1),
      cpuOverFloor: (perGB(reads, 'cpuSeconds') / perGB(floors, 'cpuSeconds')).toFixed(2),
      nodeMiB: Math.round(Math.max(...reads.map(({ nodeBytes }) => nodeBytes)) / 2 ** 20),
    });
    return [figuresOf('floor', floors), rowOf('scan', scans), rowOf('export', exports)];
  } finally {
    await client.close();
    await cluster.stop();
  }
}

function figuresOf(work: string, all: readonly Copied[]): object {
  const cpuSecondsPerGB = perGB(all, 'cpuSeconds').toFixed(1);
  return { work, mbPerSecond: Math.round(1000 / perGB(all, 'seconds')), cpuSecondsPerGB };
}

function perGB<Name extends string>(
  all: readonly Readonly<Record<Name | 'bytes', number>>[],
  name: Name,
): number {
  const sumOf = (field: Name | 'bytes'): number => all.reduce((sum, one) => sum + one[field], 0);
  return (1e9 * sumOf(name)) / sumOf('bytes');
}
