import { KvError } from '../../core/errors.js';
import { FEATURES, waitsForUpgrade, type Feature } from '../../core/features.js';
import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { Hello } from '../../core/messages.js';
import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import { wayBackNotice } from '../../core/releases.js';
import type { Requester } from '../../core/security/requester.js';
import type { LivenessService, PeerDirectory } from '../services.js';

/** The dependencies needed to contact other members. */
export interface OtherMembers {
  readonly ownId: NodeId;
  readonly peers: PeerDirectory;
}

type LiveMembers = OtherMembers & { readonly liveness: Pick<LivenessService, 'stateOf'> };

/**
 * Checks that every live member supports a metadata format or a feature, because a node stops at an
 * entry that it cannot read and drops a connection that carries an unknown request. The check is
 * skipped once the log uses the format, because older nodes are then refused. Down nodes are
 * ignored because they may never return. An older node that returns to a newer log is refused until
 * it is upgraded.
 * @throws KvError KV_PLAN_REFUSED
 */
export async function refuseUnreadable(
  parts: LiveMembers,
  state: Pick<ClusterMetadata, 'members' | 'minFormat'>,
  needed: number | Feature,
): Promise<void> {
  const format = typeof needed === 'number' ? needed : FEATURES[needed].format;
  if (format <= state.minFormat) return;
  const older = await olderThan(parts, state, format);
  if (older.length > 0)
    throw waitsForUpgrade(older, typeof needed === 'number' ? undefined : needed);
}

/** Returns the names of the live members that do not support a format. */
export async function olderThan(
  parts: LiveMembers,
  { members }: Pick<ClusterMetadata, 'members'>,
  format: number,
): Promise<readonly string[]> {
  const up = members.filter(
    ({ nodeId, state }) => state !== 'removed' && parts.liveness.stateOf(nodeId) !== 'down',
  );
  const ids = up.map(({ nodeId }) => nodeId);
  return await olderAmong(parts, ids, (hello) => hello.format >= format);
}

/**
 * Checks that the log may move to a format, and returns the notice if the move rules out a
 * downgrade to an earlier release.
 * @throws KvError KV_PLAN_REFUSED; KV_NO_WAY_BACK if the requester must confirm that notice first
 */
export async function admitFormat(
  parts: LiveMembers,
  state: Pick<ClusterMetadata, 'members' | 'minFormat'>,
  { format, by }: { readonly format: number; readonly by: Requester | undefined },
): Promise<string | undefined> {
  await refuseUnreadable(parts, state, format);
  const notice = wayBackNotice('metadata', state.minFormat, format);
  if (notice !== undefined && by?.wantsNotice === true) throw new KvError('KV_NO_WAY_BACK', notice);
  return notice;
}

/**
 * Checks that each of these nodes supports a change, based on its hello.
 * @throws KvError KV_PLAN_REFUSED
 */
export async function refuseOlder(
  parts: OtherMembers,
  nodeIds: readonly NodeId[],
  knows: (hello: Hello) => boolean,
): Promise<void> {
  const older = await olderAmong(parts, nodeIds, knows);
  if (older.length > 0) throw waitsForUpgrade(older);
}

async function olderAmong(
  { ownId, peers }: OtherMembers,
  nodeIds: readonly NodeId[],
  knows: (hello: Hello) => boolean,
): Promise<readonly string[]> {
  const others = nodeIds.filter((nodeId) => nodeId !== ownId);
  const hellos = await Promise.all(others.map((nodeId) => helloOf(peers, nodeId)));
  return hellos.flatMap((hello) => (hello === undefined || knows(hello) ? [] : [hello.name]));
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
