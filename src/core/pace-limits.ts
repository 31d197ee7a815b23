import type { WorkKind } from './latency/latency-views.js';

const KIB = 1024;
const MIB = 1024 * KIB;

/** How fast one kind of background work runs. */
export interface Pace {
  /** What `kv latency` calls the work. The default is `upkeep`. */
  readonly kind?: WorkKind;
  readonly bytesPerSecond?: number;
  /** The pause after each step, as a multiple of its duration. A busy disk thus lengthens it. */
  readonly idleRatio?: number;
  /**
   * Unused rate is saved up for `burstMs`. Work that has fallen behind may make up a further
   * `catchUpMs`, which shrinks to 0 as client pressure rises.
   */
  readonly burstMs?: number;
  readonly catchUpMs?: number;
  /**
   * While clients are active, a step is `smaller` times smaller, and the pause after it is at least
   * `busyIdleRatio` times its duration.
   */
  readonly smaller?: number;
  readonly busyIdleRatio?: number;
  /** How many times slower the work runs under full pressure, by the state of the clients. */
  readonly slower?: { readonly none?: number; readonly served?: number; readonly late: number };
  readonly ignoresClients?: boolean;
}

/** The rates of all background work. `min`, `max`, `first` and `step` are in bytes per second. */
export const PACE = {
  /**
   * `busyIdleRatio` applies in full from the client pressure `busyPressure`. Under any pressure,
   * work saves up unused rate for at most `burstMs`.
   */
  clients: { busyPressure: 0.1, burstMs: 2 },
  /**
   * A backup takes its rate from `--rate`. While clients are active, the pause after a step that
   * writes to the data disk is `dataDiskWeight` times as long.
   */
  backup: {
    kind: 'backup',
    catchUpMs: 2000,
    smaller: 2,
    busyIdleRatio: 1,
    slower: { late: 8 },
    dataDiskWeight: 6,
  },
  /**
   * The log's garbage collector works for a share of the time that equals the garbage pressure, and
   * at least `duty.min`, or `duty.reclaim` during a reclaim. From the garbage pressure `urgent`, it
   * no longer yields to clients.
   */
  collector: { smaller: 4, urgent: 0.75, duty: { min: 0.05, reclaim: 0.5 } },
  /** The reads of a change feed's consumers that are behind. A longer pause would risk a gap. */
  feed: { smaller: 4, busyIdleRatio: 2 },
  /** A leaving node's handover of its notes. */
  noteHandover: { kind: 'feeds', smaller: 16, busyIdleRatio: 2 },
  /** Replay to one target. Senders converge on sharing its capacity without coordinating. */
  hints: {
    kind: 'hints',
    smaller: 4,
    busyIdleRatio: 2,
    batch: { perSecond: 8, min: 4 * KIB, max: 256 * KIB },
  },
  hintRate: { first: 256 * KIB, min: 16 * KIB, max: 32 * MIB, step: 128 * KIB },
  /**
   * The rate at which repairs send to one node. When clients load the node, the rate drops towards
   * `first`. Each raise doubles it on an idle node, and adds `1 / rise` of it under full pressure.
   */
  repair: { min: 256 * KIB, first: 512 * KIB, max: 8 * MIB, rise: 8, busyPageBytes: 64 * KIB },
  /** What a node reads for all repairs together, and for splitting slots. */
  repairRead: {
    bytesPerSecond: 32 * MIB,
    entriesPerSecond: 50_000,
    burstMs: 250,
    slower: { served: 2, late: 8 },
    /**
     * While clients are active, a read is charged for at least `min` entries, and gives up the
     * event loop after every `turn` entries.
     */
    busyEntries: { min: 250, turn: 128 },
  },
  /**
   * `min` and `max` bound a plan's stream from one peer. Throttling leaves a receiver `receiverMin`
   * for all its streams together, or `joinerMin` if it is joining and so serves no reads.
   */
  stream: { min: 2 * MIB, max: 256 * MIB, receiverMin: 8 * MIB, joinerMin: 32 * MIB, burstMs: 20 },
  /**
   * How long a node waits before it raises the number of range groups that it moves at once, by the
   * state of its clients.
   */
  groupGapMs: { none: 0, served: 1_000, late: 4_000 },
  /** What a source serves to all receivers together. */
  source: { bytesPerSecond: 256 * MIB, burstMs: 20, slower: { none: 16, served: 16, late: 16 } },
  /** A page of a copy takes a share of a second, so that clients do not wait behind it. */
  pages: { perSecond: 32, receiverPerSecond: 128, minBytes: 16 * KIB },
  /** The least that a record counts for when throttled. Small records cost CPU by their number. */
  recordBytes: { repair: 256, stream: KIB },
  /** The scrub. A large store may exceed this rate, up to twice the rate that its cycle needs. */
  scrub: { bytesPerSecond: 8 * MIB, idleRatio: 9, lateIdleRatio: 1 / 4, smaller: 4 },
  /**
   * The sweep of expired values. It is slow, because millions may expire in one second and their
   * space is not urgent.
   */
  expiry: { bytesPerSecond: 16 * MIB, idleRatio: 12, lateIdleRatio: 1 },
  cleanup: { kind: 'cleanup', bytesPerSecond: 16 * MIB, idleRatio: 3, slower: { late: 8 } },
  indexing: { bytesPerSecond: 16 * MIB, idleRatio: 3 },
  purge: { kind: 'repair', bytesPerSecond: 4 * MIB, idleRatio: 1 },
  receipts: { bytesPerSecond: 16 * MIB, idleRatio: 1 },
  serialHeads: { bytesPerSecond: 16 * MIB, idleRatio: 9 },
  migration: { bytesPerSecond: 64 * MIB, idleRatio: 2 },
  tombstoneCount: { bytesPerSecond: 32 * MIB, idleRatio: 1 },
  keyCount: { idleRatio: 9 },
} as const;

/** Returns how many times slower work runs under `pressure`: from 1 up to `max`. */
export function slowdown(pressure: number, max: number): number {
  return 1 + (max - 1) * pressure;
}

/** Returns an idle ratio that falls to `lateIdleRatio` as `lateness` grows from 0 to 1. */
export function idleRatioWhenLate(
  { idleRatio, lateIdleRatio }: { readonly idleRatio: number; readonly lateIdleRatio: number },
  lateness: number,
): number {
  const slack = 1 - Math.max(0, Math.min(1, lateness));
  return lateIdleRatio + (idleRatio - lateIdleRatio) * slack * slack * slack;
}
