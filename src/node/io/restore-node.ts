import { NodeLoading, type LoadProgress } from '../../core/backup/node-loading.js';
import { isUnstarted, unfinishedByNode } from '../../core/backup/restore-state.js';
import { KvError } from '../../core/errors.js';
import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import type { VoterState } from '../../core/metadata/voter.js';
import { isRevoked } from '../../core/security/certificate-times.js';
import { certsSinceOf, stageOf } from '../../core/security/security-state.js';
import type { DescribedNode, DescribeView } from '../../core/views/describe-views.js';
import { pause } from '../../env/pause.js';
import type { TaskGroup } from '../../env/task-group.js';
import type { HostPort } from '../../host/host-port.js';
import type { MeasuredEnv } from '../../measures/thread-sampler.js';
import {
  drawClusterId,
  fitsRestore,
  isRestoredFrom,
  isUnagreed,
} from '../../restore/by-node/cluster-id.js';
import { restoredCluster } from '../../restore/by-node/restored-cluster.js';
import { findBackup, whileHeld, withParts } from '../../restore/io/open-parts.js';
import type { ProgressEnv } from '../../store/api/format.js';
import { LogDisk } from '../../store/api/open.js';
import { restoreId } from '../../wording/job-progress.js';
import { readRestoreNote, type RestoreNote } from '../backup/restore-note.js';
import { readIdentity, type Identity } from '../identity/identity-file.js';
import type { KvNode } from '../node.js';
import type { PortSecurity } from '../security/io/port-security.js';
import { peekMetadata } from '../wiring/open-directory.js';
import { restoreDirectory, type Admission } from '../wiring/restore-directory.js';
import type { NodeConfig } from './config/node-config.js';
import type { NodeSizes } from './config/node-sizes.js';
import { seedEnv } from './listeners.js';
import {
  failuresIn,
  isRevocation,
  querySeeds,
  viewsIn,
  type SeedEnv,
  type SeedResponse,
} from './seeds.js';

const SILENT_SEEDS = { waitMs: 15_000, retryMs: 1_000 };
const RIVALS = { everyMs: 2_000, patience: 4 };
/** The step of a node that has taken its cluster id. */
const STARTING = 'starting';
const RESTORING = 'restoring its data from a backup';

interface RestoreNodeParts {
  readonly env: MeasuredEnv;
  readonly tls: PortSecurity;
  readonly setStartingError: (error: KvError) => void;
}

/** What a node starts from. */
interface StartingPoint {
  readonly known: Identity | undefined;
  /** It has read its part again, so its peers know a later state of it. */
  readonly isRepeated?: boolean | undefined;
}

/**
 * Fills the data directory if `--restore` applies, and returns the directory's identity. The flag
 * does not apply to a directory whose cluster has formed, nor to an empty node that the restored
 * cluster does not expect. Such a node is new or has lost its disk, and the backup is out of date for it.
 * @throws KvError
 */
export async function restoredIdentity(
  config: NodeConfig & NodeSizes,
  parts: RestoreNodeParts,
): Promise<StartingPoint> {
  const { env, tls, setStartingError } = parts;
  const known = await readIdentity(env.disk);
  const { restore: dir, name = known?.name ?? config.defaultName } = config;
  if (dir === undefined) return { known };
  const note = await readRestoreNote(env.disk);
  const stored = known && note && (await peekMetadata(env));
  const current = stored?.log.state;
  if (known !== undefined && !(stored && (await needsNewId(config, { known, stored, ...parts })))) {
    const message = `--restore is ignored: the data directory already belongs to ${known.name}`;
    env.log[note === undefined ? 'warn' : 'info'](message);
    return { known, isRepeated: current && isUnagreed(current) && note?.isRepeated };
  }
  setStartingError(new KvError('KV_NOT_READY', `${name} is ${RESTORING}`));
  const seeds = seedEnv(env, tls);
  const ask = () => seedReplies(() => querySeeds(config.join, seeds), env);
  const replies = await ask();
  const views = viewsIn(replies);
  const id = (known ? note?.backup : config.backup) ?? note?.backup;
  const backupId = id ?? (await findBackup(dir, undefined, config)).id;
  const foreign = views.find((view) => !isRestoredFrom(view.clusterId, backupId));
  if (foreign !== undefined) throw otherCluster(foreign, backupId);
  if (note === undefined && (await awaitedAs(views, name, seeds)) === undefined) {
    env.log.warn(
      `--restore is ignored: the restored cluster does not wait for ${name}, so it joins`,
    );
    return { known };
  }
  const source = { dir, backupId, name, note, current, replies, ask };
  await restoreFrom(config, source, parts);
  const { isRepeated } = (await readRestoreNote(env.disk)) ?? {};
  return { known: await readIdentity(env.disk), isRepeated };
}

