/**
 * Takes 48 real nodes, on 16 hosts in three racks, through a join, a removal, a rack's failure and a
 * restore. Hosts and racks are only names: all nodes listen on loopback. It exits with 1 if a key was
 * wrong, a living node was called down, or a call or a step failed.
 *
 *     npm run bench -- many-nodes [--hosts 16] [--keys 1000] [--rate 20] [--seconds 10] [--json]
 *       [--gossip-ms 1000]
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { errorMessage } from '../../src/stdx/as-error.js';
import { medianOf } from '../../src/stdx/median.js';
import { formatSize } from '../../src/stdx/size.js';
import { GossipCluster } from '../../test/support/membership/gossip-cluster.js';
import { numberOf, positiveOf } from '../support/flags.js';
import { CheckedLoad } from './many-nodes/checked-load.js';
import { Fleet, NODES_PER_HOST, nodesOf, rackOf, RACKS } from './many-nodes/fleet.js';
import { printReport } from '../support/report.js';
import { cpuSeconds, descriptorCount, memoryBytes } from '../support/usage.js';

const { values: flags } = parseArgs({
  options: {
    hosts: { type: 'string', default: '16' },
    keys: { type: 'string', default: '1000' },
    rate: { type: 'string', default: '20' },
    seconds: { type: 'string', default: '10' },
    'gossip-ms': { type: 'string', default: '1000' },
    json: { type: 'boolean', default: false },
  },
});
const HOSTS = numberOf('--hosts', flags.hosts);
if (!Number.isInteger(HOSTS) || HOSTS < RACKS) {
  process.stderr.write(`--hosts must be a whole number of at least ${RACKS}, one for each rack\n`);
  process.exit(2);
}
const KEYS = Math.ceil(positiveOf('--keys', flags.keys));
const RATE = positiveOf('--rate', flags.rate);
const SECONDS = positiveOf('--seconds', flags.seconds);
const GOSSIP_MS = positiveOf('--gossip-ms', flags['gossip-ms']);
/** The time from the last write until a node counts as idle. */
const REST_MS = 5_000;

const dir = mkdtempSync(join(tmpdir(), 'kv-bench-'));
process.once('exit', () => rmSync(dir, { recursive: true, force: true, maxRetries: 5 }));
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130));

interface Run {
  readonly fleet: Fleet;
  readonly load: CheckedLoad;
}

const phases: object[] = [];
const sizes: object[] = [];
const say = (line: string): boolean => process.stderr.write(`${line}\n`);
const seconds = (ms: number): string => (ms / 1000).toFixed(1);

function record(rows: object[], row: object): void {
  rows.push(row);
  say(
    Object.entries(row)
      .map((cell) => cell.join(': '))
      .join(', '),
  );
}

/** Runs a phase and its checks. A miss is reported, and the benchmark goes on. */
async function phase(
  name: string,
  { fleet, load }: Run,
  work: () => Promise<unknown>,
): Promise<void> {
  const startMs = Date.now();
  const misses: string[] = [];
  const miss = (error: unknown): undefined => void misses.push(errorMessage(error));
  await work().catch(miss);
  const deaths = await fleet.falseDeaths(startMs).catch(miss);
  const { tally, wrong } = load.take();
  for (const { node, message } of deaths?.slice(0, 3) ?? []) misses.push(`${node}: ${message}`);
  for (const { count, code, message } of tally.failures.values())
    misses.push(`${count} x ${code}: ${message}`);
  if (tally.missed > 0) misses.push(`${tally.missed} calls could not start`);
  if (wrong.size > 0) misses.push(`wrong keys, such as ${[...wrong].slice(0, 5).join(', ')}`);
  record(phases, {
    phase: name,
    seconds: seconds(Date.now() - startMs),
    calls: tally.succeeded + tally.failed,
    failed: tally.failed,
    'wrong keys': wrong.size,
    'false deaths': deaths?.length ?? 'unknown',
    result: misses.length === 0 ? 'ok' : 'missed',
  });
  for (const line of misses) say(`  ${line}`);
  if (misses.length > 0) process.exitCode = 1;
}

/** A phase under the load, after which every key is read. */
async function loadedPhase(name: string, run: Run, work: () => Promise<unknown>): Promise<void> {
  const { fleet, load } = run;
  await phase(name, run, () =>
    load.during(fleet.client, RATE, work).finally(() => load.verify(fleet.client)),
  );
}

