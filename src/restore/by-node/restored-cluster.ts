import type { BackupSummary } from '../../core/backup/manifest.js';
import { beginByNode, unfinishedRestore, UNSTARTED } from '../../core/backup/restore-state.js';
import { KvError } from '../../core/errors.js';
import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { targetVoters } from '../../core/metadata/voters.js';
import { withLeaving } from '../../core/rebalance/plan-entries.js';
import { isUrgent } from '../../core/rebalance/topology-plan.js';
import { forgottenAgeAt } from '../../core/repair/forgotten-age.js';
import { securityOf, stageOf } from '../../core/security/security-state.js';
import { namesText } from '../../stdx/wording.js';
import type { BackupLogs } from '../backup-log.js';
import { derivedId, idOf } from './cluster-id.js';

/** What the nodes of one restore must agree on, apart from the backup. */
export interface NewClusterChoice {
  readonly clusterName: string | undefined;
  readonly hasCertificate: boolean;
}

/** A log may hold namespaces and plans that are newer than the backup's metadata. Their ids are epochs. */
const EPOCH_LEAP = 1000;
/** The first metadata format that records restores. */
const RESTORES_SINCE = 7;

/** Says why only the merge can restore a backup, if that is so. The text follows the backup's name. */
export function obstacleOf({ metadata, namespaces }: BackupSummary): string | undefined {
  const { plan, members } = metadata;
  if (userNamespaces(metadata.namespaces).some(({ name }) => !namespaces.includes(name)))
    return `is limited to ${namesText(namespaces)}`;
  if (metadata.namespaces.some((one) => unfinishedRestore(one) !== undefined))
    return 'was taken during an unfinished restore';
  const isForgetting = members.some((one) => one.isForgotten === true && one.state !== 'removed');
  if (isForgetting || plan?.step === 'read-new' || (plan?.isFinal ?? plan?.origin) !== undefined)
    return 'was taken during a ring change that cannot be undone';
  return joinsOf(metadata).some(isUrgent) ? 'was taken while a node was being replaced' : undefined;
}

/** Says which of the original's protections the restored cluster may lack. */
export function securityWarning(
  { id, metadata }: BackupSummary,
  { hasCertificate }: NewClusterChoice,
): string | undefined {
  if (metadata.security === undefined)
    return hasCertificate
      ? `backup ${id} records no revocations, so revoked certificates work again: use a new authority, or revoke them again`
      : `backup ${id} does not record whether its cluster was secured, and this one will be open to anyone: to secure it, restore into empty directories with --tls-dir`;
  if (stageOf(metadata) === 'off') return undefined;
  return `access that was taken away after backup ${id} works again: repeat those revocations, and check the users and the audit settings`;
}

export function needsMerge(id: string, obstacle: string): KvError {
  return new KvError(
    'KV_RESTORE_REFUSED',
    `backup ${id} ${obstacle}: choose another backup, or start an empty cluster and restore into it`,
    { hints: ['kv restore --help'] },
  );
}

function joinsOf({ plan, staged = [] }: ClusterMetadata) {
  return [...(plan?.changes ?? []), ...staged].filter((one) => one.kind === 'join');
}

/**
 * Returns the original's metadata as if its plan had been cancelled, which leaves the old owners
 * with every write. Joining nodes stay staged, because they may hold hints.
 */
export function withoutPlan(metadata: ClusterMetadata): ClusterMetadata {
  const { plan, staged, ...rest } = metadata;
  const members = withLeaving(rest.members, []).filter(({ state }) => state !== 'removed');
  const joins = joinsOf(metadata);
  return { ...rest, members, ...(joins.length > 0 && { staged: joins }) };
}

/**
 * Computes the first metadata of the new cluster. Nodes with the same choice and id get the same
 * result. Without an id, it has the derived one.
 */
export function restoredCluster(
  summary: BackupSummary,
  choice: NewClusterChoice,
  id?: string,
): ClusterMetadata {
  const { backup, dropped, maintenance, ended, initialNodes, ...old } = withoutPlan(
    summary.metadata,
  );
  const { clusterName = old.clusterName, hasCertificate } = choice;
  const security =
    hasCertificate && stageOf(old) === 'off'
      ? { ...securityOf(old), stage: 'required' as const }
      : old.security;
  const clusterId = id ?? derivedId(summary, clusterName, security?.stage);
  // A backup's folders are named by node id, so the new cluster cannot prune another's.
  const renamed = (nodeId: NodeId): NodeId => idOf(`${clusterId} ${nodeId}`);
  const members = old.members.map((member, at) => ({
    ...member,
    nodeId: renamed(member.nodeId),
    addresses: UNSTARTED,
    joinedEpoch: at + 1,
  }));
  const epoch = old.epoch + EPOCH_LEAP;
  const restore = beginByNode(summary.id, members.length, staleHintMs(summary));
  const feed = { id: epoch, layouts: [], handovers: [], cancelled: [] };
  const staged = joinsOf(old).map((join) => ({ ...join, nodeId: renamed(join.nodeId) }));
  return {
    ...old,
    clusterId,
    clusterName,
    epoch,
    placementEpoch: epoch,
    minFormat: Math.max(old.minFormat, RESTORES_SINCE),
    opened: true,
    members,
    voters: targetVoters(members),
    namespaces: userNamespaces(old.namespaces).map((one) => ({
      ...one,
      restore,
      ...(one.feed && { feed }),
    })),
    // The feed recognises the original's cursors by this id.
    recoveries: [...(old.recoveries ?? []), { epoch, id: old.clusterId }],
    ...(old.staged && { staged }),
    ...(security && { security }),
    // A machine that is still copying looks dead.
    ...(old.healing && { healing: { ...old.healing, spared: members.map((one) => one.nodeId) } }),
  };
}

/** A hint up to this version may be older than a tombstone that was purged. */
export function staleHintMs({ upToMs, metadata }: Pick<BackupLogs, 'upToMs' | 'metadata'>): number {
  return Math.max(0, Math.floor(upToMs - forgottenAgeAt(metadata.settings, upToMs)));
}