/** Whether a filled directory must take another cluster id, which it may until its cluster has formed. */
async function needsNewId(
  { join, clusterName, name }: NodeConfig,
  parts: RestoreNodeParts & { readonly known: Identity; readonly stored: VoterState },
): Promise<boolean> {
  const { env, tls, known, stored } = parts;
  const { state } = stored.log;
  if (state === undefined || !isUnagreed(state) || (name ?? known.name) !== known.name)
    return false;
  const certified = tls.directory.current()?.own.cluster;
  const isRenamed = (clusterName ?? certified ?? state.clusterName) !== state.clusterName;
  const isSecured = certified !== undefined && stageOf(state) === 'off';
  if (known.clusterId !== state.clusterId) return true;
  // An entry that this node has accepted may be decided, unless another id has won the voters.
  const isFree = stored.acceptor.accepted === undefined;
  if (isFree && (isRenamed || isSecured)) return true;
  const rival = await rivalOf(state, known.name, { join, env: seedEnv(env, tls) });
  return rival !== undefined && (isFree || rival.epoch > state.epoch);
}

interface RestoreSource {
  readonly dir: string;
  readonly backupId: string;
  readonly name: string;
  readonly note: RestoreNote | undefined;
  /** The metadata of a directory that is filled already. */
  readonly current: ClusterMetadata | undefined;
  readonly replies: readonly SeedResponse[];
  readonly ask: () => Promise<readonly SeedResponse[]>;
}

async function restoreFrom(
  config: NodeConfig & NodeSizes,
  { dir, backupId, name, note, current, replies, ask }: RestoreSource,
  { env, tls, setStartingError }: RestoreNodeParts,
): Promise<void> {
  const backup = await findBackup(dir, backupId, config);
  const { summary } = backup;
  const certificate = tls.directory.current()?.own;
  const clusterName = config.clusterName ?? certificate?.cluster;
  const choice = { clusterName, hasCertificate: certificate !== undefined };
  const state = restoredCluster(summary, choice);
  if (certificate !== undefined) checkCertificate(certificate, state);
  const isFilled = current !== undefined;
  let clusterId = ownProposal(state, { note, current }) ?? drawClusterId(state, env.random);
  const admit = async (seen: readonly SeedResponse[]): Promise<Admission> => {
    const foreign = viewsIn(seen).find((view) => !isOf(state, view));
    if (foreign !== undefined) throw otherCluster(foreign, backupId);
    clusterId = offeredId(state, seen) ?? clusterId;
    const role = await awaitedAs(viewsIn(seen), name, seedEnv(env, tls));
    // A directory that has lost only its identity file is refused for the data that it holds.
    if (role !== undefined || (note?.hasStarted === true && !isFilled))
      return { clusterId, isRepeated: role === 'again' };
    throw new KvError(
      'KV_RESTORE_REFUSED',
      `the restored cluster does not wait for ${name}, so backup ${backupId} is out of date for it: empty the data directory and start again to join`,
    );
  };
  const other = offersIn(replies).find((offer) => !isOf(state, offer));
  if (other !== undefined) throw otherCluster(other, backupId);
  if ((await admit(replies)).isRepeated && !isFilled)
    env.log.warn(`${name} has lost its data during the restore, so it reads its part again`);
  if (config.backupKeyFile !== undefined && backup.parts.some(({ folder }) => !folder.keyId))
    env.log.warn(`backup ${backupId} is not encrypted, so the key file does not vouch for it`);
  const job = restoreId(unfinishedByNode(state) ?? { version: '' });
  const onProgress: NonNullable<ProgressEnv['onProgress']> = (line, step) => {
    const own = { job, node: name, backup: backupId, cluster: state.clusterName, clusterId };
    setStartingError(new NodeLoading(`${name} is ${line}`, { ...own, ...step }));
  };
  onProgress(RESTORING, { step: 'reading', share: 0 });
  const confirm = async (): Promise<Admission> => {
    const admission = await admit(await ask());
    onProgress(STARTING, { step: STARTING, share: 0 });
    return admission;
  };
  const records = new LogDisk({ onProgress, ...env });
  const parts = { env: { ...env, onProgress, records }, options: config.storage, name, summary };
  const onFailure = (message: string): void => env.log.warn(message);
  const hold = {
    dir,
    access: config,
    node: name,
    cluster: state.clusterName,
    clusterId,
    onFailure,
  };
  await whileHeld(backup, hold, () =>
    withParts(backup, (lanes) =>
      restoreDirectory({ lanes, confirm, clusterId, isFilled, ...parts, ...choice }),
    ),
  );
}

