import { LIMITS } from '../../core/limits.js';

/** Upper limit on any operation's timeout, regardless of the caller's deadline. */
const LONGEST_MS = 60_000;

/**
 * Returns the ms left until a unary call's deadline, or the default request timeout if it has none.
 */
export function remainingOf(call: { getDeadline(): Date | number }, wallMs: number): number {
  const deadline = call.getDeadline();
  const atMs = typeof deadline === 'number' ? deadline : deadline.getTime();
  return atMs === Infinity ? LIMITS.requestMs : boundedMs(atMs - wallMs);
}

/** Clamps a remaining time from the wire. 0 selects the default. */
export function remainingFrom(wireMs: number): number {
  return wireMs === 0 ? LIMITS.requestMs : boundedMs(wireMs);
}

function boundedMs(ms: number): number {
  return Math.min(LONGEST_MS, Math.max(1, ms));
}
