import { KvError, type ErrorCode } from '../../core/errors.js';
import { describeNeed, describeReports } from '../routing/explain.js';
import { levelHints, type UnmetLevel } from '../routing/level-advice.js';
import { reportOutcomes, type ReplicaOutcome } from '../routing/replica-outcome.js';
import type { QuorumGroup, Requirement } from '../routing/requirement.js';
import {
  countIn,
  isPending,
  shortGroup,
  hasReplied,
  wasCorrupt,
  wasOverloaded,
} from './outcome-count.js';

/** The state of a read that did not meet its consistency level. */
export interface FailedRead {
  readonly requirement: Requirement;
  /** If the route is given, the error suggests a level that the read would have met. */
  readonly route?: UnmetLevel | undefined;
  /** Each replica's outcome, indexed by plan position. */
  readonly outcomes: readonly ReplicaOutcome[];
  /** True if the deadline passed; false if the replies ruled out the level earlier. */
  readonly timedOut: boolean;
}

/** Builds the error for a read with too few replies, listing each replica's outcome. */
export function explainFailedRead(failed: FailedRead): KvError {
  const { requirement, outcomes, timedOut } = failed;
  const group = shortGroup(requirement, outcomes, hasReplied);
  const code = codeOf(group, failed);
  const title = code === 'KV_READ_TIMEOUT' && !timedOut ? 'read failed' : TITLES[code];
  const replicas = reportOutcomes(outcomes, timedOut);
  const replied = countIn(group, outcomes, hasReplied);
  const usable = outcomes.map((one) => hasReplied(one) || (isPending(one) && !timedOut));
  const levels =
    code === 'KV_READ_TIMEOUT' && failed.route ? levelHints(failed.route, 'read', usable) : [];
  const brief = `${requirement.level} needs ${describeNeed(group)}, ${replied} answered`;
  return new KvError(code, `${title}: ${brief} (${describeReports(replicas)})`, {
    brief,
    replicas,
    hints: [...levels, 'kv status'],
  });
}

/** Message fragments for each kind of failed write-back. */
const WRITE_BACK_TEXTS = {
  repair: 'the replicas differ, and the newest version could not be written to',
  clock: 'the value has expired by one clock, and that time could not be sent to',
} as const;

/**
 * Builds the error for a read that had enough replies but failed the write-back that keeps reads
 * monotonic.
 */
export function explainFailedWriteBack(
  what: keyof typeof WRITE_BACK_TEXTS,
  failed: FailedRead,
): KvError {
  const { requirement, outcomes, timedOut } = failed;
  const replicas = reportOutcomes(outcomes, timedOut);
  const need = requirement.groups.map(describeNeed).join(' and ');
  const brief = `${WRITE_BACK_TEXTS[what]} ${need} before answering`;
  return new KvError(
    'KV_READ_TIMEOUT',
    `read ${timedOut ? 'timeout' : 'failed'}: ${brief} (${describeReports(replicas)})`,
    { brief, replicas, hints: ['kv status'] },
  );
}

type ReadFailureCode = Extract<ErrorCode, 'KV_READ_TIMEOUT' | 'KV_OVERLOADED' | 'KV_CORRUPT'>;

const TITLES: Readonly<Record<ReadFailureCode, string>> = {
  KV_READ_TIMEOUT: 'read timeout',
  KV_OVERLOADED: 'overloaded',
  KV_CORRUPT: 'corrupt',
};

/** Picks the error code. A cause is blamed if the read would have met its level without it. */
function codeOf(group: QuorumGroup, { outcomes, timedOut }: FailedRead): ReadFailureCode {
  // Before the deadline, assume that pending replicas would have replied.
  const assumed = timedOut ? 0 : countIn(group, outcomes, isPending);
  const replied = countIn(group, outcomes, hasReplied) + assumed;
  const corrupt = countIn(group, outcomes, wasCorrupt);
  const overloaded = countIn(group, outcomes, wasOverloaded);
  if (corrupt > 0 && replied + corrupt >= group.needed) return 'KV_CORRUPT';
  if (overloaded > 0 && replied + corrupt + overloaded >= group.needed) return 'KV_OVERLOADED';
  return 'KV_READ_TIMEOUT';
}
