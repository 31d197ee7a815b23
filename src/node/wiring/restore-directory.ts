import type { BackupSummary } from '../../core/backup/manifest.js';
import { KvError } from '../../core/errors.js';
import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import { EMPTY_LOG, logFromSnapshot } from '../../core/metadata/metadata-log.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { FRESH_ACCEPTOR } from '../../core/paxos/acceptor.js';
import { stageOf } from '../../core/security/security-state.js';
import type { NodeEnv } from '../../env/env.js';
import type { StorageOptions } from '../../env/storage.js';
import { isDamage, PartDamage, type BackupLog, type BackupLogs } from '../../restore/backup-log.js';
import { BackupOwners } from '../../restore/backup-owners.js';
import { copyLog } from '../../restore/by-node/copy-log.js';
import { InFlight } from '../../restore/by-node/in-flight.js';
import {
  needsMerge,
  obstacleOf,
  restoredCluster,
  securityWarning,
  withoutPlan,
  type NewClusterChoice,
} from '../../restore/by-node/restored-cluster.js';
import { assert } from '../../stdx/assert.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { checkFormat, LOG_FOLDER, SHARD_FOLDER, type ProgressEnv } from '../../store/api/format.js';
import { adoptLog, adoptNothing } from '../../store/api/open.js';
import {
  readRestoreNote,
  unfinishedDirectory,
  writeRestoreNote,
  type RestoreNote,
} from '../backup/restore-note.js';
import { countBoot } from '../identity/boot-counter.js';
import { writeIdentity } from '../identity/identity-file.js';
import { changesBetween, loadMetadata } from '../metadata/metadata-store.js';
import { META_FOLDER } from './open-directory.js';

interface DirectoryRestore extends NewClusterChoice {
  readonly env: ProgressEnv & Pick<NodeEnv, 'disk' | 'records' | 'random'>;
  readonly options: StorageOptions;
  readonly name: string;
  readonly summary: BackupSummary;
  /** The parts that are there, once for each segment that is copied at a time. */
  readonly lanes: readonly (readonly BackupLog[])[];
  /** The id that this node proposes while it copies. */
  readonly clusterId: string;
  /** The directory is restored already, and only takes another identity. */
  readonly isFilled: boolean;
  /** Runs after the copy, and throws if the node must not take an identity after all. */
  readonly confirm: () => Promise<Admission>;
}

/** The cluster that a node enters with its part. */
export type Admission = Pick<RestoreNote, 'clusterId' | 'isRepeated'>;

/**
 * Turns an empty data directory into that of a stopped member of the restored cluster. It resumes
 * after a crash, and writes the identity last.
 * @throws KvError
 */
export async function restoreDirectory(parts: DirectoryRestore): Promise<void> {
  const { env, name, summary, isFilled } = parts;
  const { disk } = env;
  checkBackup(parts);
  await disk.lock();
  try {
    await checkFormat(disk);
    const found = await readRestoreNote(disk);
    if (!isFilled && (found?.hasStarted ?? (await holdsData(parts))))
      throw new KvError(
        'KV_DATA_DIR_UNUSABLE',
        'the data directory holds data, which --restore never overwrites: use an empty one',
      );
    if (found !== undefined && (found.backup !== summary.id || found.name !== name))
      throw unfinishedDirectory(found);
    const warning = securityWarning(summary, parts);
    if (warning !== undefined) env.log.warn(warning);
    const first = { backup: summary.id, name, stage: 'copying', hasStarted: false } as const;
    let note: RestoreNote = { ...first, ...found, clusterId: parts.clusterId };
    const update = (change: Partial<RestoreNote>): Promise<void> =>
      writeRestoreNote(disk, (note = { ...note, ...change }));
    if (!isFilled) {
      env.log.info(`restoring ${name} from backup ${summary.id}`);
      await fillStore(parts, found?.stage, (stage) => update({ stage }));
    }
    const admission = await parts.confirm();
    await update(admission);
    await takeIdentity(parts, restoredCluster(summary, parts, admission.clusterId));
  } catch (error) {
    if (!(error instanceof PartDamage)) throw error;
    const message = `${error.problem}: put it back and start again, or restore another backup into empty directories`;
    throw new KvError(error.code, message, { cause: error });
  } finally {
    await disk.unlock();
  }
}

function checkBackup({ summary, name, hasCertificate }: DirectoryRestore): void {
  const obstacle = obstacleOf(summary);
  if (obstacle !== undefined) throw needsMerge(summary.id, obstacle);
  if (!hasCertificate && stageOf(summary.metadata) !== 'off')
    throw new KvError(
      'KV_CONFIG_INVALID',
      `backup ${summary.id} is of a secured cluster: issue this node a certificate and pass --tls-dir`,
      { hints: ['kv help cert node'] },
    );
  const names = withoutPlan(summary.metadata).members.map((one) => one.name);
  if (!names.includes(name))
    throw new KvError(
      'KV_CONFIG_INVALID',
      `backup ${summary.id} has no node ${name}: set --name to one of ${namesText(names)}, or restore into a running cluster of another shape`,
      { hints: ['kv restore --help'] },
    );
}

