import { PACE } from '../../core/pace-limits.js';
import { purgePolicyOf } from '../../core/repair/purge-policy.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import { UpkeepPacer } from '../../pacing/upkeep-pacer.js';
import { DirtySlotRepair } from '../repair/dirty-slot-repair.js';
import { GroupRepairs } from '../repair/group-repair.js';
import { HintWait } from '../repair/hint-wait.js';
import { PurgeRuns } from '../repair/purge-run.js';
import type { Recovery } from '../repair/recovery.js';
import { RepairCycle } from '../repair/repair-cycle.js';
import { RepairJobStore } from '../repair/repair-job-store.js';
import { RepairJobs } from '../repair/repair-jobs.js';
import { repairMetrics } from '../repair/repair-metrics.js';
import { RepairReplica, type RepairReplicaParts } from '../repair/repair-replica.js';
import type { RepairTimes } from '../repair/repair-times.js';
import type { NodeContext } from '../services.js';
import type { DataServices } from './data-services.js';
import type { OpenedNode } from './open-node.js';

interface RepairParts {
  readonly data: DataServices;
  readonly times: RepairTimes;
  readonly recovery: Recovery;
  readonly scans: RepairReplicaParts['scans'];
  readonly clients: RepairReplicaParts['clients'];
}

/** The replica and driver sides of repair. */
export interface RepairServices {
  readonly replica: RepairReplica;
  readonly cycle: RepairCycle;
  /** When each range was last in sync on all owners. */
  readonly times: RepairTimes;
  /** Synchronises the owners of a group of ranges. */
  readonly repairs: GroupRepairs;
  /** Repairs requested by operators. */
  readonly jobs: RepairJobs;
  readonly purgePace: UpkeepPacer;
  /** Starts background repair and resumes unfinished jobs. */
  start(): void;
}

/** Builds a node's repair services without starting them. */
export function wireRepair(
  base: NodeContext,
  opened: OpenedNode,
  parts: RepairParts,
): RepairServices {
  const node = { ...base, log: base.log.child('repair') };
  const { clock, log } = node;
  const { store, hashTree, hlc, late } = opened;
  const { times, recovery, scans, clients } = parts;
  const { hints, serial, heal } = parts.data;
  const limit = hashTree.readLimit;
  const added = (): number => store.added.counts.tombstones;
  const purgePace = new UpkeepPacer(node, { added, ...PACE.purge });
  const mixedUpToMs = (): number => purgePolicyOf(late.settings()).mixedUpToMs;
  const hintWait = new HintWait({
    ...node,
    hintTraffic: {
      isDraining: (target) => hints.isDraining(target),
      receivedMs: () => parts.data.replica.hintReceivedMs(),
    },
  });
  const replica = new RepairReplica({
    ...node,
    store,
    hashTree,
    hlc,
    times,
    heal,
    clients,
    scans,
    boot: opened.directory.boot.boot,
    logOrder: opened.options.logOrder,
    purges: new PurgeRuns(
      { ...node, store, limit, pace: purgePace, mixedUpToMs },
      node.tasks.signal,
    ),
    hasHints: (namespace, runs) => hintWait.hasHints(namespace, runs),
    abstains: () => node.liveness.abstains?.(node.ownId) === true,
    hasLost: (namespace, runs) => recovery.hasLost(namespace, runs),
    requestRepair: (namespace, runs, sinceMs) =>
      late.services.repair.cycle.requestRepair(namespace, runs, sinceMs),
  });
  const { handover } = serial;
  const repairs = new GroupRepairs({ ...node, hlc, replica, store, handover });
  const counters = repairMetrics(node.metrics, {
    report: () => late.services.repair.cycle.report(),
    slowest: () => repairs.pace.slowest(),
    limit,
  });
  const cycleMs = opened.options.repairCycleMs ?? REPAIR_LIMITS.cycleMs;
  const cycle = new RepairCycle({ ...node, hlc, repairs, times, recovery, cycleMs, counters });
  const kept = new RepairJobStore({ store, clock, log });
  const jobs = new RepairJobs({ ...node, store, repairs, counters, kept });
  const dirtySlots = new DirtySlotRepair({ ...node, repairs, marks: () => hints.marks });
  const start = (): void => {
    cycle.start();
    dirtySlots.start();
    jobs.resume();
  };
  return { replica, cycle, times, repairs, jobs, purgePace, start };
}
