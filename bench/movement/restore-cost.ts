import { execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { RestoreResult } from '../../src/cli/restore/render-restore.js';
import { formatAddress } from '../../src/stdx/address.js';
import { formatSize } from '../../src/stdx/size.js';
import type { DataSet } from '../support/data-set.js';
import { startRealCluster, type RealCluster } from '../support/real-cluster.js';
import { cpuSeconds, endedChildrenCpuSeconds, memoryBytes } from '../support/usage.js';

const LAUNCHER = fileURLToPath(new URL('../../bin/run.js', import.meta.url));
const PRINT_PEAK =
  'data:text/javascript,process.on("exit",()=>console.error(process.resourceUsage().maxRSS))';
/** The last replica's writes and the index's upkeep count too. */
const SETTLE_MS = 2_000;

/** Runs a command against a cluster. */
export async function kv(
  { endpoints }: RealCluster,
  args: readonly string[],
): Promise<{ readonly result: unknown; readonly peakBytes: number }> {
  const flags = ['-e', endpoints.map(formatAddress).join(), '--json', '-q'];
  const command = ['--import', PRINT_PEAK, LAUNCHER, ...args, ...flags];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, command);
  const { result } = JSON.parse(stdout) as { result: unknown };
  return { result, peakBytes: 1024 * Number(stderr.trim().split('\n').at(-1)) };
}

export async function withCluster<T>(use: (cluster: RealCluster) => Promise<T>): Promise<T> {
  const cluster = await startRealCluster(3, LAUNCHER);
  return await use(cluster).finally(() => cluster.stop());
}

export function measureRestore(from: string, data: DataSet): Promise<object> {
  return withCluster(async (cluster) => {
    const start = { nodes: cpuSeconds(cluster.pids), own: endedChildrenCpuSeconds() };
    const { result, peakBytes } = await kv(cluster, ['restore', from]);
    const nodeBytes = Math.max(...cluster.pids.map(memoryBytes));
    await sleep(SETTLE_MS);
    const nodes = cpuSeconds(cluster.pids) - start.nodes;
    const own = endedChildrenCpuSeconds() - start.own;
    const { tookMs, namespaces } = result as RestoreResult;
    const count = namespaces[0]?.verified;
    if (count !== data.keys) throw new Error(`found ${count} of ${data.keys} keys`);
    const perKey = (seconds: number): number => Math.round((seconds * 1e6) / data.keys);
    return {
      'keys/s': Math.round((data.keys * 1000) / tookMs),
      'command µs': perKey(own),
      'nodes µs': perKey(nodes),
      'all µs': perKey(own + nodes),
      'command memory': formatSize(peakBytes),
      'node memory': formatSize(nodeBytes),
    };
  });
}
