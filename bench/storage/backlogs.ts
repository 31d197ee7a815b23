import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { openLoop } from '../../src/cli/bench/loops.js';
import { Tally } from '../../src/cli/bench/tally.js';
import { eachAtOnce } from '../../src/stdx/at-once.js';
import { ROOT } from '../../test/support/processes/staged-process.js';
import '../release/exit-on-signal.js';
import { clock } from '../support/closed-loop.js';
import { DataSet } from '../support/data-set.js';
import { BadOption, positiveOf } from '../support/flags.js';
import { startRealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';

/**
 * Shows whether upkeep keeps up with three nodes' clients, beside processes that only burn CPU time.
 *
 *     npm run bench -- backlogs [--only hints,expiry,purge] [--rate 1000] [--seconds 80] [--loops 4]
 *       [--launcher bin/run.js] [--json]
 */
const { values: flags } = parseArgs({
  options: {
    only: { type: 'string', default: 'hints,expiry,purge' },
    rate: { type: 'string', default: '1000' },
    seconds: { type: 'string', default: '80' },
    loops: { type: 'string', default: '4' },
    launcher: { type: 'string', default: join(ROOT, 'bin/run.js') },
    json: { type: 'boolean', default: false },
  },
});
const RATE = positiveOf('--rate', flags.rate);
const LOAD_MS = 1_000 * positiveOf('--seconds', flags.seconds);
const LOOPS = positiveOf('--loops', flags.loops);
const HINTS = { count: 5_000, readsPerSecond: 100, maxMs: 300_000 };
const SAMPLES = 4;
const GRACE_MS = 60_000;

const CASES = { hints, expiry, purge };
const chosen = Object.entries(CASES).filter(([name]) => flags.only.split(',').includes(name));
if (chosen.length < flags.only.split(',').length)
  throw new BadOption(`--only takes ${Object.keys(CASES).join(', ')}, not "${flags.only}"`);

const cluster = await startRealCluster(3, flags.launcher);
const client = cluster.client();
const data = new DataSet('hinted', HINTS.count, 1_000);

const secondsSince = (startMs: number): number => Math.round((performance.now() - startMs) / 1_000);

/** Runs `work` beside the busy loops and a steady load. */
async function beside(
  perSecond: number,
  call: (n: number) => Promise<unknown>,
  work: (tally: Tally) => Promise<object[]>,
): Promise<object[]> {
  // Each loop also ends with this process.
  const loops = Array.from({ length: LOOPS }, () =>
    spawn('sh', ['-c', 'while kill -0 $PPID; do :; done'], { stdio: 'ignore' }),
  );
  const [tally, stopped] = [new Tally(), new AbortController()];
  const { signal } = stopped;
  const load = openLoop(
    { clock, perSecond, signal, durationMs: Infinity, tally: () => tally },
    call,
  );
  const rows = await work(tally);
  for (const loop of loops) loop.kill();
  stopped.abort();
  await load;
  return rows;
}

/** Times the replay from the moment at which the target is ready. */
async function hints(): Promise<object[]> {
  await cluster.kill('n3', 'SIGTERM');
  await data.load(client, 0, 'quorum');
  const read = (n: number) => client.get(data.key(n));
  return await beside(HINTS.readsPerSecond, read, async (tally) => {
    const startMs = performance.now();
    await cluster.restart('n3');
    const [startSeconds, readyMs] = [secondsSince(startMs), performance.now()];
    while (Math.max(...(await cluster.metric('kv_node_hints_bytes'))) > 0) {
      if (performance.now() - readyMs > HINTS.maxMs)
        throw new Error('the hints were not delivered');
      await sleep(500);
    }
    const delivered = (await cluster.metric('kv_node_hints_delivered_total')).reduce(
      (a, b) => a + b,
    );
    return [
      { delivered, startSeconds, replaySeconds: secondsSince(readyMs), failed: tally.failed },
    ];
  });
}

function expiry(): Promise<object[]> {
  const put = (n: number) => client.put(`expiring:${n}`, data.value(n), { ttlMs: 2_000 });
  return beside(RATE, put, async (tally) => {
    const startMs = performance.now();
    const rows: object[] = [];
    while (rows.length < SAMPLES) {
      await sleep(LOAD_MS / SAMPLES);
      const behind = Math.max(...(await cluster.metric('kv_store_expiry_lag_seconds')));
      const { succeeded: puts, failed } = tally;
      rows.push({
        seconds: secondsSince(startMs),
        puts,
        behindSeconds: Math.round(behind),
        failed,
      });
    }
    return rows;
  });
}

/** A repair starts with a backlog. That shrinks if it purges more than the clients delete meanwhile. */
async function purge(): Promise<object[]> {
  await cluster.kv('cluster', 'settings', '--tombstone-grace=1m', '--hint-window=30s');
  const backlog = Math.round((2 * RATE * LOAD_MS) / 1_000);
  await eachAtOnce(Array.from({ length: backlog }).keys(), 1_024, async (n) => {
    await client.delete(`old:${n}`, { level: 'all' });
  });
  await sleep(GRACE_MS);
  const remove = (n: number) => client.delete(`new:${n}`);
  return await beside(RATE, remove, async (tally) => {
    const startMs = performance.now();
    const removed = /removed ([\d,]+)/.exec(await cluster.kv('repair'))?.[1]?.replaceAll(',', '');
    const purged = Math.round(Number(removed) / cluster.endpoints.length);
    const { succeeded: deletes, failed } = tally;
    return [{ backlog, repairSeconds: secondsSince(startMs), deletes, purged, failed }];
  });
}

await client.put('opens', '');
for (const [name, run] of chosen)
  printReport(`${name} beside ${LOOPS} busy loops`, await run(), flags);
await client.close();
await cluster.stop();
