import { KvError } from '../../core/errors.js';
import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { checkId, checkName } from '../../core/metadata/member-rules.js';
import type { Random } from '../../env/random.js';
import type { Disk } from '../../env/storage.js';
import { toHex } from '../../stdx/bytes.js';
import { unreachable } from '../../stdx/unreachable.js';
import { readIdentity, writeIdentity, type Identity } from './identity-file.js';

/** What the one who starts the node wants of the directory. */
export type StartIntent =
  /** `clusterName`: as asked for; undefined where nobody named it. */
  | { readonly kind: 'init'; readonly clusterName?: string | undefined }
  /** `clusterId`: of the cluster that the address given by --join belongs to. */
  | { readonly kind: 'join'; readonly clusterId: string }
  | { readonly kind: 'restart' };

/** What to do with the directory that was found. */
export type StartPlan =
  /** Begin a cluster as this node; `writeIdentity` once epoch 1 is durable. */
  | { readonly kind: 'init'; readonly nodeId: string; readonly name: string }
  /** Ask to be a member, for the first time or again. */
  | { readonly kind: 'join'; readonly identity: Identity }
  /** The node is a member already. `ignored`: the flag that was given and changes nothing. */
  | {
      readonly kind: 'member';
      readonly identity: Identity;
      readonly ignored: 'init' | 'join' | undefined;
    };

export interface FoundDirectory {
  readonly disk: Disk;
  readonly random: Random;
  /** As asked for; undefined takes the name in the directory. */
  readonly name: string | undefined;
  /** State of the log in `meta/`; undefined when there is none. */
  readonly metadata: ClusterMetadata | undefined;
}

/**
 * Decides who this node is; an identity for a join is durable before anybody is asked, so that asking again is the same node.
 * @throws KvError KV_ALREADY_INITIALIZED, KV_CLUSTER_MISMATCH, KV_CONFIG_INVALID, KV_IDENTITY_REMOVED, KV_DATA_DIR_UNUSABLE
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
      if (!member) throw halfJoined(identity);
      checkSameCluster(found.metadata, intent.clusterName);
      return { kind: 'member', identity, ignored: stored === undefined ? undefined : 'init' };
    case 'join':
      if (intent.clusterId !== identity.clusterId)
        throw new KvError(
          'KV_CLUSTER_MISMATCH',
          `the data directory belongs to cluster ${identity.clusterId}, and --join leads to cluster ${intent.clusterId}`,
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

async function settleNew(found: FoundDirectory, intent: StartIntent): Promise<StartPlan> {
  const { disk, random, name } = found;
  if (name === undefined) throw new KvError('KV_CONFIG_INVALID', 'a new node needs a --name');
  checkName('node name', name);
  const nodeId = toHex(random.bytes(8));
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
        'the data directory is empty: begin a cluster with --init, or become a member of one with --join HOST:PORT',
      );
    default:
      return unreachable(intent);
  }
}

/** The log of a cluster of one, without an identity: --init was cut off between the two, and is finished here. */
async function finishInit({ disk, metadata }: FoundDirectory): Promise<Identity | undefined> {
  if (metadata === undefined) return undefined;
  const [only, second] = metadata.members;
  if (metadata.epoch > 1 || only === undefined || second !== undefined)
    throw new KvError(
      'KV_DATA_DIR_UNUSABLE',
      `identity.json is missing, and meta/ belongs to cluster ${metadata.clusterId}: restore the file, or replace the node`,
    );
  const identity = { clusterId: metadata.clusterId, nodeId: only.nodeId, name: only.name };
  await writeIdentity(disk, identity);
  return identity;
}

function checkSameName(identity: Identity, name: string | undefined): void {
  if (name !== undefined && identity.name !== name)
    throw new KvError(
      'KV_CONFIG_INVALID',
      `the data directory belongs to ${identity.name}, and the node was started as ${name}: ` +
        `give --name ${identity.name}, or give ${name} a --data-dir of its own`,
    );
}

/** A second start with --init is a restart, but not one of another cluster: the wrong directory may be mounted. */
function checkSameCluster(metadata: ClusterMetadata | undefined, name: string | undefined): void {
  if (metadata === undefined || name === undefined || metadata.clusterName === name) return;
  throw new KvError(
    'KV_ALREADY_INITIALIZED',
    `the data directory belongs to cluster ${metadata.clusterName} (${metadata.clusterId}), and --init is to begin cluster ${name}: ` +
      `give --cluster-name ${metadata.clusterName} to restart the node, or an empty --data-dir to begin ${name}`,
  );
}

function halfJoined({ name, clusterId }: Identity): KvError {
  return new KvError(
    'KV_ALREADY_INITIALIZED',
    `the data directory belongs to ${name}, which has not finished joining cluster ${clusterId}: ` +
      'give --join HOST:PORT instead of --init, or an empty --data-dir to begin another cluster',
  );
}

/** Whether the log names this node as a member. */
function checkMetadata(identity: Identity, metadata: ClusterMetadata | undefined): boolean {
  if (metadata === undefined) return false;
  if (metadata.clusterId !== identity.clusterId)
    throw new KvError(
      'KV_CLUSTER_MISMATCH',
      `identity.json is of cluster ${identity.clusterId}, and meta/ of cluster ${metadata.clusterId}`,
    );
  const member = memberOf(metadata, identity.nodeId);
  if (member?.state === 'removed')
    throw new KvError(
      'KV_IDENTITY_REMOVED',
      `${identity.name} was removed from cluster ${metadata.clusterName}`,
    );
  return member !== undefined;
}
