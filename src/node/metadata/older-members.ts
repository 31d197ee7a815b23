import { KvError } from '../../core/errors.js';
import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { Hello } from '../../core/messages.js';
import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { LivenessService, PeerDirectory } from '../services.js';

/** The dependencies needed to contact other members. */
export interface OtherMembers {
  readonly ownId: NodeId;
  readonly peers: PeerDirectory;
}

/**
 * Checks that every live member supports a metadata format, because a node stops at an entry that
 * it cannot read. The check is skipped once the log uses the format, because older nodes are then
 * refused. Down nodes are ignored because they may never return. An older node that does return is
 * refused until it is upgraded.
 * @throws KvError KV_PLAN_REFUSED
 */
export async function refuseUnreadable(
  parts: OtherMembers & { readonly liveness: Pick<LivenessService, 'stateOf'> },
  { members, minFormat }: Pick<ClusterMetadata, 'members' | 'minFormat'>,
  format: number,
): Promise<void> {
  if (format <= minFormat) return;
  const up = members.filter(
    ({ nodeId, state }) => state !== 'removed' && parts.liveness.stateOf(nodeId) !== 'down',
  );
  const ids = up.map(({ nodeId }) => nodeId);
  await refuseOlder(parts, ids, (hello) => hello.format >= format);
}

/**
 * Checks that each of these nodes supports a feature, based on its hello.
 * @throws KvError KV_PLAN_REFUSED
 */
export async function refuseOlder(
  { ownId, peers }: OtherMembers,
  nodeIds: readonly NodeId[],
  knows: (hello: Hello) => boolean,
): Promise<void> {
  const others = nodeIds.filter((nodeId) => nodeId !== ownId);
  const hellos = await Promise.all(others.map((nodeId) => helloOf(peers, nodeId)));
  const older = hellos.flatMap((hello) =>
    hello === undefined || knows(hello) ? [] : [hello.name],
  );
  if (older.length === 0) return;
  const names = older.sort().join(' ');
  const [runs, them] = older.length === 1 ? ['runs', 'it'] : ['run', 'them'];
  throw new KvError(
    'KV_PLAN_REFUSED',
    `${names} ${runs} an older version of kv that does not support this change: upgrade ${them} first`,
    { hints: ['kv node list'] },
  );
}

/** Returns a peer's latest hello, probing the peer if there is none yet. */
async function helloOf(peers: PeerDirectory, nodeId: NodeId): Promise<Hello | undefined> {
  const link = peers.linkTo(nodeId);
  if (link === undefined || link.remote() !== undefined) return link?.remote();
  try {
    await link.control({ kind: 'probe' }, GOSSIP_LIMITS.probeMs);
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
  }
  return link.remote();
}
