import type { ReplicaOutcome } from '../routing/replica-outcome.js';
import type { QuorumGroup, Requirement } from '../routing/requirement.js';

type Matches = (outcome: ReplicaOutcome) => boolean;

/** Counts the group members whose outcome matches. */
export function countIn(
  { members }: QuorumGroup,
  outcomes: readonly ReplicaOutcome[],
  matches: Matches,
): number {
  return members.filter((member) => matches(outcomes[member]!)).length;
}

/**
 * Returns the first group with too few matching outcomes. Falls back to the last group, for example
 * after a timeout with another cause.
 */
export function shortGroup(
  { groups }: Requirement,
  outcomes: readonly ReplicaOutcome[],
  matches: Matches,
): QuorumGroup {
  const short = groups.find((group) => countIn(group, outcomes, matches) < group.needed);
  return short ?? groups[groups.length - 1]!;
}

/** The replica has not replied. */
export const isPending: Matches = (outcome) => outcome.kind === 'pending';

/** The replica's budget or its send queue was full. */
export const wasOverloaded: Matches = (outcome) =>
  outcome.kind === 'replied' &&
  outcome.reply.kind === 'failed' &&
  outcome.reply.code === 'KV_OVERLOADED';

/** The replica's disk is nearly full. */
export const wasRefusedByDisk: Matches = (outcome) =>
  outcome.kind === 'replied' &&
  outcome.reply.kind === 'failed' &&
  outcome.reply.code === 'KV_DISK_FULL';

/** The record does not match its checksum. */
export const wasCorrupt: Matches = (outcome) =>
  outcome.kind === 'replied' && outcome.reply.kind === 'corrupt';

/** The replica confirmed a write. */
export const wasConfirmed: Matches = (outcome) =>
  outcome.kind === 'replied' && outcome.reply.kind === 'written' && !outcome.reply.isRecovering;

/** The replica returned a record or a digest. */
export const hasReplied: Matches = (outcome) =>
  outcome.kind === 'replied' && (outcome.reply.kind === 'value' || outcome.reply.kind === 'digest');
