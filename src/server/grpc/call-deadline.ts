import type { IncomingHttpHeaders } from 'node:http2';
import { LIMITS } from '../../core/limits.js';
import { TIMER_MAX_MS } from '../../host/system-clock.js';

/** Upper limit on any operation's timeout, regardless of the caller's deadline. */
const LONGEST_MS = 60_000;

/** The units of `grpc-timeout` in which its eight digits can exceed a timer. */
const LARGE_UNIT_MS: Readonly<Record<string, number>> = { S: 1000, M: 60_000, H: 3_600_000 };

/** Shortens a call's timeout to what a timer holds. gRPC would let it overflow, and end the call at once. */
export function capTimeout(headers: IncomingHttpHeaders): void {
  const text = headers['grpc-timeout'];
  if (typeof text !== 'string') return;
  if (parseInt(text, 10) * (LARGE_UNIT_MS[text.slice(-1)] ?? 0) > TIMER_MAX_MS)
    headers['grpc-timeout'] = `${Math.floor(TIMER_MAX_MS / 1000)}S`;
}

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
  const leftMs = untilDeadline(call, wallMs);
  return boundedMs((leftMs === Infinity ? defaultMs : leftMs) - (waitedMs.get(call) ?? 0));
}

/** Returns the ms that a whole stream has left, or Infinity. */
export function untilDeadline(call: TimedCall, wallMs: number): number {
  const deadline = call.getDeadline();
  return (typeof deadline === 'number' ? deadline : deadline.getTime()) - wallMs;
}

/** Clamps a remaining time from the wire. 0 selects the default. */
export function remainingFrom(wireMs: number): number {
  return wireMs === 0 ? LIMITS.requestMs : boundedMs(wireMs);
}

function boundedMs(ms: number): number {
  return Math.min(LONGEST_MS, Math.max(1, ms));
}
