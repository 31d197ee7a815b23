import type { FaultOf } from './fault-parts.js';
import type { Fault } from './fault.js';
import {
  dcOf,
  isDc,
  namesOf,
  readLinks,
  readMachines,
  type MachineCounts,
} from './machine-list.js';
import { readNetwork } from './read-network.js';
import type { ScenarioLine } from './scenario-line.js';

type Reader = (line: ScenarioLine, counts: MachineCounts) => readonly Fault[];

/** Default downtime of a restart. */
const RESTART_MS = 5_000;

const SIGNED = /^([+-])(.+)$/;
const PPM = /^([+-])(\d{1,6}(?:\.\d{1,3})?)ppm$/;

const READERS: ReadonlyMap<string, Reader> = new Map<string, Reader>([
  ['crash', readCrash],
  ['restart', readRestart],
  ['pause', readPause],
  ['isolate', readIsolate],
  ['partition', readPartition],
  ['clog', readClog],
  ['network', (line) => [readNetwork(line)]],
  ['reset', readReset],
  ['clock', readClock],
  ['drift', readDrift],
  ['slow-disk', readSlowDisk],
  ['fail-disk', readFailDisk],
  ['hang-disk', timedOnNodes('disk-hang')],
  ['fill-disk', timedOnNodes('disk-full')],
  ['lose-store', timedOnNodes('lose-store')],
  ['rot-tail', timedOnNodes('rot-tail')],
  [
    'rot',
    (line, counts) => readMachines(line, counts, 'node').map((node) => ({ kind: 'rot', node })),
  ],
  ['rollback', readRollback],
  ['restore', readRestore],
  ['copy', (line, counts) => readRestore(line, counts).map((one) => ({ ...one, kind: 'copy' }))],
  ['clone', timedOnNodes('clone')],
  ['join', () => [{ kind: 'join' }]],
  ['calls', () => [{ kind: 'calls' }]],
  ['status', () => [{ kind: 'status' }]],
]);

/** Parses the rest of a line into one fault per listed machine, in list order. */
export function readFault(line: ScenarioLine, counts: MachineCounts): readonly Fault[] {
  const expected = `a fault: ${[...READERS.keys()].join(', ')}`;
  const verb = line.take(expected);
  const read = READERS.get(verb);
  if (read === undefined) throw line.wrong(verb, expected);
  const faults = read(line, counts);
  line.end();
  return faults;
}

function readCrash(line: ScenarioLine, counts: MachineCounts): readonly Fault[] {
  const nodes = readMachines(line, counts, 'node');
  const underWay = line.accept('kept') ? 'kept' : 'lost';
  if (line.peek() !== 'for') throw line.wrongNext(underWay === 'kept' ? 'for' : 'for, or kept');
  const forMs = line.lasting();
  return nodes.map((node) => ({ kind: 'crash', node, forMs, underWay }));
}

function readRestart(line: ScenarioLine, counts: MachineCounts): readonly Fault[] {
  const nodes = readMachines(line, counts, 'node');
  const forMs = line.peek() === undefined ? RESTART_MS : line.lasting();
  return nodes.map((node) => ({ kind: 'restart', node, forMs }));
}

function readPause(line: ScenarioLine, counts: MachineCounts): readonly Fault[] {
  const machines = readMachines(line, counts, 'machine');
  const forMs = line.lasting();
  return machines.map((machine) => ({ kind: 'pause', machine, forMs }));
}

/** Isolates nodes from all other nodes. Clients can still reach them. */
function readIsolate(line: ScenarioLine, counts: MachineCounts): readonly Fault[] {
  const cutOff = readMachines(line, counts, 'node');
  const others = namesOf('n', counts.nodes).filter((name) => !cutOff.includes(name));
  if (others.length === 0)
    throw line.wrong(cutOff.join(','), 'at least one node left on the other side');
  const forMs = line.lasting();
  const direction = line.accept('one-way') ? 'one-way' : 'both';
  return [{ kind: 'partition', sides: [cutOff, others], direction, forMs }];
}

