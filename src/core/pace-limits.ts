const KIB = 1024;
const MIB = 1024 * KIB;

/** How fast one kind of background work runs. */
export interface Pace {
  readonly bytesPerSecond?: number;
  /** The pause after each step, as a multiple of its duration. A busy disk thus lengthens it. */
  readonly idleRatio?: number;
  /** Unused rate is saved up for this long. A copy also makes up `catchUpMs` of lost time. */
  readonly burstMs?: number;
  readonly catchUpMs?: number;
  /** While clients are active: how many times smaller a step is, and the least idle ratio. */
  readonly smaller?: number;
  readonly busyIdleRatio?: number;
  /** How many times slower the work runs under full pressure, by the state of the clients. */
  readonly slower?: { readonly none?: number; readonly served?: number; readonly late: number };
  readonly ignoresClients?: boolean;
}

/** The rates of all background work. `min`, `max`, `first` and `step` are in bytes per second. */
export const PACE = {
  /** The pressure from which `busyIdleRatio` applies in full, and the burst beside clients. */
  clients: { busyPressure: 0.1, burstMs: 2 },
  /** `--rate` gives the rate. A step that writes to the data disk counts as several. */
  backup: { catchUpMs: 2000, smaller: 2, busyIdleRatio: 1, slower: { late: 8 }, dataDiskWeight: 6 },
  /** The duty cycle is the garbage pressure, or at least `duty`. From `urgent`, steps are whole. */
  collector: { smaller: 4, urgent: 0.75, duty: { min: 0.05, reclaim: 0.5 } },
  /** Replay to one target. Senders converge on sharing its capacity without coordinating. */
  hints: { smaller: 4, busyIdleRatio: 2, batch: { perSecond: 8, min: 4 * KIB, max: 256 * KIB } },
  hintRate: { first: 256 * KIB, min: 16 * KIB, max: 32 * MIB, step: 128 * KIB },
  /** What repairs send to a node. A busy one starts at `first`, and gains a part in `rise`. */
  repair: { min: 256 * KIB, first: 512 * KIB, max: 8 * MIB, rise: 8, busyPageBytes: 64 * KIB },
  /** What a node reads for all repairs together, and for splitting slots. */
  repairRead: {
    bytesPerSecond: 32 * MIB,
    entriesPerSecond: 50_000,
    burstMs: 250,
    slower: { served: 2, late: 8 },
    /** Beside clients: the least that a read counts for, and the most in one turn. */
    busyEntries: { min: 250, turn: 128 },
  },
  /** A plan's stream from one peer, and the least of all together. A joiner serves no reads. */
  stream: { min: 2 * MIB, max: 256 * MIB, receiverMin: 8 * MIB, joinerMin: 32 * MIB, burstMs: 20 },
  /** The time until a node moves one more group of ranges at once, by the state of its clients. */
  groupGapMs: { none: 0, served: 1_000, late: 4_000 },
  /** What a source serves to all receivers together. */
  source: { bytesPerSecond: 256 * MIB, burstMs: 20, slower: { none: 16, served: 16, late: 16 } },
  /** A page of a copy takes a share of a second, so that clients do not wait behind it. */
  pages: { perSecond: 32, receiverPerSecond: 128, minBytes: 16 * KIB },
  /** The least that a record counts for when throttled. Small records cost CPU by their number. */
  recordBytes: { repair: 256, stream: KIB },
  /** A large store may read twice as fast as its cycle needs. */
  scrub: { bytesPerSecond: 8 * MIB, idleRatio: 9, lateIdleRatio: 1 / 4, smaller: 4 },
  /** Millions of values may expire in one second, and their space is not urgent. */
  expiry: { bytesPerSecond: 16 * MIB, idleRatio: 12, lateIdleRatio: 1 },
  cleanup: { bytesPerSecond: 16 * MIB, idleRatio: 3, slower: { late: 8 } },
  indexing: { bytesPerSecond: 16 * MIB, idleRatio: 3 },
  purge: { bytesPerSecond: 4 * MIB, idleRatio: 1 },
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
