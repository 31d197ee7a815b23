import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { ClusterMetadata, NodeDescriptor } from '../../core/metadata/cluster-metadata.js';
import { ringMembers } from '../../core/metadata/replication.js';
import { Ring } from '../../core/ring/ring.js';
import { allocationSteps } from '../../core/ring/token-allocation.js';
import type { ClusterSettings } from '../../core/settings.js';
import type { Random } from '../../env/random.js';
import type { Steps } from '../../stdx/steps.js';

/** The inputs to token allocation for a new node. */
export interface JoiningNode {
  /** Undefined for the first node of a cluster. */
  readonly state: Pick<ClusterMetadata, 'members'> | undefined;
  /** Tokens that are reserved even if no member owns them in `state`. */
  readonly taken?: readonly (readonly number[])[];
  /** A ring that may be that of `state`. */
  readonly known?: Ring;
  readonly settings: ClusterSettings;
  readonly member: NodeDescriptor;
  readonly vnodes: number;
}

/**
 * Chooses a new node's tokens to balance ownership under the default replication factor.
 * @throws KvError KV_JOIN_REFUSED if the ring is full
 */
export function* chooseTokens(joiner: JoiningNode, random: Random): Steps<readonly number[]> {
  const { state, known, taken = [], settings, member, vnodes } = joiner;
  const ring = yield* Ring.lazy(state ? ringMembers(state) : [], [known]).built.steps();
  if (ring.size + vnodes > LIMITS.ringTokens)
    throw new KvError(
      'KV_JOIN_REFUSED',
      `the ring has ${ring.size} of at most ${LIMITS.ringTokens} tokens, so ${member.name} cannot add ${vnodes}: use a lower --vnodes, or remove a node first`,
    );
  return yield* allocationSteps({
    ring,
    taken,
    joiner: member,
    count: vnodes,
    replication: { [member.dc]: settings.defaultReplicationFactor },
    random: () => random.nextFloat(),
  });
}
