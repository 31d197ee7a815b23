import { execFileSync, type ChildProcess } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { defined } from '../../../test/support/defined.js';
import { needProgram } from '../peers/contender.js';
import type { RealCluster } from '../../support/real-cluster.js';
import { startProbe } from './processes.js';

/** The probe must run before the node, and the node's main thread before its others. */
const PRIORITY = { probe: 30, main: 20, other: 10 };

/**
 * Gives n1 real-time priority, as if it had cores of its own, and starts a probe that pings it. The
 * probe's times are what the node's own work adds to a request. It needs root.
 */
export async function probeOwnCore({ pids, redisPorts }: RealCluster): Promise<ChildProcess> {
  needProgram('chrt', 'install util-linux');
  const raise = (thread: number | string | undefined, priority: number): void => {
    execFileSync('chrt', ['--rr', '--pid', String(priority), String(thread)]);
  };
  for (const thread of readdirSync(`/proc/${pids[0]}/task`))
    raise(thread, Number(thread) === pids[0] ? PRIORITY.main : PRIORITY.other);
  const probe = await startProbe(defined(redisPorts[0]));
  raise(probe.pid, PRIORITY.probe);
  return probe;
}
