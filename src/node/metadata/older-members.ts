import { KvError } from '../../core/errors.js';
import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { Hello } from '../../core/messages.js';
import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { LivenessService, PeerDirectory } from '../services.js';

/** How the other nodes are reached. */
export interface OtherMembers {
  readonly ownId: NodeId;
  readonly peers: PeerDirectory;
}

/**
 * Ensures that no member that is up would meet a format of metadata that it does not know: it would stop there. Once the log has a format it is not
 * asked again, for older nodes are refused from then on. Who is down is not waited for, as it may never come back; if it does, it is told to be upgraded.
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

/** Ensures that each of these nodes knows what it is about to hear of. @throws KvError KV_PLAN_REFUSED */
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
    `${names} ${runs} an older version of kv that does not know this: upgrade ${them} first`,
    { hints: ['kv node list'] },
  );
}

/** What a node said of itself when it was last met; one that was not is asked now. */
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
