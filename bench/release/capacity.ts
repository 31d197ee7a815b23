import { GOAL_P99_MS } from '../../src/cli/bench/rate-search.js';
import { casesOf } from './headlines.js';
import { lifeOf } from './large-node.js';
import {
  count,
  duration,
  failures,
  number,
  paragraphs,
  rounded,
  source,
  table,
  text,
} from './markdown.js';
import { finished, rowsWith, rowWith, type Results } from './results.js';

/** The worked example of docs/operating/capacity.md, counted over all replicas. */
const EXAMPLE = { bytes: 3e15, records: 3e11, writes: 300_000, reads: 1_000_000 };
/** One of the 300 machines of the design. */
const MACHINE = { bytes: 1e13, records: 1e9 };
/** The part of a disk that live data should fill. */
const DISK_SHARE = 0.65;
export const MACHINES = Math.ceil(EXAMPLE.bytes / DISK_SHARE / MACHINE.bytes);
const VALUE_BYTES = 1e4;
/** The rows of the table of common sizes. */
const SIZES = [
  { data: '100 GB', bytes: 1e11, disk: '200 GB', diskBytes: 2e11 },
  { data: '1 TB', bytes: 1e12, disk: '2 TB', diskBytes: 2e12 },
  { data: '10 TB', bytes: 1e13, disk: '4 TB', diskBytes: 4e12 },
  { data: '100 TB', bytes: 1e14, disk: '8 TB', diskBytes: 8e12 },
];
const NODES_CHECKED = 1_200;
const NODES_MAX = 4_096;
/** A node sizes its tables so that a full volume has about this many. */
const TABLES = 4_000;
const SEGMENT_BYTES = 256 * 2 ** 20;
/** What the busiest node receives when a machine is removed from three racks. */
const REMOVAL_BYTES = [182e9, 420e9];

/** The passages that are computed from the figures. */
export const CAPACITY = { machines: () => count(MACHINES), rates, sizes, nodes, times };

/** The writes and reads a second that one node served as a replica, or zeros if it missed the target. */
function ratesOf(results: Results): readonly [writes: number, reads: number] {
  const run = finished(results, 'core');
  const load = rowWith(run, 'writes');
  const p99s = casesOf(results, 'core')[0]?.p99s ?? [];
  const isQuick = p99s.length > 0 && Math.max(...p99s) < GOAL_P99_MS;
  const isHeld = isQuick && number(rowWith(run, 'rounds', 'all').failed) === 0;
  return isHeld ? [number(load.writes), number(load.reads)] : [0, 0];
}

function rates(results: Results): string {
  const run = finished(results, 'rates');
  const all = rowsWith(run, 'load');
  const curves = rowsWith(run, 'perSecond').filter(({ load }) => load === undefined);
  const cells = (size: string, load: string): readonly string[] => {
    const row = all.find((one) => one.size === size && one.load === load);
    const isMissed = load === 'quick' && number(row?.p99Ms) >= GOAL_P99_MS;
    const rate = count(Number(number(row?.perSecond).toPrecision(2)));
    if (isMissed) return ['none', ''];
    const lastTried = curves.findLast((point) => point.size === size);
    const isBound = load === 'quick' && row?.perSecond === lastTried?.perSecond;
    return [isBound ? `at least ${rate}` : rate, `${rounded(row?.p99Ms)} ms`];
  };
  const rows = [...new Set(all.map(({ size }) => text(size)))].map((size) => [
    size.replace(/(?<=\d)(?=\D)/, ' '),
    ...cells(size, 'quick'),
    ...cells(size, 'highest'),
  ]);
  return paragraphs(
    'These are operations a second, with five quorum reads for each write, in the median of five short rounds. The three nodes shared two cores with their client, which had a [larger heap](../reference/client.md#garbage-collection).',
    table('Values: | Rate with a p99 below 10 ms: | Its p99: | Highest rate: | Its p99:', rows),
    `${failures(
      rowsWith(run, 'failed')
        .filter(({ load }) => load !== 'quick')
        .map(({ failed }) => failed),
    )} ${source(run)}`,
  );
}

/** Half of a machine's memory is left to the page cache. */
function memoryGBFor(records: number): number {
  return Math.ceil((2 * (2 ** 30 + 8 * records)) / 1e9);
}

function sizes(results: Results): string {
  const [writes, reads] = ratesOf(results);
  const rows = SIZES.map(({ data, bytes, disk, diskBytes }) => {
    const machines = Math.max(3, Math.ceil((3 * bytes) / DISK_SHARE / diskBytes));
    const memoryGB = memoryGBFor((3 * bytes) / VALUE_BYTES / machines);
    // A write reaches three replicas, and a quorum read two.
    const load = [(machines * writes) / 3, (machines * reads) / 2];
    const shown = load.map((rate) =>
      rate === 0 ? 'not known' : count(Number(rate.toPrecision(2))),
    );
    return [data, count(machines), disk, `${memoryGB} GB`, ...shown];
  });
  return table(
    'Data: | Machines: | Disk of each: | Memory of each: | Writes a second: | Reads a second:',
    rows,
  );
}

