import { KvError } from '../../core/errors.js';
import { waitsForUpgrade } from '../../core/features.js';
import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { Hello } from '../../core/messages.js';
import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import { wayBackNotice } from '../../core/releases.js';
import type { LivenessService, PeerDirectory } from '../services.js';

/** The dependencies needed to contact other members. */
interface OtherMembers {
  readonly ownId: NodeId;
  readonly peers: PeerDirectory;
  readonly liveness: Pick<LivenessService, 'stateOf'>;
}

/**
 * Checks that the log may move to a format, and returns the notice if the move rules out a
 * downgrade. Every live member must know the format, because a node stops at an entry that it cannot
 * read. Down members are ignored because they may never return. One that returns to a log that it
 * cannot read is refused until it is upgraded.
 * @throws KvError KV_PLAN_REFUSED
 */
export async function admitFormat(
  parts: OtherMembers,
  { members, minFormat }: Pick<ClusterMetadata, 'members' | 'minFormat'>,
  format: number,
): Promise<string | undefined> {
  if (format <= minFormat) return undefined;
  const hellos = await liveHellos(parts, members);
  const older = hellos.filter((hello) => hello.format < format).map(({ name }) => name);
  if (older.length > 0) throw waitsForUpgrade(older);
  return wayBackNotice('metadata', minFormat, format);
}

/** Returns the hellos of the other members that respond. */
export async function liveHellos(
  { ownId, peers, liveness }: OtherMembers,
  members: ClusterMetadata['members'],
): Promise<readonly Hello[]> {
  const others = members.filter(
    ({ nodeId, state }) =>
      nodeId !== ownId && state !== 'removed' && liveness.stateOf(nodeId) !== 'down',
  );
  const hellos = await Promise.all(others.map(({ nodeId }) => helloOf(peers, nodeId)));
  return hellos.filter((hello) => hello !== undefined);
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
