import { KvError } from '../errors.js';
import type { ClusterMetadata } from '../metadata/cluster-metadata.js';
import { describePlanned, summaryOf } from './describe-plan.js';
import type { PlannedChange } from './topology-plan.js';

/** The ways on when staged changes cannot share a plan with a request. */
export const COMMIT_OR_DISCARD =
  'first start what is staged with `kv cluster commit`, or drop it with `kv cluster discard`';

export const STAGED_HINTS = ['kv cluster plan', 'kv help cluster discard'];

/** Names the changes that are in a request's way, for a message: `n4 joins, n2 leaves`. */
export function stagedText(state: ClusterMetadata, changes: readonly PlannedChange[]): string {
  return summaryOf(changes.map((change) => describePlanned(state, change)));
}

/** Builds the refusal of a request that conflicts with the staged changes that `isInWay` accepts. */
export function stagedConflict(
  state: ClusterMetadata,
  problem: string,
  {
    isInWay = () => true,
    code = 'KV_PLAN_REFUSED',
  }: {
    readonly isInWay?: (change: PlannedChange) => boolean;
    readonly code?: 'KV_PLAN_REFUSED' | 'KV_JOIN_REFUSED';
  } = {},
): KvError {
  const staged = stagedText(state, state.staged?.filter(isInWay) ?? []);
  return new KvError(code, `${problem} (${staged}): ${COMMIT_OR_DISCARD}`, { hints: STAGED_HINTS });
}
