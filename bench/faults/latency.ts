import { randomInt } from 'node:crypto';
import { appendFileSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { KvClient } from '../../src/client/client.js';
import { expected, KvError } from '../../src/core/errors.js';
import type { LatencyFinding } from '../../src/core/latency/latency-views.js';
import { Stage } from '../../test/support/processes/stage.js';
import { DataSet } from '../support/data-set.js';
import { numberOf, positiveOf } from '../support/flags.js';
import { clientOf, startTargets } from './latency/cluster.js';
import { FAULTS, type Fault, type Undo } from './latency/faults.js';
import { printReport } from '../support/report.js';
import { SteadyLoad } from '../support/steady-load.js';

/**
 * Causes each fault on a random node, and checks the first sentence of `kv latency`.
 * docs/internals/benchmarking.md describes the trials.
 *
 *     npm run bench -- latency [--runs 10] [--faults sync,pause] [--rate 200] [--warm-up 20]
 *       [--hold 0] [--whole-minute] [--views FILE] [--json]
 */
const { values: options } = parseArgs({
  options: {
    runs: { type: 'string', default: '10' },
    faults: { type: 'string', default: Object.keys(FAULTS).join() },
    rate: { type: 'string', default: '200' },
    'warm-up': { type: 'string', default: '20' },
    'whole-minute': { type: 'boolean', default: false },
    hold: { type: 'string', default: '0' },
    views: { type: 'string' },
    json: { type: 'boolean', default: false },
  },
});
const LIMIT_MS = 30_000;
const POLL_MS = 500;
/** After a fault, queues drain and hints arrive. The healthy phase follows. */
const RECOVERY_MS = 1_500;
const HEALTHY_MS = 2_000;

const runs = positiveOf('--runs', options.runs);
const names = options.faults.split(',');
if (names.some((name) => !(name in FAULTS))) {
  process.stderr.write(`--faults takes some of ${Object.keys(FAULTS).join()}\n`);
  process.exit(2);
}

/** The seconds until each trial's right answer, or undefined for a miss. */
const results = new Map<string, (number | undefined)[]>();
let undo: Undo | undefined;
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => process.exit(130));
process.once('exit', () => void undo?.());

function record(name: string, seconds: number | undefined, text: string): void {
  results.getOrInsert(name, []).push(seconds);
  process.stderr.write(`${seconds === undefined ? 'WRONG' : 'right'} ${name} ${text}\n`);
}

function isRight({ cause, nodes, ongoing }: LatencyFinding, fault: Fault, node: string): boolean {
  const isNamed = fault.isShared === true ? nodes.includes(node) : nodes.join() === node;
  return ongoing && cause === fault.cause && isNamed;
}

/** A cluster that still replays the hints of the last fault is not healthy yet. */
async function recovered(client: KvClient): Promise<void> {
  for (let waitedMs = 0; waitedMs < LIMIT_MS; waitedMs += RECOVERY_MS) {
    const { nodes } = await client.status();
    await sleep(RECOVERY_MS);
    if (nodes.every(({ report }) => report?.hints.every(({ count }) => count === 0))) return;
  }
}

async function runOnOneCluster(faults: readonly string[]): Promise<void> {
  const stage = new Stage();
  process.once('exit', () => {
    void stage.stop('SIGKILL');
    rmSync(stage.dir, { recursive: true, force: true, maxRetries: 5 });
  });
  const targets = await startTargets(stage, faults.includes('link'));
  const [client, data] = [clientOf(targets, 'token'), new DataSet('latency', 1_500, 10_000)];
  await data.load(client);
  const load = new SteadyLoad(client, data, { perSecond: positiveOf('--rate', options.rate) });
  await sleep(1000 * numberOf('--warm-up', options['warm-up']));
  const ask = async (phase: string, fromMs?: number): Promise<LatencyFinding> => {
    const sinceMs = fromMs && performance.now() - fromMs;
    const view = await client.askAny((node, ms) => node.latency({ sinceMs }, ms)).catch(expected);
    if (view instanceof KvError)
      return { cause: view.code, nodes: ['?'], message: view.message, hints: [], ongoing: true };
    if (options.views) appendFileSync(options.views, `${JSON.stringify({ phase, ...view })}\n`);
    // A fault may also make attempts fail, which comes before its cause.
    return view.findings.find(({ cause }) => cause !== 'failures') ?? view.findings[0]!;
  };
  for (const name of Array.from({ length: runs }, () => faults).flat()) {
    const healthyMs = performance.now();
    await sleep(HEALTHY_MS);
    let finding = await ask('healthy', healthyMs);
    record('healthy', finding.nodes.length === 0 ? 0 : undefined, finding.message);
    const [fault, target] = [FAULTS[name]!, targets[randomInt(targets.length)]!];
    const startMs = performance.now();
    undo = fault.start(target);
    await sleep(1000 * numberOf('--hold', options.hold));
    let streak = 0;
    while (streak < 2 && performance.now() - startMs < LIMIT_MS - POLL_MS) {
      await sleep(POLL_MS);
      finding = await ask(
        `${name} ${target.name}`,
        options['whole-minute'] ? undefined : healthyMs,
      );
      streak = isRight(finding, fault, target.name) ? streak + 1 : 0;
    }
    const seconds = (performance.now() - startMs) / 1000;
    const text = `on ${target.name} after ${seconds.toFixed(1)} s: ${finding.message}`;
    record(name, streak === 2 ? seconds : undefined, text);
    const undone = undo();
    undo = undefined;
    await undone;
    await recovered(client);
  }
  await load.stop();
  for (const one of [client, ...targets.map(({ pinned }) => pinned)]) one.close();
  await stage.clear();
}

for (const isLink of [false, true]) {
  const faults = names.filter((name) => (name === 'link') === isLink);
  if (faults.length > 0) await runOnOneCluster(faults);
}
const rows = [...results].map(([fault, all]) => {
  const times = all.filter((seconds) => seconds !== undefined);
  const longestSeconds = Number(Math.max(0, ...times).toFixed(1));
  const cause = FAULTS[fault]?.cause ?? 'none';
  return { fault, cause, right: times.length, runs: all.length, longestSeconds };
});
printReport('the first sentence of kv latency', rows, options);
const isProven = rows.every((row) => row.right >= (row.cause === 'none' ? 1 : 0.9) * row.runs);
process.exit(isProven ? 0 : 1);