/** Freezes and resumes a simulated node, as `measure` does to a real one. Returns the medians of three runs. */
async function predict(members: number): Promise<{ downMs: number; upMs: number }> {
  const cluster = new GossipCluster(members);
  for (let i = 1; i <= members; i++) cluster.start(`n${i}`, { intervalMs: GOSSIP_MS });
  const [downs, ups]: [number[], number[]] = [[], []];
  for (const name of ['n1', 'n2', 'n3']) {
    await cluster.scheduler.advance(15.3 * GOSSIP_MS);
    cluster.node(name).process.pause();
    downs.push(await cluster.until(() => cluster.allSee('down', [name]), 60_000));
    cluster.node(name).process.resume();
    ups.push(await cluster.until(() => cluster.allSee('up', [name]), 60_000));
  }
  return { downMs: medianOf(downs), upMs: medianOf(ups) };
}

/** Records what a node costs, and how long news of a node takes to reach all others. */
async function measure({ fleet, load }: Run): Promise<void> {
  const pids = fleet.nodes.running().map(({ process }) => process.pid);
  const cpuPercent = async (): Promise<string> => {
    const before = cpuSeconds(pids);
    await sleep(1000 * SECONDS);
    return ((100 * (cpuSeconds(pids) - before)) / SECONDS / pids.length).toFixed(1);
  };
  const loaded = await load.during(fleet.client, RATE, cpuPercent);
  await sleep(REST_MS);
  const usage = {
    members: pids.length,
    'idle CPU %': await cpuPercent(),
    'loaded CPU %': loaded,
    memory: formatSize(medianOf(pids.map(memoryBytes))),
    descriptors: medianOf(pids.map(descriptorCount)),
  };
  const downMs = await fleet.signal(['h3-1'], 'SIGSTOP');
  const upMs = await fleet.signal(['h3-1'], 'SIGCONT');
  const predicted = await predict(pids.length);
  record(sizes, {
    ...usage,
    'down s': seconds(downMs),
    'simulated down s': seconds(predicted.downMs),
    'up s': seconds(upMs),
    'simulated up s': seconds(predicted.upMs),
  });
}

async function startAndMeasure(hosts: number, nodesPerHost: number): Promise<Run> {
  const names = Array.from({ length: hosts }, (_, i) => nodesOf(i + 1, nodesPerHost)).flat();
  const run = { fleet: new Fleet(dir, GOSSIP_MS), load: new CheckedLoad(KEYS) };
  await phase(`${names.length} nodes start`, run, async () => {
    await run.fleet.start(names);
    say(`to watch: kv dashboard -e ${run.fleet.endpoint}`);
    await run.fleet.healthy().finally(() => run.load.fill(run.fleet.client));
  });
  await phase(`${names.length} nodes run`, run, () => measure(run));
  return run;
}

async function changeAndFail(run: Run): Promise<void> {
  const { fleet } = run;
  const kill = async (names: readonly string[]): Promise<void> => {
    say(
      `all have ${names.length} killed nodes down after ${seconds(await fleet.signal(names, 'SIGKILL'))} s`,
    );
  };
  // The new host takes the place of one in the second rack.
  const added = RACKS * Math.ceil(HOSTS / RACKS) + 2;
  await loadedPhase('a host joins', run, async () => {
    await fleet.start(nodesOf(added));
    await fleet.kv('node', 'join', '--host', `h${added}`, '--yes');
  });
  await loadedPhase('a host dies and is removed', run, async () => {
    await kill(nodesOf(2));
    await fleet.kv('node', 'remove', '--host', 'h2', '--confirm', 'h2');
  });
  const rack = fleet.living().filter((name) => rackOf(name) === 'r3');
  await loadedPhase('a rack fails', run, () => kill(rack));
  await loadedPhase('the rack returns', run, async () => {
    await fleet.start(rack);
    await fleet.healthy();
  });
}

async function backUpAndRestore(run: Run): Promise<void> {
  const { fleet, load } = run;
  const [backup, names, least] = [join(dir, 'backup'), fleet.living(), load.acknowledged()];
  await phase('a backup', run, () =>
    load.during(fleet.client, RATE, () => fleet.kv('backup', 'create', backup)),
  );
  await fleet.stop();
  const restored = new Fleet(dir, GOSSIP_MS);
  await phase('a restore by node', { fleet: restored, load }, async () => {
    await restored.restore(backup, names);
    say(`to watch: kv dashboard -e ${restored.endpoint}`);
    await load.verify(restored.client, least);
    await restored.healthy();
  });
  await restored.stop();
}

await (await startAndMeasure(RACKS, 1)).fleet.stop();
if (HOSTS > 4) await (await startAndMeasure(4, NODES_PER_HOST)).fleet.stop();
const whole = await startAndMeasure(HOSTS, NODES_PER_HOST);
await changeAndFail(whole);
await backUpAndRestore(whole);
printReport("a node's cost, and the time until all know that it is down or up again", sizes, flags);
printReport(`the phases, with ${RATE} calls a second`, phases, flags);
