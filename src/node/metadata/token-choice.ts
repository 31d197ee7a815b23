import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { ClusterMetadata, NodeDescriptor } from '../../core/metadata/cluster-metadata.js';
import { ringMembers } from '../../core/metadata/replication.js';
import { Ring } from '../../core/ring/ring.js';
import { allocateTokens } from '../../core/ring/token-allocation.js';
import type { ClusterSettings } from '../../core/settings.js';
import type { Random } from '../../env/random.js';

/** The inputs to token allocation for a new node. */
export interface JoiningNode {
  /** Undefined for the first node of a cluster. */
  readonly state: Pick<ClusterMetadata, 'members'> | undefined;
  /** Tokens that are reserved even if no member owns them in `state`. */
  readonly taken?: readonly number[];
  readonly settings: ClusterSettings;
  readonly member: NodeDescriptor;
  readonly vnodes: number;
}

/**
 * Chooses a new node's tokens to balance ownership under the default replication factor.
 * @throws KvError KV_JOIN_REFUSED if the ring is full
 */
export function chooseTokens(joiner: JoiningNode, random: Random): readonly number[] {
  const { state, taken = [], settings, member, vnodes } = joiner;
  const ring = Ring.of(state === undefined ? [] : ringMembers(state));
  if (ring.size + vnodes > LIMITS.ringTokens)
    throw new KvError(
      'KV_JOIN_REFUSED',
      `the ring has ${ring.size} of at most ${LIMITS.ringTokens} tokens, so ${member.name} cannot add ${vnodes}: use a lower --vnodes, or remove a node first`,
    );
  return allocateTokens({
    ring,
    taken,
    joiner: member,
    count: vnodes,
    replication: { [member.dc]: settings.defaultReplicationFactor },
    random: () => random.nextFloat(),
  });
}
