import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { HlcService } from '../../core/version/hlc.js';
import type { EventSink } from '../../core/views/event-views.js';
import type { NodeEnv } from '../../env/env.js';
import type { TaskGroup } from '../../env/task-group.js';
import { DirtySlotRepair, type MarkedSlots } from '../repair/dirty-slot-repair.js';
import { GroupRepairs, type GroupRepairParts } from '../repair/group-repair.js';
import { HintWait, type HintTraffic } from '../repair/hint-wait.js';
import { purgeOf } from '../repair/purge-run.js';
import { Recovery } from '../repair/recovery.js';
import { RepairCycle } from '../repair/repair-cycle.js';
import { RepairJobStore } from '../repair/repair-job-store.js';
import { RepairJobs } from '../repair/repair-jobs.js';
import { repairMetrics } from '../repair/repair-metrics.js';
import { RepairReplica, type RepairReplicaParts } from '../repair/repair-replica.js';
import type { RepairStore } from '../repair/repair-store.js';
import { RepairTimes } from '../repair/repair-times.js';
import type { LivenessService, MetadataService, PeerDirectory } from '../services.js';

/** The node services that repair depends on. */
export interface RepairResources {
  readonly env: NodeEnv;
  readonly ownId: NodeId;
  readonly boot: number;
  readonly store: RepairStore;
  readonly hashTree: RepairReplicaParts['hashTree'];
  readonly hlc: HlcService;
  readonly metadata: MetadataService;
  readonly liveness: LivenessService;
  readonly peers: PeerDirectory;
  readonly events: EventSink;
  /** Slots that are dirty because their hints were dropped. */
  readonly marks: () => MarkedSlots;
  readonly hintTraffic: HintTraffic;
  readonly tasks: TaskGroup;
  /** Starts healing an unreadable record from a quorum of the other owners. */
  readonly heal: RepairReplicaParts['heal'];
  /** Whether this node is serving clients, and whether they are delayed. */
  readonly clients: RepairReplicaParts['clients'];
  readonly scans?: RepairReplicaParts['scans'];
  readonly handover?: GroupRepairParts['handover'];
  readonly repairCycleMs?: number | undefined;
}

/** The replica and driver sides of repair. */
export interface RepairServices {
  readonly replica: RepairReplica;
  readonly cycle: RepairCycle;
  /** Tracks recovery from data loss. */
  readonly recovery: Recovery;
  /** When each range was last in sync on all owners. */
  readonly times: RepairTimes;
  /** Synchronises the owners of a group of ranges. */
  readonly groups: GroupRepairs;
  /** Repairs requested by operators. */
  readonly jobs: RepairJobs;
  /** Starts background repair and resumes unfinished jobs. */
  start(): void;
}

/** Builds a node's repair services without starting them. */
export function wireRepair(resources: RepairResources): RepairServices {
  const { env, store, tasks, repairCycleMs: cycleMs = REPAIR_LIMITS.cycleMs } = resources;
  const { clock, random } = env;
  const log = env.log.child('repair');
  const times = new RepairTimes({ store, clock, log });
  const limit = resources.hashTree.readLimit;
  const hintWait = new HintWait({ ...resources, clock });
  const replica = new RepairReplica({
    ...resources,
    clock,
    times,
    purge: purgeOf({ store, clock, limit }, tasks.signal),
    hasHints: (namespace, runs) => hintWait.hasHints(namespace, runs),
    abstains: () => resources.liveness.abstains?.(resources.ownId) === true,
    hasLost: (namespace, runs) => recovery.hasLost(namespace, runs),
    requestRepair: (namespace, runs, sinceMs) => cycle.requestRepair(namespace, runs, sinceMs),
  });
  const repairs = new GroupRepairs({
    ...resources,
    clock,
    random,
    replica,
    watermarks: store.watermarks,
  });
  const metrics = repairMetrics(env.metrics, {
    report: () => cycle.report(),
    slowest: () => repairs.pace.slowestOfAll(),
    limit,
  });
  const recovery: Recovery = new Recovery({ ...resources, clock, times });
  const cycle: RepairCycle = new RepairCycle({
    ...resources,
    clock,
    log,
    repairs,
    times,
    recovery,
    cycleMs,
    metrics,
  });
  const kept = new RepairJobStore({ store, clock, log });
  const jobs = new RepairJobs({ ...resources, clock, log, random, repairs, metrics, kept });
  const marked = new DirtySlotRepair({ ...resources, clock, log, repairs });
  return {
    replica,
    cycle,
    recovery,
    times,
    groups: repairs,
    jobs,
    start: () => {
      cycle.start();
      marked.start();
      jobs.resume();
    },
  };
}
