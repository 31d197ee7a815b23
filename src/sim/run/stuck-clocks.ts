import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { utf8Encode } from '../../stdx/bytes.js';
import type { Findings } from './findings.js';
import type { World } from './world.js';

const TRIES = 6;
const AGAIN_MS = 5_000;
/** Without a version, so that the node must issue one. */
const PROBE = {
  kind: 'delete',
  namespace: 'default',
  key: utf8Encode('clock-probe'),
  level: 'one',
  version: undefined,
  trace: false,
} as const;

/** Checks that every node issues versions once clocks that were set back agree (`clock-stuck`). */
export async function checkStuckClocks(
  { cluster, clocks }: World,
  findings: Findings,
): Promise<void> {
  const { scheduler, settings } = cluster;
  const times = cluster.machines().map(({ clock }) => clock.wallMs());
  if (!clocks.wereSetBack() || Math.max(...times) - Math.min(...times) > settings.clockSkewWarnMs)
    return;
  for (const { node, machine } of cluster.running())
    for (let left = TRIES; left > 0; left--) {
      const writing = new Promise((done) => node.execute(PROBE, LIMITS.requestMs, done));
      const result = await scheduler.settle(writing, AGAIN_MS);
      if (!(result instanceof KvError) || result.code !== 'KV_CLOCK_SKEW') break;
      if (left === 1) findings.add('clock-stuck', `${machine.name}: ${result.message}`);
      else await scheduler.advance(AGAIN_MS);
    }
}
