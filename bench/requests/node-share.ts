import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { runCases } from './mission/cases.js';
import { startDropper } from './mission/disk.js';
import { nodeCases } from './node-share/cases.js';
import { reachSteadyState, settleGarbage } from './node-share/steady-state.js';
import { needProgram } from './peers/contender.js';

/**
 * Runs what one replica serves under the design load on a single node that is pinned to one core.
 * With 300 nodes, three replicas of 100,000 writes and two of 500,000 reads per second make 1,000
 * writes and 3,333 reads for each node. They arrive over many connections from another core, so few
 * of them share a message. Its log is cold, and its collector is in a steady state, as on a full node.
 *
 *     npm run bench -- node-share [--case search,steady,idle,backup,churn,drop,compact]
 *       [--shares 0.25,0.5,1] [--search-round 5] [--work-rounds 5]
 *
 * It also takes the options of `mission`, with these defaults.
 */
const DEFAULTS = [
  '--writes 1000 --reads 3333 --share 0.25 --connections 32 --data 4GiB',
  '--minutes 1.5 --round 10 --floor-round 2 --warm-up 20',
].join(' ');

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
needProgram('python3', 'it drops the log from the page cache');
const [nodeCore, clientCore] = twoCores();
await runCases([...DEFAULTS.split(' '), ...process.argv.slice(2)], {
  nodes: 1,
  // On one core, V8's helper threads only take turns with the main thread, and would delay the load.
  v8Flags: ['--single-threaded-gc'],
  groups: [nodeCases()],
  async age(stage) {
    await reachSteadyState(stage);
    await startDropper(stage.cluster);
    await settleGarbage(stage);
  },
  // A node must start pinned, because it sizes its thread pool by its cores.
  prepare: (role) => pinTo(role === 'nodes' ? nodeCore : clientCore),
});