function readPartition(line: ScenarioLine, counts: MachineCounts): readonly Fault[] {
  const sides = [readMachines(line, counts, 'side')];
  if (line.peek() !== '|') throw line.wrongNext('| and the other side');
  while (line.accept('|')) {
    const side = readMachines(line, counts, 'side');
    const isIn = (name: string, other: string): boolean =>
      name === other || (!isDc(name) && dcOf(name, counts.dcs) === other);
    const twice = side.find((name) =>
      sides.flat().some((other) => isIn(name, other) || isIn(other, name)),
    );
    if (twice !== undefined) throw line.wrong(twice, 'each machine on one side only');
    sides.push(side);
  }
  const forMs = line.lasting();
  if (line.peek() === 'one-way' && sides.length > 2)
    throw line.wrongNext('one-way only between two sides');
  const direction = line.accept('one-way') ? 'one-way' : 'both';
  return [{ kind: 'partition', sides, direction, forMs }];
}

function readClog(line: ScenarioLine, counts: MachineCounts): readonly Fault[] {
  const links = readLinks(line, counts, 'machine');
  return [{ kind: 'clog', links, forMs: line.lasting() }];
}

function readReset(line: ScenarioLine, counts: MachineCounts): readonly Fault[] {
  return readLinks(line, counts, 'node').map(([from, to]) => ({ kind: 'reset', from, to }));
}

function readClock(line: ScenarioLine, counts: MachineCounts): readonly Fault[] {
  line.expect('of');
  const machines = readMachines(line, counts, 'machine');
  const expected = 'a signed duration, such as +1h or -400ms';
  const word = line.take(expected);
  const [, sign, duration = ''] = SIGNED.exec(word) ?? [];
  if (sign === undefined) throw line.wrong(word, expected);
  const stepMs = line.durationOf(duration, expected);
  const byMs = sign === '-' ? 0 - stepMs : stepMs;
  return machines.map((machine) => ({ kind: 'clock-jump', machine, byMs }));
}

function readDrift(line: ScenarioLine, counts: MachineCounts): readonly Fault[] {
  line.expect('of');
  const machines = readMachines(line, counts, 'machine');
  const expected = 'signed parts per million, such as +300ppm';
  const word = line.take(expected);
  const [, sign, digits] = PPM.exec(word) ?? [];
  if (sign === undefined) throw line.wrong(word, expected);
  const size = Number(digits);
  const partsPerMillion = sign === '-' ? 0 - size : size;
  return machines.map((machine) => ({ kind: 'clock-drift', machine, partsPerMillion }));
}

function readSlowDisk(line: ScenarioLine, counts: MachineCounts): readonly Fault[] {
  const nodes = readMachines(line, counts, 'node');
  line.expect('by');
  const stepMs = line.duration();
  const forMs = line.lasting();
  return nodes.map((node) => ({ kind: 'disk-slow', node, stepMs, forMs }));
}

function readFailDisk(line: ScenarioLine, counts: MachineCounts): readonly Fault[] {
  const nodes = readMachines(line, counts, 'node');
  line.expect('on');
  const how = line.take('write or sync');
  if (how !== 'write' && how !== 'sync') throw line.wrong(how, 'write or sync');
  const forMs = line.lasting();
  return nodes.map((node) => ({ kind: 'disk-fail', node, how, forMs }));
}

function readRestore(line: ScenarioLine, counts: MachineCounts): readonly FaultOf<'restore'>[] {
  const nodes = readMachines(line, counts, 'node');
  line.expect('by');
  const ageMs = line.duration();
  return nodes.map((node) => ({ kind: 'restore', node, ageMs }));
}

function readRollback(line: ScenarioLine, counts: MachineCounts): readonly Fault[] {
  const images = readRestore(line, counts);
  const forMs = line.lasting();
  return images.map(({ node, ageMs }) => ({ kind: 'rollback', node, ageMs, forMs }));
}

function timedOnNodes(
  kind: 'disk-full' | 'disk-hang' | 'lose-store' | 'rot-tail' | 'clone',
): Reader {
  return (line, counts) => {
    const nodes = readMachines(line, counts, 'node');
    const forMs = line.lasting();
    return nodes.map((node) => ({ kind, node, forMs }));
  };
}
