import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { asError } from '../src/stdx/as-error.js';
import { formatSize } from '../src/stdx/size.js';
import { positiveOf } from './flags.js';
import { compare } from './mission/compare.js';
import { kvTarget, startNodes } from './mission/kv-target.js';
import { LOAD_FLAGS, LOAD_USAGE, loadOptions, type LoadOptions } from './mission/options.js';
import { roundsOn } from './mission/rounds.js';
import { needProgram } from './peers/contender.js';
import { DataSet } from './steady-load.js';

/**
 * Runs what one replica serves under the design load on a single node that is pinned to one core.
 * With 300 nodes, three replicas of 100,000 writes and two of 500,000 reads per second make 1,000
 * writes and 3,333 reads for each node. They arrive over many connections from another core, so few
 * of them share a message.
 */
const USAGE = `npm run bench -- node-share [--minutes 2] [--connections 32] ${LOAD_USAGE}`;

/** The first two cores on which this process may run. */
function twoCores(): readonly [number, number] {
  const list = /Cpus_allowed_list:\s*(\d+)(?:(-)|,(\d+))/.exec(
    readFileSync('/proc/self/status', 'utf8'),
  );
  if (list === null) throw new Error('this benchmark needs two cores');
  const first = Number(list[1]);
  return [first, list[2] === undefined ? Number(list[3]) : first + 1];
}

/** Pins all threads of this process, and the processes that it starts from now on. */
function pinTo(core: number): void {
  execFileSync('taskset', [
    '--all-tasks',
    '--cpu-list',
    '--pid',
    String(core),
    String(process.pid),
  ]);
}

async function measure(options: LoadOptions, connections: number): Promise<void> {
  const { keys, valueBytes, round } = options;
  needProgram('taskset', 'install util-linux');
  const [nodeCore, clientCore] = twoCores();
  // The node must start pinned, because it sizes its thread pool by its cores.
  pinTo(nodeCore);
  const cluster = await startNodes(1, keys * valueBytes);
  const clients = Array.from({ length: connections }, () => cluster.client());
  try {
    pinTo(clientCore);
    process.stderr.write(`loading ${keys} values of ${formatSize(valueBytes)}\n`);
    const data = new DataSet('share', keys, valueBytes);
    await data.load(clients[0]!);
    const title = `${round.writes} writes and ${round.reads} reads of ${formatSize(valueBytes)} a second over ${connections} connections, ${keys} keys, one node on one core`;
    await compare(title, new Map([['kv', roundsOn(kvTarget(cluster, clients, data))]]), options);
  } finally {
    await Promise.all(clients.map((client) => client.close()));
    await cluster.stop();
  }
}

try {
  const { values: flags } = parseArgs({
    options: {
      minutes: { type: 'string', default: '2' },
      writes: { type: 'string', default: '1000' },
      reads: { type: 'string', default: '3333' },
      connections: { type: 'string', default: '32' },
      ...LOAD_FLAGS,
    },
  });
  await measure(loadOptions(flags), Math.ceil(positiveOf('--connections', flags.connections)));
} catch (error) {
  process.stderr.write(`${asError(error).message}\n${USAGE}\n`);
  process.exitCode = 1;
}
