import { KvError } from '../../core/errors.js';
import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import { refuseRetired } from '../../core/metadata/member-changes.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { checkId, checkName } from '../../core/metadata/member-rules.js';
import type { Random } from '../../env/random.js';
import type { Disk } from '../../env/storage.js';
import type { PeerAddress } from '../../env/transport.js';
import { unreachable } from '../../stdx/unreachable.js';
import { readIdentity, writeIdentity, type Identity } from './identity-file.js';

/** How the operator asked the node to start. */
export type StartIntent =
  /** `clusterName` is undefined if the operator gave no name. */
  | { readonly kind: 'init'; readonly clusterName?: string | undefined }
  /** `clusterId` identifies the cluster at the --join address, and `seeds` its members. */
  | { readonly kind: 'join'; readonly clusterId: string; readonly seeds?: readonly PeerAddress[] }
  | { readonly kind: 'restart' };

/** How the node will start, given the contents of its data directory. */
export type StartPlan =
  /** Create a cluster. Call `writeIdentity` once epoch 1 is durable. */
  | { readonly kind: 'init'; readonly nodeId: string; readonly name: string }
  /** Send a join request, or repeat an unfinished one. */
  | { readonly kind: 'join'; readonly identity: Identity }
  /** The node is already a member. `ignored` names a flag that was given but has no effect. */
  | {
      readonly kind: 'member';
      readonly identity: Identity;
      readonly ignored: 'init' | 'join' | undefined;
    };

export interface FoundDirectory {
  readonly disk: Disk;
  readonly random: Random;
  /** The requested node name. If undefined, the stored name is used. */
  readonly name: string | undefined;
  /** State of the log in `meta/`; undefined when there is none. */
  readonly metadata: ClusterMetadata | undefined;
}

/**
 * Determines this node's identity. A joining node persists its identity before it sends the
 * request, so a retry joins as the same node.
 * @throws KvError KV_ALREADY_INITIALIZED, KV_CLUSTER_MISMATCH, KV_CONFIG_INVALID,
 * KV_IDENTITY_REMOVED, KV_DATA_DIR_UNUSABLE
 */
export async function settleIdentity(
  found: FoundDirectory,
  intent: StartIntent,
): Promise<StartPlan> {
  const stored = await readIdentity(found.disk);
  const identity = stored ?? (await finishInit(found));
  if (identity === undefined) return await settleNew(found, intent);
  checkSameName(identity, found.name);
  const member = checkMetadata(identity, found.metadata);
  switch (intent.kind) {
    case 'init':
      if (!member) throw halfJoinedError(identity);
      checkSameCluster(found.metadata, intent.clusterName);
      return { kind: 'member', identity, ignored: stored === undefined ? undefined : 'init' };
    case 'join':
      if (intent.clusterId !== identity.clusterId && !(member && isRival(found, identity, intent)))
        throw new KvError(
          'KV_CLUSTER_MISMATCH',
          `the data directory belongs to cluster ${identity.clusterId}, but --join points to cluster ${intent.clusterId}`,
        );
      return member ? { kind: 'member', identity, ignored: 'join' } : { kind: 'join', identity };
    case 'restart':
      if (member) return { kind: 'member', identity, ignored: undefined };
      throw new KvError(
        'KV_CONFIG_INVALID',
        `${identity.name} has not finished joining cluster ${identity.clusterId}: start it with --join`,
      );
    default:
      return unreachable(intent);
  }
}

/**
 * Whether the cluster at --join runs at the address of a peer. That peer has probably lost its volume
 * and restarted with --init, which must not keep this node from starting.
 */
function isRival(
  { metadata }: FoundDirectory,
  own: Identity,
  { seeds = [] }: Extract<StartIntent, { kind: 'join' }>,
): boolean {
  return (metadata?.members ?? []).some(
    ({ nodeId, state, addresses }) =>
      nodeId !== own.nodeId &&
      state !== 'removed' &&
      seeds.some(({ host, port }) => host === addresses.host && port === addresses.peerPort),
  );
}

async function settleNew(found: FoundDirectory, intent: StartIntent): Promise<StartPlan> {
  const { disk, random, name } = found;
  if (name === undefined) throw new KvError('KV_CONFIG_INVALID', 'a new node needs a --name');
  checkName('node name', name);
  const nodeId = random.bytes(8).toHex();
  switch (intent.kind) {
    case 'init':
      return { kind: 'init', nodeId, name };
    case 'join': {
      checkId('cluster id', intent.clusterId);
      const identity = { clusterId: intent.clusterId, nodeId, name };
      await writeIdentity(disk, identity);
      return { kind: 'join', identity };
    }
    case 'restart':
      throw new KvError(
        'KV_CONFIG_INVALID',
        'the data directory is empty: create a cluster with --init, or join one with --join HOST:PORT',
      );
    default:
      return unreachable(intent);
  }
}

/**
 * Completes an --init that was interrupted after it wrote the metadata log but before it wrote the
 * identity.
 */
async function finishInit({ disk, metadata }: FoundDirectory): Promise<Identity | undefined> {
  if (metadata === undefined) return undefined;
  const [only, second] = metadata.members;
  if (metadata.epoch > 1 || only === undefined || second !== undefined)
    throw new KvError(
      'KV_DATA_DIR_UNUSABLE',
      `identity.json is missing, but meta/ belongs to cluster ${metadata.clusterId}: restore the file, or replace the node`,
    );
  const identity = { clusterId: metadata.clusterId, nodeId: only.nodeId, name: only.name };
  await writeIdentity(disk, identity);
  return identity;
}

function checkSameName(identity: Identity, name: string | undefined): void {
  if (name !== undefined && identity.name !== name)
    throw new KvError(
      'KV_CONFIG_INVALID',
      `the data directory belongs to ${identity.name}, but the node was started as ${name}: ` +
        `use --name ${identity.name}, or give ${name} its own --data-dir`,
    );
}

/**
 * Rejects a repeated --init that names a different cluster, because the wrong directory may be
 * mounted. Otherwise a repeated --init is a restart.
 */
function checkSameCluster(metadata: ClusterMetadata | undefined, name: string | undefined): void {
  if (metadata === undefined || name === undefined || metadata.clusterName === name) return;
  throw new KvError(
    'KV_ALREADY_INITIALIZED',
    `the data directory belongs to cluster ${metadata.clusterName} (${metadata.clusterId}), but --init names cluster ${name}: ` +
      `use --cluster-name ${metadata.clusterName} to restart the node, or an empty --data-dir to create ${name}`,
  );
}

function halfJoinedError({ name, clusterId }: Identity): KvError {
  return new KvError(
    'KV_ALREADY_INITIALIZED',
    `the data directory belongs to ${name}, which has not finished joining cluster ${clusterId}: ` +
      'use --join HOST:PORT instead of --init, or an empty --data-dir to create another cluster',
  );
}

/** Checks the identity against the metadata and returns whether this node is a member. */
function checkMetadata(identity: Identity, metadata: ClusterMetadata | undefined): boolean {
  if (metadata === undefined) return false;
  if (metadata.clusterId !== identity.clusterId)
    throw new KvError(
      'KV_CLUSTER_MISMATCH',
      `identity.json belongs to cluster ${identity.clusterId}, but meta/ belongs to cluster ${metadata.clusterId}`,
    );
  const member = memberOf(metadata, identity.nodeId);
  const retired = refuseRetired(metadata, member);
  if (retired !== undefined) throw retired;
  return member !== undefined;
}