/** Returns the id that the directory already has, or that release 0.6.0 began to fill it for. */
function ownProposal(
  state: ClusterMetadata,
  { note, current }: Pick<RestoreSource, 'note' | 'current'>,
): string | undefined {
  if (current === undefined)
    return note?.clusterId === state.clusterId ? note.clusterId : undefined;
  const { clusterName: cluster, clusterId } = current;
  return isOf(state, { cluster, clusterId }) ? clusterId : undefined;
}

/** The node would otherwise find this out only after the copy. @throws KvError KV_CONFIG_INVALID */
export function checkCertificate(
  own: { readonly cluster: string; readonly name: string; readonly issuedMs: number },
  state: ClusterMetadata,
): void {
  const refuse = (message: string): never => {
    throw new KvError('KV_CONFIG_INVALID', message, { hints: ['kv help cert node'] });
  };
  if (own.cluster !== state.clusterName)
    refuse(
      `the certificate of ${own.name} is for cluster ${own.cluster}, not ${state.clusterName}: leave out --cluster-name, or issue it from an authority with that name`,
    );
  if (isRevoked(own.issuedMs, certsSinceOf(state, 'node', own.name)))
    refuse(`the certificate of ${own.name} was revoked before the backup: issue a new one`);
}

type NamedCluster = Pick<DescribeView, 'cluster' | 'clusterId'>;

function isOf(state: ClusterMetadata, { cluster, clusterId }: NamedCluster): boolean {
  return cluster === state.clusterName && fitsRestore(state, clusterId);
}

/** Lists the ids that seeds propose while they load their parts. */
function offersIn(replies: readonly SeedResponse[]): (NamedCluster & Pick<LoadProgress, 'step'>)[] {
  return failuresIn(replies).flatMap((error) => {
    if (!(error instanceof NodeLoading)) return [];
    const { cluster, clusterId, step } = error.progress;
    return cluster === undefined || clusterId === undefined ? [] : { cluster, clusterId, step };
  });
}

/** Picks the id that has come furthest among the seeds, and of equal ones the lowest. */
function offeredId(state: ClusterMetadata, replies: readonly SeedResponse[]): string | undefined {
  const offers = offersIn(replies)
    .filter((offer) => isOf(state, offer))
    .map(({ clusterId, step }) => ({ clusterId, epoch: Number(step === STARTING) }));
  return leaderOf([...viewsIn(replies), ...offers])?.clusterId;
}

function leaderOf<T extends Pick<DescribeView, 'clusterId' | 'epoch'>>(
  all: readonly T[],
): T | undefined {
  return all.toSorted((a, b) => b.epoch - a.epoch || (a.clusterId < b.clusterId ? -1 : 1))[0];
}

/**
 * Says whether the restored cluster waits for a node: for the `first` time, or `again` because the
 * node has run in a restore that is still unfinished.
 */
