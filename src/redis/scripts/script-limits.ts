const MIB = 1024 * 1024;

/** Limits of Lua scripts, per listener. Sizes are in bytes, times in milliseconds. */
export const SCRIPT_LIMITS = {
  sourceBytes: MIB,
  cachedScripts: 1_000,
  cachedBytes: 32 * MIB,
  /** A script that needs longer starts again on the thread for slow scripts. */
  fastMs: 50,
  runMs: 1_000,
  /** Scripts that start within this time share a timeout, so one may run that much longer. */
  shiftMs: 20,
  /** How long a script may wait for a thread, and the bytes of all that wait there. */
  waitMs: 1_500,
  waitingBytes: 128 * MIB,
  /** A thread that has work and is silent for this long is replaced. It covers a slow start. */
  silentMs: 10_000,
  /** The engine's fixed memory. */
  memoryBytes: 64 * MIB,
  replyBytes: 8 * MIB,
  replyItems: 250_000,
  replyDepth: 128,
  /** Lines that `redis.log` writes in a second, and the length of each. */
  logLines: 10,
  logBytes: 1_024,
} as const;
