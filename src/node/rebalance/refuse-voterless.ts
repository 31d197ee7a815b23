import { KvError } from '../../core/errors.js';
import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import { beginPlan } from '../../core/topology/plan-entries.js';

/**
 * Refuses what is staged, or a plan, during which no member may be given a vote: whoever leaves has to hand its own on, and whoever joins gets none
 * before the plan is done, so it would never end. As `checkReplicasRemain` it is asked before anything is proposed.
 * @throws KvError KV_PLAN_REFUSED
 */
export function refuseVoterless(state: ClusterMetadata): void {
  const { members } = state.staged === undefined ? state : beginPlan(state);
  if (members.some((member) => member.state === 'normal')) return;
  throw new KvError(
    'KV_PLAN_REFUSED',
    'all members would leave at once, with nobody to hand their votes to: let the new nodes join first, then let the old ones leave',
    { hints: ['kv cluster plan'] },
  );
}