async function awaitedAs(
  all: readonly DescribeView[],
  name: string,
  env: SeedEnv,
): Promise<'first' | 'again' | undefined> {
  const leader = leaderOf(all);
  const views = all.filter(({ clusterId }) => clusterId === leader?.clusterId);
  const members = views.map(({ nodes }) =>
    nodes.find((one) => one.name === name && one.membership !== 'removed'),
  );
  if (members.every((one) => isUnstarted(one?.peerPort))) return 'first';
  const started = members.filter(
    (one): one is DescribedNode => one !== undefined && !isUnstarted(one.peerPort),
  );
  if (leader?.restoring !== true || members.includes(undefined)) return undefined;
  const addresses = started.map(({ addressHost: host, clientPort: port }) => ({ host, port }));
  const running = viewsIn(await querySeeds(addresses, env));
  return running.some(({ nodeId }) => nodeId === started[0]?.nodeId) ? undefined : 'again';
}

interface Seeds {
  readonly join: readonly HostPort[];
  readonly env: SeedEnv;
}

/** Returns the leading seed if it runs the same restore under another id, and waits for this node. */
async function rivalOf(
  state: ClusterMetadata,
  name: string,
  { join, env }: Seeds,
): Promise<DescribeView | undefined> {
  const views = viewsIn(await querySeeds(join, env)).filter((view) => isOf(state, view));
  const leader = leaderOf(views);
  if (leader === undefined || leader.clusterId === state.clusterId) return undefined;
  return (await awaitedAs(views, name, env)) === undefined ? undefined : leader;
}

/**
 * Calls `onOutvoted` if this node must start again to take the cluster id of its seeds. That happens
 * to a node that started while they were out of reach, and only until the voters decide an entry.
 */
export async function watchRivals(
  { metadata, name }: Pick<KvNode, 'metadata' | 'name'>,
  { tasks, onOutvoted, ...seeds }: Seeds & { tasks: TaskGroup; onOutvoted: () => void },
): Promise<void> {
  for (let rounds = 0; seeds.join.length > 0;) {
    await tasks.pause(RIVALS.everyMs);
    const state = metadata.current()?.metadata;
    if (tasks.isStopping() || state === undefined || !isUnagreed(state)) return;
    const rival = await rivalOf(state, name, seeds);
    rounds = rival === undefined ? 0 : rounds + 1;
    if (rival === undefined || metadata.current()?.metadata !== state) continue;
    // Two nodes that list only each other must not swap their ids, so the one that leads waits.
    if (leaderOf([rival, state]) !== rival && rounds < RIVALS.patience) continue;
    onOutvoted();
    return;
  }
}

/**
 * Returns what the seeds know. It waits only briefly for silent ones, because the first node of a
 * restore has no seed that runs.
 * @throws KvError if a seed refuses this node
 */
export async function seedReplies(
  query: () => Promise<readonly SeedResponse[]>,
  { clock, log }: Pick<MeasuredEnv, 'clock' | 'log'>,
): Promise<readonly SeedResponse[]> {
  const deadlineMs = clock.monotonicMs() + SILENT_SEEDS.waitMs;
  for (;;) {
    const responses = await query();
    const failures = failuresIn(responses);
    const refusal = failures.find(
      (error) => isRevocation(error) || error.reason === 'tls-required',
    );
    if (refusal !== undefined) throw refusal;
    const silent = failures.find(({ code }) => code !== 'KV_NOT_READY');
    if (viewsIn(responses).length > 0 || silent === undefined) return responses;
    if (clock.monotonicMs() >= deadlineMs) {
      log.warn(
        `--join leads to no running node, so this one restores as the first: ${silent.message}`,
      );
      return responses;
    }
    await pause(clock, SILENT_SEEDS.retryMs);
  }
}

function otherCluster({ cluster, clusterId }: NamedCluster, id: string): KvError {
  return new KvError(
    'KV_CLUSTER_MISMATCH',
    `--join leads to cluster ${cluster} (${clusterId}), which is not this restore of backup ${id}: list only new machines with the same --backup, --cluster-name and use of TLS, or restore into the running cluster`,
    { hints: ['kv restore --help'] },
  );
}
