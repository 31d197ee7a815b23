import { measuredOf } from './cases.js';
import {
  buildOf,
  builds,
  count,
  duration,
  number,
  paragraphs,
  rounded,
  table,
} from './markdown.js';
import { heldOf, loadOf } from './one-node.js';
import { serialLoadOf, transferFactor } from './serial.js';
import { finished, rowWith, type Results } from './results.js';

/** The worked example of docs/reference/capacity.md, counted over all replicas. */
const EXAMPLE = { bytes: 3e15, records: 3e11, writes: 300_000, reads: 1_000_000 };
/** One of the 300 machines of the design. */
const MACHINE = { bytes: 1e13, records: 1e9 };
/** The part of a disk that live data should fill. */
const DISK_SHARE = 0.65;
export const MACHINES = Math.ceil(EXAMPLE.bytes / DISK_SHARE / MACHINE.bytes);
const VALUE_BYTES = 1e4;
/** The rows of the table of common sizes. */
const SIZES = [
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
export const CAPACITY = {
  machines: () => count(MACHINES),
  held,
  sizes,
  nodes,
  times,
};

function held(results: Results): string {
  const one = heldOf(results);
  const [serial, factor] = [serialLoadOf(results, one.report), transferFactor(results)];
  const rate = `**${loadOf(one.report)} in \`lww\` mode**, with ${buildOf(one.run)} (M).`;
  return paragraphs(
    rate,
    serial !== undefined &&
      `The same CPU time serves **${loadOf(serial)} in \`serial\` mode** (C).`,
    factor !== undefined &&
      `Count a transaction across two partitions as ${rounded(factor)} \`serial\` writes (M).`,
  );
}

/** Half of a machine's memory is left to the page cache. */
function memoryGBFor(records: number): number {
  return Math.ceil((2 * (2 ** 30 + 8 * records)) / 1e9);
}

function sizes(results: Results): string {
  const lww = measuredOf(results, 'core')?.report;
  const serial = lww && serialLoadOf(results, lww);
  const modes = serial ? [lww, serial] : [lww];
  const rows = SIZES.map(({ data, bytes, disk, diskBytes }) => {
    const machines = Math.max(3, Math.ceil((3 * bytes) / DISK_SHARE / diskBytes));
    const memoryGB = memoryGBFor((3 * bytes) / VALUE_BYTES / machines);
    const shown = modes.flatMap((one) => {
      if (one === undefined) return ['unknown', 'unknown'];
      // A write reaches three replicas, and a quorum read two.
      const load = [number(one.writes) / 3, number(one.reads) / 2];
      return load.map((rate) => count(Number((machines * rate).toPrecision(2))));
    });
    return [data, count(machines), disk, `${memoryGB} GB`, ...shown];
  });
  const loads = ['lww', 'serial']
    .slice(0, modes.length)
    .map((mode) => `\`${mode}\` writes/s: | \`${mode}\` reads/s:`);
  return table(['Data: | Machines: | Disk of each: | Memory of each:', ...loads].join(' | '), rows);
}

function nodes(results: Results): string {
  const load = measuredOf(results, 'core')?.report;
  if (load === undefined)
    return "One node's rate was not measured yet, so the number of nodes for this load is not known.";
  const needed = Math.ceil(
    Math.max(EXAMPLE.writes / number(load.writes), EXAMPLE.reads / number(load.reads)),
  );
  const perMachine = Math.ceil(needed / MACHINES);
  const members = perMachine * MACHINES;
  const records = EXAMPLE.records / members;
  const memoryGB = memoryGBFor(records);
  const files = EXAMPLE.bytes / members / SEGMENT_BYTES + TABLES;
  const descriptors = 1_000 * Math.ceil((files + 8 * members) / 1_000);
  return paragraphs(
    `At [one node's rate](../operating/capacity.md#common-sizes), that load needs ${count(needed)} nodes. Spread evenly, each machine runs ${count(perMachine)}, on ${count(2 * perMachine)} cores.
Each of those ${count(members)} nodes needs ${count(memoryGB)} GB of memory and ${count(descriptors)} descriptors (C).`,
    members > NODES_MAX
      ? `**A ring holds only ${count(NODES_MAX)} nodes, so this load needs faster cores.**`
      : members > NODES_CHECKED &&
          `That is more than the ${count(NODES_CHECKED)} nodes for which kv's costs have been counted.`,
  );
}

const TIME_HEADINGS = 'Task | Rate of a node (M) | One node a machine | Four nodes a machine';

function timeRow(task: string, rate: string, seconds: number): readonly string[] {
  return [task, rate, duration(seconds), duration(seconds / 4)];
}

function times(results: Results): string {
  const [refill, restore] = [finished(results, 'refill'), finished(results, 'restore')];
  const moved = 1e6 * number(rowWith(refill, 'build', 'this').mbPerSecond);
  // Each of the three nodes stores every key.
  const restored = number(rowWith(restore, 'way', 'kv restore')['keys/s']);
  const secondsPerGB = number(rowWith(restore, 'way', 'by node')['load s/GB']);
  const removal = REMOVAL_BYTES.map((bytes) => duration(bytes / moved)).join(' to ');
  return paragraphs(
    table(TIME_HEADINGS, [
      timeRow('Join or replace a machine', `${rounded(moved / 1e6)} MB/s`, MACHINE.bytes / moved),
      timeRow(
        'Restore by node, on one core',
        `${secondsPerGB} CPU seconds a GB`,
        (secondsPerGB * MACHINE.bytes) / 1e9,
      ),
      timeRow(
        '`kv restore` from a directory',
        `${count(restored)} records a second`,
        MACHINE.records / restored,
      ),
    ]),
    builds([refill, restore]),
    `With [three racks](#racks-and-vnodes), removing a dead machine with four nodes takes ${removal}.`,
  );
}
