import { execFile, spawn } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { RestoreResult } from '../src/cli/restore/render-restore.js';
import { formatAddress } from '../src/stdx/address.js';
import { formatSize } from '../src/stdx/size.js';
import { kill } from '../test/support/processes/kv-process.js';
import type { DataSet } from './data-set.js';
import { startRealCluster, type RealCluster } from './real-cluster.js';
import { cpuSeconds, memoryBytes } from './usage.js';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const PRINT_PEAK =
  'data:text/javascript,process.on("exit",()=>console.error(process.resourceUsage().maxRSS))';
/** The last replica's writes and the index's upkeep count too. */
const SETTLE_MS = 2_000;

interface Command {
  /** A checkout that has been built. */
  readonly build?: string;
  readonly env?: NodeJS.ProcessEnv | undefined;
}

/** Runs a command against a cluster. */
export async function kv(
  { endpoints }: RealCluster,
  args: readonly string[],
  { build = ROOT, env }: Command = {},
): Promise<{ readonly result: unknown; readonly peakBytes: number }> {
  const flags = ['-e', endpoints.map(formatAddress).join(), '--json', '-q'];
  const command = ['--import', PRINT_PEAK, resolve(build, 'bin/run.js'), ...args, ...flags];
  const options = { env: { ...process.env, ...env } };
  const { stdout, stderr } = await promisify(execFile)(process.execPath, command, options);
  const { result } = JSON.parse(stdout) as { result: unknown };
  return { result, peakBytes: 1024 * Number(stderr.trim().split('\n').at(-1)) };
}

export async function withCluster<T>(
  use: (cluster: RealCluster) => Promise<T>,
  build = ROOT,
): Promise<T> {
  const cluster = await startRealCluster(3, resolve(build, 'bin/run.js'));
  return await use(cluster).finally(() => cluster.stop());
}

interface Comparison {
  readonly before: string;
  /** The backup, which is made unless the directory exists. */
  readonly dir: string;
  readonly data: DataSet;
  readonly isS3: boolean;
  readonly pairs: number;
}

/** The other build makes a backup. Then the builds take turns to restore it into their own nodes. */
export async function compareRestores(options: Comparison): Promise<readonly object[]> {
  const { before, dir, data, isS3, pairs } = options;
  if (!existsSync(dir))
    await withCluster(async (cluster) => {
      const client = cluster.client();
      await data.load(client).finally(() => client.close());
      await kv(cluster, ['backup', 'create', dir], { build: before });
    }, before);
  const server = isS3 ? await serveS3(dirname(dir)) : undefined;
  const from = server ? `s3://${basename(dir)}` : dir;
  const rows = [];
  try {
    for (let pair = 0; pair < pairs; pair++) {
      const old = await measureRestore(from, data, { build: before, env: server?.env });
      const now = await measureRestore(from, data, { env: server?.env });
      const ratio = (now.cpuSeconds / old.cpuSeconds).toFixed(2);
      rows.push({ build: 'before', ...old.row }, { build: 'this', ...now.row, ratio });
    }
  } finally {
    await server?.stop();
  }
  return rows;
}

export function measureRestore(
  from: string,
  data: DataSet,
  command: Command,
): Promise<{ readonly cpuSeconds: number; readonly row: object }> {
  return withCluster(async (cluster) => {
    const start = { nodes: cpuSeconds(cluster.pids), own: endedChildrenSeconds() };
    const { result, peakBytes } = await kv(cluster, ['restore', from], command);
    const nodeBytes = Math.max(...cluster.pids.map(memoryBytes));
    await sleep(SETTLE_MS);
    const nodes = cpuSeconds(cluster.pids) - start.nodes;
    const own = endedChildrenSeconds() - start.own;
    const { tookMs, namespaces } = result as RestoreResult;
    const count = namespaces[0]?.verified;
    if (count !== data.keys) throw new Error(`found ${count} of ${data.keys} keys`);
    const perKey = (seconds: number): number => Math.round((seconds * 1e6) / data.keys);
    const row = {
      'keys/s': Math.round((data.keys * 1000) / tookMs),
      'command µs': perKey(own),
      'nodes µs': perKey(nodes),
      'all µs': perKey(own + nodes),
      'command memory': formatSize(peakBytes),
      'node memory': formatSize(nodeBytes),
    };
    return { cpuSeconds: own + nodes, row };
  }, command.build);
}

/** The CPU time of this process's children that have ended, and of theirs. */
function endedChildrenSeconds(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ') ?? [];
  return (Number(fields[13]) + Number(fields[14])) / 100;
}

/** Serves the folders of a directory as buckets, with the rclone of `scripts/install-s3-tools.sh`. */
async function serveS3(dir: string): Promise<{ env: NodeJS.ProcessEnv; stop(): Promise<void> }> {
  const flags = '--addr 127.0.0.1:0 --auth-key test,testsecret --config /dev/null --etag-hash=';
  const rclone = resolve(ROOT, '.cache/s3-tools/bin/rclone');
  const child = spawn(rclone, ['serve', 's3', dir, ...flags.split(' ')]);
  process.once('exit', () => child.kill('SIGKILL'));
  for await (const line of createInterface(child.stderr)) {
    const [endpoint] = /http:\/\/127\.0\.0\.1:\d+/.exec(line) ?? [];
    if (endpoint === undefined) continue;
    child.stderr.resume();
    const keys = { AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: 'testsecret' };
    const env = { KV_S3_ENDPOINT: endpoint, AWS_REGION: 'us-east-1', ...keys };
    return { env, stop: () => kill(child) };
  }
  throw new Error('rclone did not start');
}
