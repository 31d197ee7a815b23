import { NodeLoading } from '../../core/backup/node-loading.js';
import { unfinishedByNode } from '../../core/backup/restore-state.js';
import { KvError } from '../../core/errors.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import type { NodeEnv } from '../../env/env.js';
import { pause } from '../../env/pause.js';
import {
  isRestoredFrom,
  NOWHERE,
  restoredCluster,
} from '../../restore/by-node/restored-cluster.js';
import { findBackup, withParts } from '../../restore/io/open-parts.js';
import type { ProgressEnv } from '../../store/api/format.js';
import { LogDisk } from '../../store/api/open.js';
import { restoreId } from '../../wording/job-progress.js';
import { readRestoreNote } from '../backup/restore-note.js';
import { readIdentity, type Identity } from '../identity/identity-file.js';
import type { PortSecurity } from '../security/io/port-security.js';
import { restoreDirectory } from '../wiring/restore-directory.js';
import type { NodeConfig } from './config/node-config.js';
import type { NodeSizes } from './config/node-sizes.js';
import { seedEnv } from './listeners.js';
import { failuresIn, isRevocation, querySeeds, viewsIn, type SeedResponse } from './seeds.js';

const SILENT_SEEDS = { waitMs: 15_000, retryMs: 1_000 };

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
  const ask = () => seedViews(() => querySeeds(config.join, seedEnv(env, tls)), env);
  const views = await ask();
  const id = config.backup ?? note?.backup ?? (await findBackup(dir, undefined, config)).id;
  for (const view of views) if (!isRestoredFrom(view.clusterId, id)) throw otherCluster(view, id);
  if (note === undefined && !views.every((view) => expects(view, name))) {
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
  const { clusterId, namespaces } = restoredCluster(summary, choice);
  const check = (seen: readonly DescribeView[]): void => {
    for (const view of seen) if (view.clusterId !== clusterId) throw otherCluster(view, id);
    if (note?.hasStarted !== true && !seen.every((view) => expects(view, name)))
      throw new KvError(
        'KV_RESTORE_REFUSED',
        `the restored cluster does not wait for ${name}, so backup ${id} is out of date for it: empty the data directory and start again to join`,
      );
  };
  check(views);
  const confirm = async (): Promise<void> => check(await ask());
  if (config.backupKeyFile !== undefined && backup.parts.some(({ folder }) => !folder.keyId))
    env.log.warn(`backup ${id} is not encrypted, so the key file does not vouch for it`);
  const job = restoreId(unfinishedByNode({ namespaces }) ?? { version: '' });
  const onProgress: ProgressEnv['onProgress'] = (line, step) =>
    setStartingError(
      new NodeLoading(`the node is ${line}`, { job, node: name, backup: id, ...step }),
    );
  const records = new LogDisk({ onProgress, ...env });
  const parts = { env: { ...env, onProgress, records }, options: config.storage, name, summary };
  await withParts(backup, (lanes) => restoreDirectory({ lanes, confirm, ...parts, ...choice }));
  setStartingError(new KvError('KV_NOT_READY', 'the node is starting'));
  return await readIdentity(env.disk);
}

/**
 * Returns what the running seeds know. It waits only briefly for silent ones, because the first
 * node of a restore has no seed that runs.
 * @throws KvError if a seed refuses this node
 */
export async function seedViews(
  query: () => Promise<readonly SeedResponse[]>,
  { clock, log }: Pick<NodeEnv, 'clock' | 'log'>,
): Promise<readonly DescribeView[]> {
  const deadlineMs = clock.monotonicMs() + SILENT_SEEDS.waitMs;
  for (;;) {
    const responses = await query();
    const [views, failures] = [viewsIn(responses), failuresIn(responses)];
    const refusal = failures.find(
      (error) => isRevocation(error) || error.reason === 'tls-required',
    );
    if (refusal !== undefined) throw refusal;
    const silent = failures.find(({ code }) => code !== 'KV_NOT_READY');
    if (views.length > 0 || silent === undefined) return views;
    if (clock.monotonicMs() >= deadlineMs) {
      log.warn(
        `--join leads to no running node, so this one restores as the first: ${silent.message}`,
      );
      return views;
    }
    await pause(clock, SILENT_SEEDS.retryMs);
  }
}

function expects({ nodes }: DescribeView, name: string): boolean {
  return nodes.some(
    (one) => one.name === name && one.membership !== 'removed' && one.peerPort === NOWHERE.peerPort,
  );
}

function otherCluster({ cluster, clusterId }: DescribeView, id: string): KvError {
  return new KvError(
    'KV_CLUSTER_MISMATCH',
    `--join leads to cluster ${cluster} (${clusterId}), which is not this restore of backup ${id}: list only new machines with the same --backup, --cluster-name and use of TLS, or restore into the running cluster`,
    { hints: ['kv restore --help'] },
  );
}
