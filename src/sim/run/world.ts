import type { Random } from '../../env/random.js';
import { Prng } from '../../stdx/prng.js';
import type { SimCluster } from '../sim-cluster.js';
import type { SimProcess } from '../sim-process.js';
import type { ClockWatch } from '../workload/clock-watch.js';
import type { Supervisor } from './supervisor.js';
import type { Timeline } from './timeline.js';

/** A simulated cluster with its clients, supervisor and observers. */
export interface World {
  readonly cluster: SimCluster;
  readonly supervisor: Supervisor;
  readonly clocks: ClockWatch;
  /** The processes of clients and routers, by name. */
  readonly clients: ReadonlyMap<string, SimProcess>;
  /** The event log, from which violation timelines are built. */
  readonly timeline: Timeline;
}

/**
 * An independent random stream for one component, so that changing it does not shift the others'
 * draws.
 */
export function chanceOf(seed: number, part: string): Random {
  const prng = Prng.named(`${seed} ${part}`);
  return {
    nextU32: () => prng.nextU32(),
    nextFloat: () => prng.nextFloat(),
    bytes: (length) => Uint8Array.from({ length }, () => prng.nextU32() >>> 24),
  };
}