/** Replaces any earlier metadata and votes in one batch. The store holds no id of the cluster. */
async function takeIdentity(
  { env: { disk, random, log }, options, name }: DirectoryRestore,
  state: ClusterMetadata,
): Promise<void> {
  const { clusterId, clusterName, members } = state;
  const nodeId = members.find((one) => one.name === name)?.nodeId;
  assert(nodeId !== undefined, 'the name was checked before the copy');
  const empty = { log: EMPTY_LOG, acceptor: FRESH_ACCEPTOR };
  const meta = await disk.openStorage(META_FOLDER, options);
  try {
    const stored = await loadMetadata(meta);
    const removals = changesBetween(stored, empty);
    const puts = changesBetween(empty, { ...empty, log: logFromSnapshot(state) });
    // A node that keeps its cluster must keep its promises.
    if (stored.log.state?.clusterId !== clusterId)
      await meta.write([...removals, ...puts], { sync: true });
  } finally {
    await meta.close();
  }
  await countBoot(disk, random);
  await writeIdentity(disk, { clusterId, nodeId, name });
  log.info(`${name} belongs to the new cluster ${clusterName} (${clusterId})`);
}

async function holdsData({ env: { disk }, options }: DirectoryRestore): Promise<boolean> {
  const files = await disk.openLog(LOG_FOLDER);
  if ((await files.list().finally(() => files.close())).length > 0) return true;
  for (const folder of [META_FOLDER, SHARD_FOLDER]) {
    const storage = await disk.openStorage(folder, options);
    try {
      const all = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff), limit: 1 };
      for await (const { key } of storage.iterate(all)) return key.length > 0;
    } finally {
      await storage.close();
    }
  }
  return false;
}

async function fillStore(
  parts: DirectoryRestore,
  stage: RestoreNote['stage'] | undefined,
  enter: (stage: RestoreNote['stage']) => Promise<void>,
): Promise<void> {
  const { env, name, summary } = parts;
  const metadata = withoutPlan(summary.metadata);
  const logs = new Set(parts.lanes[0]?.filter((log) => stage !== 'empty' || log.name !== name));
  const leaveOut = async (log: BackupLog, error: KvError): Promise<void> => {
    // Retention removes the manifest first. A backup that is being deleted is not merely damaged.
    await log.segments();
    const problem = error instanceof PartDamage ? error.problem : error.message;
    env.log.warn(`leaving out the part of ${log.name}: ${problem}`);
    logs.delete(log);
  };
  // Each further round has fewer logs.
  for (;;) {
    const { id, upToMs, cutMs } = summary;
    const backup = { id, upToMs, cutMs, metadata, logs: [...logs] };
    checkCoverage(backup);
    const own = backup.logs.find((log) => log.name === name);
    if (own === undefined) break;
    const inFlight = new InFlight(backup, own);
    const damaged = await inFlight.readVotes(env);
    for (const [log, error] of damaged) await leaveOut(log, error);
    if (damaged.size > 0) continue;
    if (stage !== 'copied') {
      await enter('copying');
      await copyPart(parts, own).catch((error: unknown) => {
        if (!isDamage(error)) throw error;
        return leaveOut(own, error);
      });
      if (!logs.has(own)) continue;
      await enter('copied');
    }
    env.log.info('the part is copied and checked: building its index');
    await adoptLog(parts, (store) => inFlight.correct(store));
    return;
  }
  // The directory may hold the last copy of the part.
  if (stage === 'copied')
    throw new KvError(
      'KV_BACKUP_DAMAGED',
      `the part of ${name} is copied, but backup ${summary.id} no longer has it intact: put it back and start again, or empty the data directory to go on without it`,
    );
  env.log.warn(
    `backup ${summary.id} has no usable part of ${name}, so the other replicas will refill it: writes that were acknowledged below quorum may be missing`,
  );
  await enter('empty');
  await adoptNothing(parts);
}

async function copyPart({ env, lanes: all }: DirectoryRestore, own: BackupLog): Promise<void> {
  const lanes = all.flat().filter(({ nodeId }) => nodeId === own.nodeId);
  const segments = await own.segments();
  await own.checkSizes(segments);
  const files = await env.disk.openLog(LOG_FOLDER);
  const corrupt = await copyLog({ env, files, lanes, segments }).finally(() => files.close());
  if (corrupt > 0)
    env.log.warn(
      `the part has ${countOf(corrupt, 'corrupt value')}, which the other replicas will heal: check the backup's disk`,
    );
}

/** @throws KvError if the nodes without a part may have had the only copies of a quorum write */
function checkCoverage(backup: BackupLogs): void {
  const { id, logs, metadata } = backup;
  const absent = metadata.members.filter((one) => !logs.some((log) => log.nodeId === one.nodeId));
  if (absent.length === 0) return;
  const owners = new BackupOwners(backup);
  const gaps = userNamespaces(metadata.namespaces).filter((one) => owners.uncoveredShare(one) > 0);
  if (gaps.length === 0) return;
  const [nodes, names] = [absent, gaps].map((list) => namesText(list.map(({ name }) => name)));
  throw new KvError(
    'KV_BACKUP_DAMAGED',
    `backup ${id} has no usable part of ${nodes}, so acknowledged writes and deletes may be missing in ${names}: gather the folders of all nodes, choose another backup, or restore into a running cluster with --accept-loss`,
    { hints: ['kv restore --help'] },
  );
}