/** The nodes that serve the example's load, or undefined if the measured one missed the target. */
function nodesNeeded(results: Results): number | undefined {
  const [writes, reads] = ratesOf(results);
  if (writes === 0) return undefined;
  return Math.ceil(Math.max(EXAMPLE.writes / writes, EXAMPLE.reads / reads));
}

function nodes(results: Results): string {
  const [writes, reads] = ratesOf(results);
  const needed = nodesNeeded(results);
  if (needed === undefined)
    return 'The measured node did not hold its rate with a p99 below 10 ms, so the number of nodes for this load is not known.';
  const perMachine = Math.ceil(needed / MACHINES);
  const members = perMachine * MACHINES;
  const records = EXAMPLE.records / members;
  const memoryGB = memoryGBFor(records);
  const files = EXAMPLE.bytes / members / SEGMENT_BYTES + TABLES;
  const descriptors = 1_000 * Math.ceil((files + 8 * members) / 1_000);
  return paragraphs(
    `One node held ${count(writes)} writes and ${count(reads)} reads a second (M), so that load needs ${count(needed)} nodes. Spread evenly over the machines, they make this cluster (C):`,
    table(
      'Machines: | Nodes a machine: | Cores a machine: | Nodes: | Memory a node, GB: | Descriptors a node:',
      [[MACHINES, perMachine, 2 * perMachine, members, memoryGB, descriptors].map(count)],
    ),
    members > NODES_MAX
      ? `**A ring holds only ${count(NODES_MAX)} nodes, so this load needs faster cores.**`
      : members > NODES_CHECKED &&
          `That is more than the ${count(NODES_CHECKED)} nodes for which kv's costs have been counted.`,
  );
}

function times(results: Results): string {
  const moved = 1e6 * number(rowWith(finished(results, 'refill'), 'build', 'this').mbPerSecond);
  const restore = finished(results, 'restore');
  // Each of the three nodes stores every key.
  const restored = number(rowWith(restore, 'way', 'kv restore')['keys/s']);
  const life = lifeOf(results);
  const row = (task: string, rate: string, seconds: number) => [
    task,
    rate,
    duration(seconds),
    duration(seconds / 4),
  ];
  const byNode = (task: string, field: string) => {
    const secondsPerGB = number(rowWith(restore, 'way', 'by node')[field]);
    const rate = `[${secondsPerGB} CPU seconds a GB](../benchmarks.md#backup-and-restore)`;
    return row(task, rate, (secondsPerGB * MACHINE.bytes) / 1e9);
  };
  const small = (task: string, step: string, recordsOf: string) => {
    const rate = number(life(recordsOf, 'records')) / number(life(step, 'seconds'));
    const link = `[${count(Number(rate.toPrecision(2)))} records a second](../benchmarks.md#a-large-node)`;
    return row(task, link, MACHINE.records / rate);
  };
  const loaded = casesOf(results, 'plans').flatMap(({ name, report }) => {
    if (name !== 'join' || report === undefined) return [];
    const rate = number(report.workMBPerSecond);
    const link = `[${rounded(rate)} MB/s](../benchmarks.md#during-other-work)`;
    return [row('The same, under the design load', link, MACHINE.bytes / 1e6 / rate)];
  });
  const removal = REMOVAL_BYTES.map((bytes) => duration(bytes / moved)).join(' to ');
  return paragraphs(
    table('Task | Rate of a node (M) | One node a machine | Four nodes a machine', [
      row(
        'Join or replace a machine, without clients',
        `[${rounded(moved / 1e6)} MB/s](../benchmarks.md#filling-an-empty-node)`,
        MACHINE.bytes / moved,
      ),
      ...loaded,
      small('Move a billion small values', 'join', 'join'),
      small('Clean them up, beside clients', 'cleanup', 'join'),
      small('Drop a billion small values', 'drop', 'rebuild'),
      byNode('Restore by node, on one core', 'load s/GB'),
      byNode('The same, if only the main thread limits it', 'main thread s/GB'),
      row(
        '`kv restore` from a directory',
        `[${count(restored)} records a second](../benchmarks.md#backup-and-restore)`,
        MACHINE.records / restored,
      ),
      small('Rebuild a whole index', 'rebuild', 'rebuild'),
    ]),
    `Removing a dead machine with four nodes takes ${removal}. That assumes three racks, and that [the node which receives most](../reference/capacity.md#racks-and-vnodes) does so as fast as in a join.`,
  );
}
