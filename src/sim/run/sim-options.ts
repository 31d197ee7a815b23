import type { ScheduledFault } from '../faults/fault.js';
import type { Intensity } from '../faults/random-schedule.js';
import type { Turns } from '../scheduler.js';
import type { ViewCodecs } from './view-reader.js';

/** The workloads other than `lww`. Each uses a namespace of its name; `bank` uses `serial`. */
type SimMode = 'serial' | 'siblings' | 'redis' | 'bank';

/** The inputs of a simulation. Equal options produce identical runs. */
export interface SimOptions {
  readonly seed: number;
  readonly nodes: number;
  /** Nodes go to the hosts in turn. Undefined means a host for each node. */
  readonly hosts?: number | undefined;
  /** Nodes go to the racks in turn. Undefined means one rack. */
  readonly racks?: number | undefined;
  /** Nodes and clients go to the data centres in turn. Undefined means one, except in `serial` mode. */
  readonly dcs?: number | undefined;
  readonly clients: number;
  /** Virtual minutes of workload. */
  readonly minutes: number;
  /** The intensity of a random schedule, or an explicit schedule. */
  readonly faults: Intensity | readonly ScheduledFault[];
  /** Tombstone grace period. If undefined, the seed chooses it. */
  readonly graceMs?: number | undefined;
  /** Size of each node's record cache. If undefined, the seed chooses it. */
  readonly cacheBytes?: number | undefined;
  /** The mode of the namespace that the clients use. Undefined means `lww`. */
  readonly mode?: SimMode | undefined;
  /** Whether nodes join and leave during the run. */
  readonly ringChanges?: boolean | undefined;
  /** Whether healing is on, and a machine dies for good. */
  readonly heal?: boolean | undefined;
  /** Whether compression is switched on and off, and nodes compact. */
  readonly compression?: boolean | undefined;
  /** Whether the grace period and the hint window change. `graceMs` must be at most a minute. */
  readonly settings?: boolean | undefined;
  /** Whether expired values are purged early, and one more client writes ever new keys. */
  readonly churn?: boolean | undefined;
  /** Whether the run ends by filling the disks with data, and freeing it. */
  readonly fullDisks?: boolean | undefined;
  /** Whether the change feed is on, and consumers build copies from it. */
  readonly feed?: boolean | undefined;
  /** Three of every four clients use this many routers, which have faults of their own. */
  readonly routers?: number | undefined;
  /** Whether keys become hot in bursts, and some reads accept a cached copy. `lww` only. */
  readonly hotKeys?: boolean | undefined;
  /** A key to follow in the event log. Following it does not affect the run. */
  readonly follow?: string | undefined;
}

/** The services that a simulation needs from its host process. */
export interface SimHost {
  readonly turns: Turns;
  readonly codecs: ViewCodecs;
  /** Returns the unhandled rejections since the last call. */
  readonly takeDefects: () => readonly unknown[];
  /** Called periodically with the elapsed and total virtual time. */
  readonly onProgress?: ((passedMs: number, ofMs: number) => Promise<void>) | undefined;
  /** True if the run was cancelled. The simulation then rethrows the error from `turns`. */
  readonly interrupted?: (() => boolean) | undefined;
}
