import { FINISHED_FORMAT } from '../../core/features.js';
import { finishUpgrade } from '../../core/metadata/setting-changes.js';
import { OLDEST_SERVED_FORMAT } from '../../core/releases.js';
import { purgePolicyOf } from '../../core/repair/purge-policy.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { ClusterSettings } from '../../core/settings.js';
import type { Random } from '../../env/random.js';
import { LOG_LIMITS } from '../../store/api/format.js';
import { replicationOf, withLinks } from '../data-centres/layout.js';
import type { ScheduledFault } from '../faults/fault.js';
import { dcOf, hostOf, rackOf } from '../faults/machine-list.js';
import { randomSchedule } from '../faults/random-schedule.js';
import type { DiskStep } from '../memory-storage.js';
import type { NetworkOptions } from '../network.js';
import type { Scheduler } from '../scheduler.js';
import { SimCluster } from '../sim-cluster.js';
import { DRILL_RESERVE_BYTES } from './full-disk-drill.js';
import { cacheBytesOf, settingsOf, withEarlyPurge } from './settings-of.js';
import type { SimOptions } from './sim-options.js';
import { chanceOf } from './world.js';

const MINUTE_MS = 60_000;
const WITH_RECEIPTS: ReadonlySet<SimOptions['mode']> = new Set(['serial', 'redis', 'bank']);

/** Builds the cluster of a seed, with its settings, network and layout. */
export function clusterOf(scheduler: Scheduler, options: SimOptions): SimCluster {
  const { seed, graceMs, hosts, racks, dcs = 1 } = options;
  const cluster = new SimCluster(scheduler, chanceOf(seed, 'cluster').nextU32());
  cluster.startOptions = {
    cacheBytes: options.cacheBytes ?? cacheBytesOf(seed),
    ...logOrderOf(seed),
    ...(options.fullDisks === true && { diskReserveBytes: DRILL_RESERVE_BYTES }),
  };
  cluster.settings = settingsOf(chanceOf(seed, 'settings'), graceMs);
  if (options.churn === true) cluster.settings = withEarlyPurge(cluster.settings);
  // One seed in seven runs as in an upgrade that is not finished.
  const format = seed % 7 === 6 ? OLDEST_SERVED_FORMAT : FINISHED_FORMAT;
  cluster.settings = finishUpgrade(cluster.settings, 0, format);
  // The small log allows no garbage for receipts, so its collector moves them all in every pass. In a
  // long run, that would take most of the time.
  if (options.minutes >= 2 && WITH_RECEIPTS.has(options.mode)) {
    const { receiptBytes = 0 } = LOG_LIMITS.garbage;
    const garbage = { ...cluster.logLimits.garbage, receiptBytes };
    cluster.logLimits = { ...cluster.logLimits, garbage };
  }
  // Without faults, the purge must not rely on the simulator's short repair cycle.
  if (options.churn === true && options.faults === 'none')
    cluster.startOptions = { ...cluster.startOptions, repairCycleMs: REPAIR_LIMITS.cycleMs };
  cluster.network.options = networkOf(chanceOf(seed, 'network'));
  // The cost doubles the simulator's events, so only some seeds have it.
  if (seed % 4 === 0) cluster.cpu = { eventMs: 0.1, bytesPerMs: 100_000 };
  cluster.locationOf = (name) => ({
    host: hostOf(name, hosts),
    rack: `rack${rackOf(name, racks)}`,
    dc: dcOf(name, dcs),
  });
  if (dcs === 1) return cluster;
  const defaultReplicationFactor = replicationOf(chanceOf(seed, 'replication'));
  cluster.settings = { ...cluster.settings, defaultReplicationFactor };
  cluster.network.options = withLinks(cluster.network.options, dcs);
  cluster.network.rules.dcOf = (name) => dcOf(name, dcs);
  return cluster;
}

/** Returns the given faults, or else draws them from the seed. */
export function scheduleOf(
  { seed, nodes, dcs, clients, minutes, faults }: SimOptions,
  settings: ClusterSettings,
): readonly ScheduledFault[] {
  if (typeof faults !== 'string') return faults;
  // Some faults outlast the earliest purge.
  const graceMs = Math.min(settings.graceMs, purgePolicyOf(settings).forgottenAgeMs);
  const random = chanceOf(seed, 'schedule');
  const durationMs = minutes * MINUTE_MS;
  return randomSchedule({ random, intensity: faults, nodes, dcs, clients, durationMs, graceMs });
}

/** Gives each link its own base latency. One message in a hundred takes up to 20 ms longer. */
function networkOf(random: Random): NetworkOptions {
  const bases = new Map<string, Map<string, number>>();
  const baseOf = (from: string, to: string): number => {
    const known = bases.get(from) ?? new Map<string, number>();
    if (known.size === 0) bases.set(from, known);
    const baseMs = known.get(to) ?? 0.1 + random.nextFloat() * 1.4;
    known.getOrInsert(to, baseMs);
    return baseMs;
  };
  return {
    latencyMs: (from, to) => {
      const draw = random.nextFloat();
      const jitter = 1 + draw * draw * 2;
      const tailMs = draw > 0.99 ? random.nextFloat() * 20 : 0;
      return baseOf(from, to) * jitter + tailMs;
    },
    loss: () => 0,
  };
}

/**
 * A disk operation takes under a millisecond, except that one in two hundred takes up to 30 ms. Half
 * of the reads find their bytes in memory, and return without waiting.
 */
export function diskMs(random: Random, step: DiskStep): number {
  const draw = random.nextFloat();
  if (step === 'read' && draw < 0.5) return 0;
  return draw > 0.995 ? random.nextFloat() * 30 : 0.05 + draw * 0.5;
}

/** With few large values, a source would never read its log in order. Most seeds therefore make it. */
function logOrderOf(seed: number) {
  return seed % 4 === 0 ? {} : { logOrder: { logBytesPerRecord: Infinity, windowBytes: 32_768 } };
}
