import { KvError } from '../../core/errors.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import type { NodeEnv } from '../../env/env.js';
import {
  isRestoredFrom,
  NOWHERE,
  restoredCluster,
} from '../../restore/by-node/restored-cluster.js';
import { findBackup, withParts } from '../../restore/io/open-parts.js';
import { readRestoreNote } from '../backup/restore-note.js';
import { readIdentity, type Identity } from '../identity/identity-file.js';
import type { PortSecurity } from '../security/io/port-security.js';
import { restoreDirectory } from '../wiring/restore-directory.js';
import type { NodeConfig } from './config/node-config.js';
import type { NodeSizes } from './config/node-sizes.js';
import { seedEnv } from './listeners.js';
import { querySeeds, viewsIn } from './seeds.js';

interface RestoreNodeParts {
  readonly env: NodeEnv;
  readonly tls: PortSecurity;
  readonly setStartingError: (error: KvError) => void;
}

/**
 * Fills the data directory if `--restore` applies, and returns the directory's identity. The flag
 * does not apply to a directory that has one, nor to an empty node that the restored cluster does
 * not expect. Such a node is new or has lost its disk, and the backup is out of date for it.
 * @throws KvError
 */
export async function restoredIdentity(
  config: NodeConfig & NodeSizes,
  { env, tls, setStartingError }: RestoreNodeParts,
): Promise<Identity | undefined> {
  const { restore: dir, name = config.defaultName } = config;
  const known = await readIdentity(env.disk);
  if (dir === undefined) return known;
  const note = await readRestoreNote(env.disk);
  if (known !== undefined) {
    const message = `--restore is ignored: the data directory already belongs to ${known.name}`;
    env.log[note === undefined ? 'warn' : 'info'](message);
    return known;
  }
  setStartingError(new KvError('KV_NOT_READY', `the node is restoring ${name} from a backup`));
  const id = config.backup ?? note?.backup ?? (await findBackup(dir, undefined, config)).id;
  const views = viewsIn(await querySeeds(config.join, seedEnv(env, tls)));
  for (const view of views) if (!isRestoredFrom(view.clusterId, id)) throw otherCluster(view, id);
  const expects = ({ nodes }: DescribeView): boolean =>
    nodes.some(
      (one) =>
        one.name === name && one.membership !== 'removed' && one.peerPort === NOWHERE.peerPort,
    );
  if (note === undefined && !views.every(expects)) {
    env.log.warn(
      `--restore is ignored: the restored cluster does not wait for ${name}, so it joins`,
    );
    return undefined;
  }
  const backup = await findBackup(dir, id, config);
  const { summary } = backup;
  const certified = tls.directory.current()?.own.cluster;
  const clusterName = config.clusterName ?? certified;
  const choice = { clusterName, hasCertificate: certified !== undefined };
  const { clusterId } = restoredCluster(summary, choice);
  for (const view of views) if (view.clusterId !== clusterId) throw otherCluster(view, id);
  if (config.backupKeyFile !== undefined && backup.parts.some(({ folder }) => !folder.keyId))
    env.log.warn(`backup ${id} is not encrypted, so the key file does not vouch for it`);
  const parts = { env: { setStartingError, ...env }, options: config.storage, name, summary };
  await withParts(backup, (lanes) => restoreDirectory({ lanes, ...parts, ...choice }));
  setStartingError(new KvError('KV_NOT_READY', 'the node is starting'));
  return await readIdentity(env.disk);
}

function otherCluster({ cluster, clusterId }: DescribeView, id: string): KvError {
  return new KvError(
    'KV_CLUSTER_MISMATCH',
    `--join leads to cluster ${cluster} (${clusterId}), which is not this restore of backup ${id}: list only new machines with the same --backup, --cluster-name and use of TLS, or restore into the running cluster`,
    { hints: ['kv restore --help'] },
  );
}
