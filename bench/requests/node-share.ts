import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { runCases } from './mission/cases.js';
import { needProgram } from './peers/contender.js';

/**
 * Runs what one replica serves under the design load on a single node that is pinned to one core.
 * With 300 nodes, three replicas of 100,000 writes and two of 500,000 reads per second make 1,000
 * writes and 3,333 reads for each node. They arrive over many connections from another core, so few
 * of them share a message.
 *
 * It takes the options of `mission`, with these defaults.
 */
const DEFAULTS = '--minutes 5 --writes 1000 --reads 3333 --connections 32';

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

needProgram('taskset', 'install util-linux');
const [nodeCore, clientCore] = twoCores();
await runCases([...DEFAULTS.split(' '), ...process.argv.slice(2)], {
  nodes: 1,
  // A node must start pinned, because it sizes its thread pool by its cores.
  prepare: (role) => pinTo(role === 'nodes' ? nodeCore : clientCore),
});
