import type { NodeRun } from '../node-run.js';
import type { Findings } from './findings.js';

const GROWS_MS = 60_000;

/** Checks that no backlog of upkeep keeps growing, after `faultFreeMs` without a fault. */
export function checkBacklogs(
  { machine, metrics }: NodeRun,
  findings: Pick<Findings, 'add'>,
  faultFreeMs = Infinity,
): void {
  for (const [name, seconds] of Object.entries(metrics.series('kv_backlog_growing_seconds')))
    if (Math.min(1000 * seconds, faultFreeMs) >= GROWS_MS)
      findings.add(
        'backlog-grows',
        `the ${name} backlog of ${machine.name} has grown for a minute`,
      );
}
