import { KvError, type ErrorCode, type Outcome } from '../../core/errors.js';
import type { Version } from '../../core/version/version.js';
import { describeNeed, describeReports } from '../routing/explain.js';
import { levelHints, type UnmetLevel } from '../routing/level-advice.js';
import {
  provesNotApplied,
  reportOutcomes,
  type ReplicaOutcome,
} from '../routing/replica-outcome.js';
import type { QuorumGroup, Requirement } from '../routing/requirement.js';
import {
  countIn,
  isPending,
  shortGroup,
  wasConfirmed,
  wasOverloaded,
  wasRefusedByDisk,
} from './outcome-count.js';

/** The state of a write that did not meet its consistency level. */
export interface FailedWrite {
  readonly requirement: Requirement;
  /** If the route is given, the error suggests a level that the write would have met. */
  readonly route?: UnmetLevel | undefined;
  /** The outcomes of the last attempt, indexed by plan position. */
  readonly outcomes: readonly ReplicaOutcome[];
  /** True if the deadline passed; false if the replies ruled out the level earlier. */
  readonly timedOut: boolean;
  /** An earlier attempt, with another version or plan, may have applied on some replica. */
  readonly earlierMayApply: boolean;
  /** The highest known version, set if the client is responsible for restamping. */
  readonly supersededBy: Version | undefined;
  /** Why the write was not retried, such as `a newer version ... exists`. */
  readonly reason: string | undefined;
}

/**
 * Builds the error for a failed write: each replica's outcome, and whether the write may still
 * apply.
 */
export function explainFailedWrite(failed: FailedWrite): KvError {
  const { requirement, outcomes, timedOut, supersededBy, reason } = failed;
  const group = shortGroup(requirement, outcomes, wasConfirmed);
  const outcome = outcomeOf(failed);
  const code = codeOf(group, failed, outcome);
  const title = code === 'KV_WRITE_TIMEOUT' && !timedOut ? 'write failed' : TITLES[code];
  const replicas = reportOutcomes(outcomes, timedOut);
  const count = `${requirement.level} needs ${describeNeed(group)}, ${countIn(group, outcomes, wasConfirmed)} confirmed`;
  const why = reason === undefined ? '' : `; ${reason}`;
  const tail = `; ${tailOf(code, outcome)}`;
  // The outcome alone does not say that a superseded write may apply to only some replicas.
  const brief = count + why + (code === 'KV_SUPERSEDED' && outcome === 'unknown' ? tail : '');
  const message = `${title}: ${count} (${describeReports(replicas)})${why}${tail}`;
  const usable = outcomes.map((one) => wasConfirmed(one) || (isPending(one) && !timedOut));
  const lacksReplicas = code !== 'KV_SUPERSEDED' && code !== 'KV_OVERLOADED';
  const levels = lacksReplicas && failed.route ? levelHints(failed.route, 'write', usable) : [];
  const hints = [...levels, 'kv status'];
  return new KvError(code, message, { brief, outcome, replicas, hints, supersededBy });
}

type WriteFailureCode = Extract<
  ErrorCode,
  'KV_WRITE_TIMEOUT' | 'KV_OVERLOADED' | 'KV_DISK_FULL' | 'KV_UNAVAILABLE' | 'KV_SUPERSEDED'
>;

const TITLES: Readonly<Record<WriteFailureCode, string>> = {
  KV_WRITE_TIMEOUT: 'write timeout',
  KV_OVERLOADED: 'overloaded',
  KV_DISK_FULL: 'disk full',
  KV_UNAVAILABLE: 'unavailable',
  KV_SUPERSEDED: 'superseded',
};

function tailOf(code: WriteFailureCode, outcome: Outcome): string {
  if (outcome !== 'unknown') return 'it was not applied';
  // Do not suggest a retry: the same version would be superseded again.
  return code === 'KV_SUPERSEDED'
    ? 'it may still apply on some replicas'
    : 'it may still apply; a retry is safe';
}

function outcomeOf({ outcomes, earlierMayApply }: FailedWrite): Outcome {
  return earlierMayApply || !outcomes.every(provesNotApplied) ? 'unknown' : 'not_applied';
}

function codeOf(
  group: QuorumGroup,
  { outcomes, timedOut, supersededBy }: FailedWrite,
  outcome: Outcome,
): WriteFailureCode {
  if (supersededBy !== undefined) return 'KV_SUPERSEDED';
  const overloaded = countIn(group, outcomes, wasOverloaded);
  // Before the deadline, assume that pending replicas would have confirmed.
  const assumed = timedOut ? 0 : countIn(group, outcomes, isPending);
  const confirmed = countIn(group, outcomes, wasConfirmed);
  // Blame overload if the write would have met its level without it.
  if (overloaded > 0 && confirmed + assumed + overloaded >= group.needed) return 'KV_OVERLOADED';
  const full = countIn(group, outcomes, wasRefusedByDisk);
  if (full > 0 && confirmed + assumed + overloaded + full >= group.needed) return 'KV_DISK_FULL';
  return outcome === 'unknown' ? 'KV_WRITE_TIMEOUT' : 'KV_UNAVAILABLE';
}
