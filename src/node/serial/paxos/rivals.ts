import { higherOf } from '../../../core/serial/paxos-rules.js';
import type { Version } from '../../../core/version/version.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import type { Poll } from './poll.js';

/** Another proposer, whose ballot has cancelled this node's. */
interface Rival {
  readonly ballot: Version;
  readonly roundTripMs: number;
}

/** Returns the rival that the rejections of a poll name, if any. Its ballot began at `startMs`. */
export function rivalIn(
  poll: Poll,
  { startMs, nowMs }: { readonly startMs: number; readonly nowMs: number },
): Rival | undefined {
  let ballot: Version | undefined;
  let roundTripMs = 1;
  for (const replica of poll.replies.keys()) {
    const reply = poll.replyOf(replica);
    if (reply?.kind === 'rejected') ballot = higherOf(reply.ballot, ballot);
    // Near replicas reject an accept at once. The prepare before it shows how far a quorum is.
    const sentMs = poll.sentAtMs[replica] ?? startMs;
    roundTripMs = Math.max(roundTripMs, nowMs - sentMs, sentMs - startMs);
  }
  return ballot && { ballot, roundTripMs };
}

/** Returns the longest wait before the next ballot, after `losses` in a row. An old batch waits less. */
export function backoffMs(
  { roundTripMs }: Rival,
  { losses, waitedMs }: { readonly losses: number; readonly waitedMs: number },
): number {
  const seniority = 1 + waitedMs / SERIAL_LIMITS.seniorityMs;
  const doubledMs = Math.min(SERIAL_LIMITS.backoffMs, roundTripMs * 2 ** losses) / seniority;
  // However old both rivals are, one must pause for the two round trips of the other's ballot.
  const ballotsMs =
    Math.min(losses - 1, 3) * 2 * Math.min(roundTripMs, SERIAL_LIMITS.backoffMs / 2);
  return Math.max(doubledMs, ballotsMs);
}

/** The rival's clock keeps running during a wait. Without allowing for that, the slower clock would never win. */
export function clockAfter(
  { ballot, roundTripMs }: Rival,
  waitMs: number,
): Pick<Version, 'ms' | 'logical'> {
  const aheadMs = Math.floor(waitMs + Math.min(roundTripMs, SERIAL_LIMITS.backoffMs));
  return { ms: ballot.ms + aheadMs, logical: ballot.logical };
}
