// These numbers are frozen. src/pacing/pacing.md shows how they act together.

const KIB = 1024;
const MIB = 1024 * KIB;

/** The classes of background work: their weights in the budget, and their least shares of the time. */
export const WORK = {
  /** Admin calls and the computations of a plan. They are brief, and have deadlines. */
  admin: { weight: 4, least: 0.35 },
  streaming: { weight: 4, least: 0.04 },
  repair: { weight: 2, least: 0.04 },
  hints: { weight: 4, least: 0.04 },
  restore: { weight: 4, least: 0.1 },
  scans: { weight: 4, least: 0.1 },
  feeds: { weight: 8, least: 0.1 },
  backup: { weight: 2, least: 0.1 },
  compaction: { weight: 2, least: 0.02 },
  cleanup: { weight: 1, least: 0.02 },
  expiry: { weight: 1, least: 0.02 },
  upkeep: { weight: 1, least: 0.02 },
  scrub: { weight: 1, least: 0.01 },
} as const;

export type WorkClass = keyof typeof WORK;
export const WORK_CLASSES = Object.keys(WORK) as readonly WorkClass[];

/** The time that background work gets beside clients. */
export const BUDGET = {
  /** The length of the smallest step. */
  turnMs: 1,
  /** What each turn costs beyond its measured time: a wake-up, and the messages around it. */
  overheadMs: 0.25,
  /**
   * A class's debt is at most this, because a paused process makes a step seem long. A class also
   * saves what it earns in this time, so that a short job never waits.
   */
  debtMs: 50,
  /** The part of its time for which a request waits for turns. It then goes on without them. */
  waitShare: 1 / 4,
  /** The least share of a class at full urgency. */
  urgentShare: 0.5,
  /** Above the urgency `from`, the writes that add to a backlog are up to `maxGapMs` apart. */
  slowWrites: { from: 0.75, maxGapMs: 10 },
  /**
   * The budget lies between `min` of all time, and `max` of the time that clients leave.
   * `leastFactor` multiplies the least shares, and `tolerance` the latency target.
   */
  favour: {
    clients: { min: 0.02, idleMin: 0, max: 0.1, leastFactor: 0.5, tolerance: 0.5 },
    balanced: { min: 0.05, idleMin: 0.6, max: 1, leastFactor: 1, tolerance: 1 },
    work: { min: 0.5, idleMin: 0, max: 1, leastFactor: 1, tolerance: 4 },
  },
  /** As the clients' share falls from this to 0, the lowest budget rises to `idleMin`. */
  idleBelow: 0.1,
  /** Commands call work throttled below this share. */
  throttledBelow: 0.9,
  /** How often the budget changes. */
  sampleMs: 500,
  /**
   * The highest excess that counts in a first late sample, and in those that follow it. Less work
   * does not cure a single stall, so only delays that last cut the budget deeply.
   */
  maxExcess: { first: 1 / 2, repeated: 3 },
  /** Work that takes less than this part of the lowest budget is not what delays the clients. */
  unusedBelow: 1 / 2,
  /**
   * A typical delay may take `typical` of the target. A request is slow if it takes more than `tail`
   * of the target, and the part `slow` of all requests may be slow.
   */
  allowed: { typical: 0.4, tail: 0.75, slow: 0.01 },
  /**
   * A delay's baseline is its mean over about `ms`, while work took less than `maxWork` of the time.
   * The delay may always reach `factor` times its baseline.
   */
  baseline: { factor: 1.5, ms: 3_000, maxWork: 0.02 },
  /** The pause in which a node measures its baselines. The work that cannot pause may take `maxWork`. */
  pause: { everyMs: 30_000, forMs: 1_500, maxWork: 0.12 },
  /** With the whole budget, a step may take this part of the target, and a page `pageTurns` steps. */
  stepShare: 0.1,
  pageTurns: 4,
} as const;

/** How one kind of background work takes its turns, and the ceiling on its rate. */
export interface Pace {
  /** Without a class, only the rate applies. */
  readonly work?: WorkClass;
  /** From 0 to 1. */
  readonly urgency?: number;
  readonly bytesPerSecond?: number;
  /** Unused rate is saved up for `burstMs`. Work that has fallen behind may make up `catchUpMs` more. */
  readonly burstMs?: number;
  readonly catchUpMs?: number;
  /** Beside clients, a step of one turn is the full step divided by this. */
  readonly stepDivisor?: number;
  /** The work takes full steps and waits for no turn. Its time still counts. */
  readonly ignoresClients?: boolean;
}

/** The backlogs that clients' writes feed, and for which a replica may slow those writes. */
export type FedBacklog = 'expiry' | 'purge';

/** The pace of work that must keep up with what causes it. */
export interface UpkeepPace extends Pace {
  readonly work: WorkClass;
  /** The urgency that the work reaches by age alone, if it has not caught up after `afterMs`. */
  readonly aged: { readonly urgency: number; readonly afterMs: number };
  readonly backlog?: FedBacklog;
  /** Counts the records that writes have added to the backlog since startup. */
  readonly added?: (() => number) | undefined;
}

