import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { KvClient } from '../../src/client/client.js';
import { eachAtOnce } from '../../src/stdx/at-once.js';
import { formatSize } from '../../src/stdx/size.js';
import { positiveOf } from '../support/flags.js';
import { startRealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';
import { cpuSeconds } from '../support/usage.js';

const AT_ONCE = 32;

const { values } = parseArgs({
  options: {
    json: { type: 'boolean', default: false },
    clients: { type: 'string', default: '10000' },
    memory: { type: 'string', default: '2GiB' },
    seconds: { type: 'string', default: '60' },
    secure: { type: 'boolean', default: false },
  },
});
const count = positiveOf('--clients', values.clients);
const idleMs = positiveOf('--seconds', values.seconds) * 1_000;

process.env.KV_NODE_MEMORY = values.memory;
const cluster = await startRealCluster(1, undefined, { secure: values.secure });
const operator = cluster.client();
const clients: KvClient[] = [];
let failed = 0;

/** Lets every client write and read a key of its own. Each has its own connection. */
async function callAll(): Promise<void> {
  await eachAtOnce(Array(count).keys(), AT_ONCE, async (at) => {
    const client = (clients[at] ??= cluster.client());
    await client.put(`key${at}`, 'v'.repeat(1_024)).catch(() => (failed += 1));
    await client.get(`key${at}`).catch(() => (failed += 1));
  });
}

async function measure(phase: string, run: () => Promise<unknown>): Promise<object> {
  const [startMs, cpuBefore] = [performance.now(), cpuSeconds(cluster.pids)];
  await run();
  const status = readFileSync(`/proc/${cluster.pids[0]}/status`, 'utf8');
  return {
    phase,
    seconds: Math.round((performance.now() - startMs) / 1_000),
    nodeCpuSeconds: Number((cpuSeconds(cluster.pids) - cpuBefore).toFixed(2)),
    peakResident: formatSize(1024 * Number(/VmHWM:\s+(\d+)/.exec(status)?.[1])),
    sessions: (await operator.status()).nodes[0]?.report?.clientStreams,
    failed,
  };
}

try {
  const rows = [
    await measure('no clients', () => operator.status()),
    await measure('connect, put and get', callAll),
    await measure('idle', () => sleep(idleMs)),
    await measure('put and get', callAll),
  ];
  printReport(`${count} clients of one node with --memory ${values.memory}`, rows, values);
} finally {
  for (const client of [operator, ...clients]) await client.close();
  await cluster.stop();
}
