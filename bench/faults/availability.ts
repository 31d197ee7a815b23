import { writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type * as Library from '../../src/client/package-entry.js';
import { Cluster, NAMESPACES, oldBuild } from './availability/cluster.js';
import type { EventKind } from './availability/events.js';
import { FeedCopy } from './availability/feed-copy.js';
import { checkKey } from './availability/history.js';
import { Load } from './availability/load.js';
import { LIBRARY, optionsOf, type Options } from './availability/options.js';
import { RedisPool } from './availability/redis-pool.js';
import { Tally } from './availability/tally.js';
import { Workload } from './availability/workload.js';
import { printReport } from '../support/report.js';
import { stealMeter } from '../support/usage.js';

/**
 * Counts the calls that fail during planned work and single faults, and checks their history.
 * docs/internals/benchmarking.md describes the load and the events.
 *
 *     npm run bench -- availability [--calls 1000000] [--rate 500] [--events kill,restart]
 *       [--fault-seconds 15,1,7,3] [--transfers 40] [--build DIR] [--logs DIR] [--feed] [--json]
 */
const options = parsedOptions();
/** The limit for the start, each event and the final reads. */
const STAGE_MS = 300_000 + Math.max(...options.faultMs);
/** The time without an event before each round. */
const QUIET_MS = 5_000;
/** An event includes this time after the cluster has recovered. */
const AFTERMATH_MS = 1_000;
const WRONG_KEYS_PRINTED = 20;

const run = new AbortController();
const { signal } = run;
const tally = new Tally(print);
const workload = new Workload();
const cluster = new Cluster(options, run);
const notRun: { readonly event: string; readonly reason: string }[] = [];
const copies = new Map<string, FeedCopy>();
const feedRows: Record<'namespace' | 'changes' | 'wrongKeys', string | number>[] = [];

function parsedOptions(): Options {
  try {
    if (process.platform !== 'linux') throw new Error('this benchmark needs Linux');
    return optionsOf(process.argv.slice(2));
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n`);
    return process.exit(2);
  }
}

/** Times are in UTC, as in the nodes' logs. */
function print(line: string): void {
  process.stderr.write(`${new Date().toISOString().slice(11, 23)} ${line}\n`);
}

async function inTime<T>(what: string, work: Promise<T>): Promise<T> {
  const timer = setTimeout(
    () => run.abort(new Error(`${what} did not end in ${STAGE_MS / 1_000} s`)),
    STAGE_MS,
  );
  return await work.finally(() => clearTimeout(timer));
}

async function startLoad(): Promise<Load> {
  const has = (event: string): boolean => options.events.some(({ name }) => name === event);
  const reason = has('freeze') ? await cluster.mountVolume() : undefined;
  if (reason !== undefined) {
    notRun.push({ event: 'freeze', reason });
    print(`no disk will be frozen: ${reason}`);
  }
  const { addresses } = await cluster.form(has('upgrade') ? await oldBuild() : cluster.build);
  const { connect } = (await import(
    pathToFileURL(join(options.build, LIBRARY)).href
  )) as typeof Library;
  const [library, router] = [await connect(cluster.endpoints), await connect(addresses.listen)];
  // The first write opens the cluster, which is part of setting it up.
  await library.put('opened', '', { timeoutMs: 60_000 });
  for (const namespace of options.feed ? Object.values(NAMESPACES) : []) {
    await cluster.command('namespace', 'alter', namespace, '--changes', '24h');
    copies.set(namespace, new FeedCopy(await connect(cluster.endpoints), namespace, run));
  }
  const redis = new RedisPool(cluster.servers);
  await redis.open(signal);
  const { transferPercent, rate } = options;
  return new Load(
    { library, router, redis, cluster, workload, tally, transferPercent, signal },
    rate,
  );
}

async function play(event: EventKind, round: number, load: Load): Promise<void> {
  const { nodes } = cluster;
  const { calls, failed } = tally.totals();
  tally.begin(event);
  print(`${event.name}: round ${round + 1}, ${failed} of ${calls} calls have failed`);
  await event.run({
    cluster,
    node: nodes[(round + options.events.indexOf(event)) % nodes.length]!,
    step: (text) => tally.step(text),
    hold: () => sleep(options.faultMs[round % options.faultMs.length], undefined, { signal }),
  });
  tally.step('settling');
  await cluster.settled();
  await sleep(AFTERMATH_MS, undefined, { signal });
  await load.flush();
}

/** Runs one whole round, and then events until enough calls count towards the target. */
async function measure(): Promise<void> {
  const load = await inTime('the start', startLoad());
  const events = options.events.filter(({ name }) => !notRun.some(({ event }) => event === name));
  const isOver = (round: number): boolean => round > 0 && tally.totals().calls >= options.calls;
  for (let round = 0; !isOver(round); round++) {
    tally.begin({ name: 'none', isFault: false });
    await sleep(QUIET_MS, undefined, { signal });
    for (const event of events)
      if (!isOver(round) && event.isDue?.(cluster, tally.totals().calls / options.calls) !== false)
        await inTime(event.name, play(event, round, load));
  }
  tally.step('reading every key');
  await inTime('the final reads', load.finish());
  for (const [namespace, copy] of copies) {
    const wrong = await inTime('the check of a copy', copy.differences());
    for (const key of wrong.slice(0, WRONG_KEYS_PRINTED)) print(`WRONG ${key} in the feed's copy`);
    feedRows.push({ namespace, changes: copy.changes, wrongKeys: wrong.length });
  }
}

function checkKeys(): Record<'keys' | 'wrongKeys' | 'undecidedKeys', number> {
  const keys = workload.keys();
  const counts = { keys: keys.length, wrongKeys: 0, undecidedKeys: 0 };
  for (const key of keys) {
    const violations = checkKey(key);
    if (violations === 'undecided') counts.undecidedKeys += 1;
    else if (violations.length > 0 && ++counts.wrongKeys <= WRONG_KEYS_PRINTED) {
      const { rule, message, atMs } = violations[0]!;
      print(
        `WRONG ${key.name} at ${new Date(performance.timeOrigin + atMs).toISOString()}, ${rule}: ${message}`,
      );
      if (options.logs !== undefined)
        writeFileSync(join(options.logs, `${key.name}.json`), JSON.stringify(key.calls));
    }
  }
  return counts;
}

function busyMs(): number {
  return cpus().reduce(
    (sum, { times }) => sum + times.user + times.nice + times.sys + times.irq,
    0,
  );
}

const INTERRUPTED = new Error('interrupted');
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => run.abort(INTERRUPTED));
process.on('uncaughtException', (error) => run.abort(error));
const [startMs, startBusyMs, steal] = [performance.now(), busyMs(), stealMeter()];
const error = await new Promise<Error | undefined>((resolve) => {
  signal.addEventListener('abort', () => resolve(signal.reason as Error));
  measure().then(() => resolve(undefined), resolve);
});
run.abort();
const tookMs = performance.now() - startMs;
const machine = {
  seconds: Math.round(tookMs / 1_000),
  busyCores: ((busyMs() - startBusyMs) / tookMs).toFixed(2),
  stealPercent: (100 * steal()).toFixed(1),
};
if (error !== undefined) tally.step(`the run ends early: ${error.message}`);
await cluster.remove();

printReport('calls by event', tally.eventRows(), options);
if (tally.groupRows().length > 0)
  printReport('calls that do not count towards the target', tally.groupRows(), options);
if (notRun.length > 0) printReport('events that did not run', notRun, options);
if (feedRows.length > 0) printReport('copies from the change feed', feedRows, options);
const result = {
  ...tally.totals(),
  ...(error && { target: 'unfinished' }),
  ...checkKeys(),
  ...machine,
};
printReport('result', [result], options);
if (error === INTERRUPTED) process.exit(130);
const isRight = [result, ...feedRows].every(({ wrongKeys }) => wrongKeys === 0);
process.exit(result.target === 'met' && isRight ? 0 : 1);
