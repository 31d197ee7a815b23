import type { Random } from '../../env/random.js';
import { addLongOutage, aimCalls, BRIEF_MS, cutClients } from './aftermath.js';
import { clusterClocksOff } from './clock-mixes.js';
import { MIXES } from './fault-mixes.js';
import type { ScheduledFault } from './fault.js';
import { addForgettingFault } from './forgetting-mixes.js';
import { addLinkFault } from './link-mixes.js';
import { SchedulePlan } from './schedule-plan.js';

/** The kind of a random schedule. `aftermath` aims at the seconds around the end of a fault. */
export type Intensity = 'none' | 'light' | 'heavy' | 'aftermath';

export interface RandomScheduleOptions {
  /** Every schedule draws exactly one number from it. */
  readonly random: Pick<Random, 'nextU32'>;
  readonly intensity: Intensity;
  readonly nodes: number;
  readonly clients: number;
  readonly dcs?: number | undefined;
  readonly durationMs: number;
  /** Tombstone grace period. If it is short, heavy schedules include outages that outlast it. */
  readonly graceMs?: number | undefined;
}

/** Fault-free period at the start of a run. */
export const FAULT_FREE_START_MS = 10_000;
/** Fault-free period at the end of a long run. */
const FAULT_FREE_END_MS = 60_000;

/** In an `aftermath` run it only lets the last calls end. */
const AFTERMATH_END_MS = 8_000;

const LONG_RUN_MS = 180_000;
/** With a longer grace period, runs are too short to purge tombstones. */
const SHORT_GRACE_MS = 60_000;
/** How many mixes to try at one point in time if the first ones drawn are not allowed. */
const TRIES = 8;
const WRONG_TIME_RUNS = 6;

/**
 * Generates a fault schedule from the seed alone, within limits that keep every guarantee
 * checkable.
 *
 * - The first 10 s are fault-free. Faults end 60 s before the end of a run of three minutes or
 *   more, and after 60 % of a shorter run, except in `aftermath`. The cluster needs time to
 *   recover before it is checked.
 * - Every clock step and drift is reverted, so the end is free of clock faults too.
 * - At most one node at a time has a data fault: a failing or full disk, a stale image, a clone or
 *   a corrupt record. The next one waits 20 s, or 60 s after corruption, so two of three replicas
 *   keep their acknowledged writes. Other nodes may crash meanwhile, because a crash loses no
 *   acknowledged write.
 * - Corruption and data loss hit the same node throughout a run. Only a read repairs a corrupt
 *   record, so a second replica of an unread key must stay intact.
 * - A stale image is at least 20 s old, and its node has been up since it was taken. The node has
 *   therefore written data and reported its progress to its peers.
 * - No fault stops or partitions a machine within 10 s of the start of a stale image or clone. Only
 *   peers that know the node's progress can detect an impostor, so they must be reachable. One
 *   mix keeps a single node down throughout, so that the image can meet it later.
 * - Node clocks are off by at most 4 s, which stays below the 10 s bound even after a crash. One
 *   node per run may be an hour ahead and must stop coordinating. Client clocks are off by up to 2
 *   s, or by 30 s, in which case their writes are rejected.
 * - Besides, in one heavy run of six, most or all clocks are an hour or a year wrong for a while.
 * - If the grace period is a minute or less, an outage or a message delay sometimes outlasts it.
 * - At most one partition and one network degradation are active at a time. Each is varied enough,
 *   and ending one would end them all.
 * - One cut between data centres can be active besides. Two in five have no other fault near them.
 * - A node that is down or starting is stopped again only by a mix that targets start-up.
 */
export function randomSchedule(options: RandomScheduleOptions): readonly ScheduledFault[] {
  const { random, intensity, nodes, clients, dcs = 1, durationMs, graceMs } = options;
  const seed = random.nextU32();
  if (intensity === 'none' || nodes === 0) return [];
  const forgets = graceMs !== undefined && graceMs <= SHORT_GRACE_MS;
  const endMs = faultsEndMs(durationMs, intensity);
  const plan = new SchedulePlan({
    seed,
    nodes,
    clients,
    dcs,
    graceMs: forgets ? graceMs : Infinity,
    endMs,
    spanMaxMs: intensity === 'aftermath' ? BRIEF_MS : undefined,
  });
  if (intensity === 'aftermath') return aftermathSchedule(plan);
  let atMs = FAULT_FREE_START_MS + plan.between(0, 5_000);
  while (atMs < plan.endMs) {
    addMix(plan, intensity, atMs);
    atMs =
      intensity === 'heavy'
        ? Math.max(atMs + plan.between(8_000, 15_000), plan.quietUntilMs())
        : Math.max(atMs, plan.lastEndMs()) + plan.between(15_000, 45_000);
  }
  if (intensity === 'heavy' && endMs > FAULT_FREE_START_MS && plan.oneIn(WRONG_TIME_RUNS))
    clusterClocksOff(plan, plan.between(FAULT_FREE_START_MS, endMs));
  return plan.schedule();
}

/** Overlaps one long outage after another with brief faults, and aims calls at all their ends. */
function aftermathSchedule(plan: SchedulePlan): readonly ScheduledFault[] {
  let longUntilMs = 0;
  let atMs = FAULT_FREE_START_MS;
  while (atMs < plan.endMs) {
    if (atMs > longUntilMs) longUntilMs = addLongOutage(plan, atMs);
    else if (plan.oneIn(5)) cutClients(plan, atMs);
    else addMix(plan, 'heavy', atMs);
    // Most brief faults come late in the outage, when it counts as long.
    const isEarly = longUntilMs - atMs > 3 * BRIEF_MS;
    const gapMs = isEarly ? plan.between(10_000, 25_000) : plan.between(2_000, 6_000);
    atMs = Math.max(atMs + gapMs, plan.quietUntilMs());
  }
  aimCalls(plan);
  return plan.schedule();
}

/** The time by which all faults of a random schedule have ended. */
export function faultsEndMs(durationMs: number, intensity?: Intensity): number {
  if (intensity === 'aftermath') return durationMs - AFTERMATH_END_MS;
  return durationMs >= LONG_RUN_MS ? durationMs - FAULT_FREE_END_MS : Math.floor(durationMs * 0.6);
}

/** Adds a random mix, drawing again if it is not allowed now. */
function addMix(plan: SchedulePlan, intensity: 'light' | 'heavy', atMs: number): void {
  if (addLinkFault(plan, atMs)) return;
  if (intensity === 'heavy' && addForgettingFault(plan, atMs)) return;
  const total = MIXES.reduce((sum, mix) => sum + mix[intensity], 0);
  for (let left = TRIES; left > 0; left--) {
    let rest = plan.chance.int(total);
    const drawn = MIXES.find((mix) => (rest -= mix[intensity]) < 0);
    if (drawn?.add(plan, atMs) === true) return;
  }
}