/** How upkeep responds to a backlog that grows. Amounts are in records. */
export const UPKEEP = {
  /** What the work owes for each record that is added while it is behind. Above 1, it catches up. */
  perRecord: 1.5,
  /**
   * The thresholds of the records that the work owes. At `stopsYielding`, it no longer waits for
   * turns, and its steps have grown by `stepRecords`. From `slowsWrites` to `max`, it slows the
   * writers more and more. Work that waits for something else owes at most `suspended`.
   */
  owed: { suspended: 4_096, stopsYielding: 8_192, slowsWrites: 16_384, max: 32_768 },
  stepRecords: 1_024,
  /** Work without a step for this long has stopped. */
  stoppedMs: 10_000,
} as const;

/** For upkeep that may take its time: age alone makes it only a little urgent, and only slowly. */
const SLOW_AGEING = { urgency: 0.2, afterMs: 600_000 } as const;

/** The paces of all background work. `min`, `max`, `first` and `step` are in bytes per second. */
export const PACE = {
  /** A backup takes its rate from `--rate`. */
  backup: { work: 'backup', catchUpMs: 2000, stepDivisor: 2 },
  /**
   * The log's garbage collector works for at most the share of the time that equals the garbage
   * pressure, or `duty`, because a segment that waits has less to move. From the garbage pressure
   * `urgent`, it no longer yields to clients.
   */
  collector: {
    work: 'compaction',
    stepDivisor: 4,
    urgent: 0.75,
    duty: { min: 0.05, reclaim: 0.5 },
  },
  /** A consumer is fully urgent when it is `urgentMs` or half of the retention behind. */
  feed: { work: 'feeds', stepDivisor: 16, urgentMs: 600_000 },
  /** Replay to one target. Senders converge on sharing its capacity without coordinating. */
  hints: {
    work: 'hints',
    aged: { urgency: 0.5, afterMs: 4_000 },
    stepDivisor: 4,
    batch: { perSecond: 8, min: 4 * KIB, max: 256 * KIB },
  },
  hintRate: { first: 256 * KIB, min: 16 * KIB, max: 32 * MIB, step: 128 * KIB },
  /** The rate at which a repair sends records. */
  repair: { max: 8 * MIB },
  /** What a node reads for all repairs together, and for splitting slots. */
  repairRead: {
    work: 'repair',
    bytesPerSecond: 32 * MIB,
    entriesPerSecond: 50_000,
    burstMs: 250,
    turnEntries: 128,
  },
  /** What a source serves to all receivers together. */
  source: { bytesPerSecond: 256 * MIB, burstMs: 20 },
  /** The hashes that a replica computes in one turn, and the leaves that they cover. */
  hashes: { pieces: 128, leaves: 16_384 },
  serialState: { stepDivisor: 8 },
  /**
   * A page of a copy holds a share of a second's bytes. Beside clients it holds `turnBytes` for each of its
   * turns, and a record counts for at least `recordBytes`, because small records cost CPU by their number.
   * Within a data centre it holds at most `nearBytes`: V8 runs a full collection once buffers have grown by 64 MiB.
   */
  pages: {
    perSecond: 32,
    minBytes: 16 * KIB,
    turnBytes: 64 * KIB,
    nearBytes: 512 * KIB,
    recordBytes: KIB,
  },
  /** A large store may exceed this rate, up to twice the rate that its cycle needs. */
  scrub: { work: 'scrub', bytesPerSecond: 8 * MIB, stepDivisor: 4 },
  expiry: {
    work: 'expiry',
    bytesPerSecond: 16 * MIB,
    backlog: 'expiry',
    aged: { urgency: 0.25, afterMs: 10_000 },
  },
  receipts: { work: 'expiry', bytesPerSecond: 16 * MIB },
  serialHeads: { work: 'cleanup', bytesPerSecond: 16 * MIB, aged: SLOW_AGEING },
  cleanup: { work: 'cleanup', bytesPerSecond: 16 * MIB, stepDivisor: 16, aged: SLOW_AGEING },
  purge: {
    work: 'repair',
    bytesPerSecond: 4 * MIB,
    stepDivisor: 16,
    backlog: 'purge',
    aged: SLOW_AGEING,
  },
  indexing: { work: 'upkeep', bytesPerSecond: 16 * MIB, stepDivisor: 2 },
  keyCount: { work: 'upkeep', stepDivisor: 8 },
  /** Repairs wait for a hash tree, and an operator for a count of tombstones. */
  hashTree: { work: 'upkeep', urgency: 0.5, stepDivisor: 20 },
  tombstoneCount: { work: 'scans', urgency: 0.5, bytesPerSecond: 32 * MIB, stepDivisor: 4 },
  migration: { work: 'compaction', bytesPerSecond: 64 * MIB, stepDivisor: 4 },
} as const;
