/** Bounds of repairs and of the purges that follow them. Sizes in bytes, times in milliseconds. */
export const REPAIR_LIMITS = {
  /** Slots in a piece, from the pieces that are compared first to the last: a slot by itself. */
  pieceSlots: [1024, 32, 1],
  /** Hashes that are compared at once, copies that are listed at once, records that are fetched at once, and their bytes. */
  hashes: 1024,
  listKeys: 1024,
  fetchKeys: 256,
  batchBytes: 1024 * 1024,
  /** Differing slots whose copies are listed and moved at once, and answers with records that are read, or wait until these may be moved. */
  slots: 16,
  fetches: 4,
  /** Differing slots that are summed at once, and the copies and the time that one question may take for it: larger slots are listed. */
  sumSlots: 64,
  sumKeys: 16_384,
  sumMs: 4_000,
  /** What differs is looked at again after so long: a write that was under way has ended by then. */
  settleMs: 2_500,
  /** Slots with copies that cannot be read are looked at again after so long, so often: by then they may be healed. */
  healMs: 1_000,
  healLooks: 3,
  /** A purge takes so much of the time and of the bytes of keys per second. */
  purgeRestsPerWork: 1,
  purgeBytesPerSecond: 4 * 1024 * 1024,
  /** Each range is repaired once in this time, and repairs rest this long between two. */
  cycleMs: 24 * 3_600_000,
  /** It is asked so often whether a range waits whose owners are together again. */
  lookMs: 3_000,
  /** The same while a node catches up: resting 3 s after each range would take longer than the copying. */
  catchUpLookMs: 100,
  /** A repair that failed is tried again after so long. */
  againMs: 15_000,
  bytesPerSecond: 8 * 1024 * 1024,
  /** To a node that is busy at least so much; changed once in so long. */
  leastBytesPerSecond: 256 * 1024,
  paceMs: 1_000,
  /** To a node that serves clients repairs begin at so much, and go on in steps of one part in so many. */
  carefulBytesPerSecond: 512 * 1024,
  carefulStep: 8,
  /** Pages of what is copied in bulk are no smaller. */
  leastPageBytes: 16 * 1024,
  /** What is never, and what is always, a long time to apply a batch of records, and how much may wait to be written meanwhile. */
  slowMs: 100,
  slowestMs: 1_000,
  busyBytes: 4 * 1024 * 1024,
  /** A question that was refused because of too much work is asked again after so long, then after twice as long, up to so long. */
  refusedMs: 500,
  refusedMostMs: 4_000,
  /** How often an owner is asked whether marked slots are repaired, and how long before others have their turn. */
  markLookMs: 5_000,
  markWaitMs: 10 * 60_000,
  /** Repairs that a node drives because people asked for them, at once, and those that it remembers. */
  jobs: 4,
  jobsKept: 32,
  /** How far such a repair is is written so often at most. */
  jobKeepMs: 3_000,
  /** After a restart of its driver a repair waits so long for the other nodes, and it goes on after so many restarts in which it did not come on. */
  resumeWaitMs: 60_000,
  jobRestarts: 10,
  /** A floor is lifted by at least so much. */
  watermarkStepMs: 60_000,
  /** One question of a repair; a purge that it asks for ends before, and goes on with the next question. */
  askMs: 10_000,
  purgeMs: 4_000,
  /** Slots marked for repair by one write, and marks whose owners are asked at once. */
  marksAtOnce: 512,
} as const;
