import { LIMITS } from '../../core/limits.js';

/** Upper limit on any operation's timeout, regardless of the caller's deadline. */
const LONGEST_MS = 60_000;

interface TimedCall {
  getDeadline(): Date | number;
}

/** gRPC counts a timeout from when it reads the call, which misses any wait before that. */
const waitedMs = new WeakMap<TimedCall, number>();

/** Takes a wait off a call's time. Returns whether any time is left. */
export function deductWait(call: TimedCall, waitMs: number, wallMs: number): boolean {
  waitedMs.set(call, waitMs);
  return remainingOf(call, wallMs) > 1;
}

/**
 * Returns the ms left until a unary call's deadline, or the default request timeout if it has none.
 */
export function remainingOf(
  call: TimedCall,
  wallMs: number,
  defaultMs: number = LIMITS.requestMs,
): number {
  const deadline = call.getDeadline();
  const atMs = typeof deadline === 'number' ? deadline : deadline.getTime();
  const leftMs = atMs === Infinity ? defaultMs : atMs - wallMs;
  return boundedMs(leftMs - (waitedMs.get(call) ?? 0));
}

/** Clamps a remaining time from the wire. 0 selects the default. */
export function remainingFrom(wireMs: number): number {
  return wireMs === 0 ? LIMITS.requestMs : boundedMs(wireMs);
}

function boundedMs(ms: number): number {
  return Math.min(LONGEST_MS, Math.max(1, ms));
}
