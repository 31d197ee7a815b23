import { asKvError, KvError } from '../../core/errors.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { refuseUnfinishedNode } from '../../core/releases.js';
import { refuseStage } from '../../core/security/open-ports.js';
import { stageOf } from '../../core/security/security-state.js';
import { openNotice, stepsText } from '../../core/security/security-summary.js';
import { NEW_CLUSTER_SETTINGS } from '../../core/settings.js';
import { StoreDamage } from '../../env/store-damage.js';
import { TaskGroup } from '../../env/task-group.js';
import type { HostPort } from '../../host/host-port.js';
import { readKeyFile } from '../../host/objects/key-file.js';
import { SystemClock } from '../../host/system-clock.js';
import { createMeasures, type MeasuredEnv } from '../../measures/thread-sampler.js';
import { collectProcessMetrics } from '../../server/metrics/process-metrics.js';
import { PrometheusMetrics } from '../../server/metrics/prometheus-metrics.js';
import { holdStopSignals } from '../../server/process/daemon.js';
import { notifySystemd } from '../../server/process/notify-systemd.js';
import { allowOptimiser } from '../../server/process/optimiser.js';
import type { PinoLogger } from '../../server/process/pino-logger.js';
import { NodeProcessFacts } from '../../server/process/process-facts.js';
import { reportDroppedLines } from '../../server/process/process-log.js';
import { clearReadyFile, writeReadyFile } from '../../server/process/ready-file.js';
import { SystemRandom } from '../../server/process/system-random.js';
import type { RawSettings } from '../../server/settings/gather-settings.js';
import { formatAddress } from '../../stdx/address.js';
import { LogDisk } from '../../store/api/open.js';
import { Ballast, LevelDisk, PinnedFiles } from '../../store/io/api.js';
import { DiskBackupFiles } from '../backup/io/disk-backup-files.js';
import type { Identity } from '../identity/identity-file.js';
import { KvNode } from '../node.js';
import type { PortSecurity } from '../security/io/port-security.js';
import { keepMetadataPrivate } from '../security/io/private-metadata.js';
import { serveRecoveries } from '../security/io/user-recovery.js';
import type { NodeOptions } from '../wiring/node-options.js';
import type { NodeIntent } from '../wiring/open-directory.js';
import { describeSized, type DescribedSettings } from './config/describe-settings.js';
import type { NodeConfig } from './config/node-config.js';
import type { NodeSizes } from './config/node-sizes.js';
import { sizeWarning, sizeNode, sizesText, type SizedNode } from './config/size-node.js';
import { watchDescriptors } from './descriptor-watch.js';
import { directoryBirth } from './directory-birth.js';
import { drainNode } from './drain-node.js';
import { beginOrJoin, foundersOf, waitsToBegin } from './first-start.js';
import { closeListeners, openListeners, seedEnv, type Listeners } from './listeners.js';
import { findPeers } from './peer-finder.js';
import { readyFacts, type ReadyFacts } from './ready-facts.js';
import { advertisedListener, ListenerGossip } from './redis/listener-gossip.js';
import { restoredIdentity, watchRivals } from './restore-node.js';
import { checkJoin, findCluster, type FoundCluster, type SeedEnv } from './seeds.js';
import { SystemProbe } from './system-probe.js';
import { reportWaiting, type WaitingOptions } from './waiting-node.js';

/** A node running in this process. */
export interface RunningNode {
  readonly facts: ReadyFacts;
  readonly drain: () => Promise<void>;
  /** Reads the certificate files now. */
  readonly reloadTls: () => void;
  /** Resolves on a fatal error. */
  readonly failed: Promise<KvError>;
  /** Resolves if the node must start again, to take the cluster id of the rest of its restore. */
  readonly outvoted: Promise<void>;
  /**
   * Reports a pending join, if there is one, and optionally starts the join plan.
   * @throws KvError
   */
  readonly reportWaiting: (how: WaitingOptions) => Promise<void>;
}

export interface StartContext {
  readonly log: PinoLogger;
  readonly settings: RawSettings;
  readonly release: string;
  readonly acceptLoss: boolean;
  readonly acceptRollback: boolean;
  /** The command that restarts this node with the same settings. */
  readonly startAgain: string;
}

/**
 * Starts a storage node in this process. This is the only place that wires all the real adapters
 * together.
 * @throws KvError if the addresses, data directory, store or cluster prevent startup; nothing is
 * left open
 */
export async function startNode(given: NodeConfig, context: StartContext): Promise<RunningNode> {
  if (given.backupKeyFile !== undefined) await readKeyFile(given.backupKeyFile);
  const sized = await sizeNode(given);
  const config = { ...given, ...sized.sizes };
  const { log } = context;
  const fatal = Promise.withResolvers<KvError>();
  const base = processEnv(context);
  let node: KvNode | undefined;
  let starting = new KvError('KV_NOT_READY', `${config.name ?? 'the node'} is starting`);
  const setStartingError = (error: KvError): void => void (starting = error);
  const settings = (): DescribedSettings => describeSized(context.settings, sized, node);
  const state = { settings, node: () => node, starting: () => starting };
  const listeners = await openListeners(config, { env: base, ...state });
  const disk = new LevelDisk(config.dataDir, config.openSegments);
  const records = new LogDisk({ ...base, setStartingError, disk });
  const ballast = new Ballast({ ...base, disk }, config);
  try {
    clearReadyFile(config.readyFile);
    await ballast.releaseIfFull();
    const env: MeasuredEnv = {
      ...base,
      disk,
      records,
      transport: listeners.peers,
      tls: listeners.tls,
      audit: listeners.audit,
      probe: new SystemProbe(),
      buggify: () => false,
      fatal: (error) => fatal.resolve(asKvError(error)),
    };
    const restoring = { env, tls: listeners.tls, setStartingError };
    const { known, isRepeated } = await restoredIdentity(config, restoring);
    const started = await KvNode.start({
      env,
      ...configuredOptions(config, known),
      addresses: listeners.addresses,
      ...directoryOptionsOf(config, context, isRepeated),
      onWaiting: setStartingError,
      intent: await intentOf(config, {
        known,
        own: { host: config.advertise, port: listeners.addresses.clientPort },
        ...restoring,
      }),
      clientReport: () => listeners.client.report(),
      redis: () => listeners.redis?.report(config.advertise),
      backupFiles: new DiskBackupFiles({ ...config, clock: env.clock, random: env.random }),
      handleAdmin: listeners.client.handleAdmin,
    });
    await started.awaitVoters();
    node = started;
  } catch (error) {
    await closeListeners(listeners);
    throw withAdvice(error, context.startAgain);
  }
  try {
    logSizes(given, sized, log);
    holdStopSignals();
    return serve({ config, env: base, listeners, node, fatal, ballast, disk });
  } catch (error) {
    await node.stop();
    await closeListeners(listeners);
    throw error;
  }
}

/** How the node opens and measures its data directory. */
function directoryOptionsOf(
  { dataDir }: NodeConfig,
  { acceptLoss, acceptRollback }: StartContext,
  isRepeated = false,
): Pick<
  NodeOptions,
  'acceptLoss' | 'acceptRollback' | 'measurePinned' | 'directoryBirth' | 'countsKeys'
> {
  return {
    acceptLoss,
    // A part that was read again is an old image of the node that ran from it.
    acceptRollback: acceptRollback || isRepeated,
    measurePinned: new PinnedFiles(dataDir).measure,
    directoryBirth: () => directoryBirth(dataDir),
    countsKeys: true,
  };
}

/** The part of the environment that exists before the ports and the store. */
function processEnv({ log, release }: StartContext) {
  const clock = new SystemClock();
  const metrics = new PrometheusMetrics();
  const { meter, sampler } = createMeasures(clock);
  collectProcessMetrics(metrics.registry, sampler);
  reportDroppedLines(metrics);
  const facts = new NodeProcessFacts(release, sampler);
  return { clock, meter, sampler, random: new SystemRandom(), log, metrics, facts };
}

/** Call it once the node runs, because a start that is refused prints only its error. */
function logSizes(config: NodeConfig, sized: SizedNode, log: PinoLogger): void {
  log.info(sizesText(sized));
  const warning = sizeWarning(config, sized);
  if (warning !== undefined) log.warn(warning);
}

/** The options of a node that follow from its settings and its machine alone. */
function configuredOptions(config: NodeConfig & NodeSizes, known: Identity | undefined) {
  const { host, rack, dc } = config;
  return {
    name: config.name ?? (known === undefined ? config.defaultName : undefined),
    location: { host, rack, dc },
    initialNodes: config.initialNodes,
    vnodes: config.vnodes,
    trust: config.trust,
    // No cluster can know a port that the system has only just chosen.
    listensFirst: config.peerListen.port !== 0,
    gossipIntervalMs: config.gossipIntervalMs,
    scrubCycleMs: config.scrubCycleMs,
    diskReserveBytes: config.diskReserveBytes,
    cacheBytes: config.cacheBytes,
    treeCacheBytes: config.treeCacheBytes,
    hintBytes: config.hintBytes,
    isHintSpaceSet: config.isHintSpaceSet,
    storage: config.storage,
  } satisfies Partial<NodeOptions>;
}

/** Lets clients in, says that the node is ready, and starts the work of the process around it. */
function serve(parts: {
  readonly config: NodeConfig;
  readonly env: SeedEnv & { readonly log: PinoLogger };
  readonly listeners: Listeners;
  readonly node: KvNode;
  readonly fatal: PromiseWithResolvers<KvError>;
  readonly ballast: Ballast;
  readonly disk: LevelDisk;
}): RunningNode {
  const { config, env, listeners, node, fatal, ballast, disk } = parts;
  const { log } = env;
  const tasks = new TaskGroup(env.clock);
  announceRedis(node, listeners, config);
  const follow = (): void => {
    listeners.client.setServing(node.readiness.refusesClients() === undefined);
    listeners.redis?.review();
  };
  node.readiness.subscribe(follow);
  follow();
  listeners.audit.start(node.name);
  listeners.client.entered();
  followMetadata(node, listeners);
  const ready = readyFacts(config, { ...listeners.addresses, redis: listeners.redisAddress }, node);
  warnOfOpenPorts(node, listeners.tls, log);
  const name = node.metadata.current()?.metadata.clusterName;
  if (config.clusterName !== undefined && config.clusterName !== name)
    log.warn(
      `--cluster-name ${config.clusterName} is ignored: the node belongs to cluster ${name ?? ''}`,
    );
  log.info(`serving clients on ${ready.listen}, peers on ${ready.peer}, http on ${ready.http}`, {
    ...ready,
  });
  if (ready.redis !== undefined) log.info(`serving Redis clients on ${ready.redis}`);
  const reportReady = (): void => {
    if (tasks.isStopping()) return;
    if (config.readyFile !== undefined) writeReadyFile(config.readyFile, ready);
    whenServingPeers(node, () => notifySystemd(log));
  };
  if (config.backgroundThreads === 'yield') node.paceCompiler(allowOptimiser);
  const warmUp = node.warmUp(config.warmUpMs, tasks.signal);
  if (warmUp === undefined) reportReady();
  else
    tasks.spawn('warm-up', () =>
      warmUp.then(reportReady).catch((error: unknown) => fatal.resolve(asKvError(error))),
    );
  keepMetadataPrivate(node.metadata, config.dataDir, log);
  serveRecoveries({ dataDir: config.dataDir, users: node.admin.users, log }, tasks);
  const members = (): number => node.metadata.current()?.metadata.members.length ?? 1;
  const watched = { tasks, members, events: node.events, dataDir: config.dataDir };
  tasks.spawn('descriptor watch', () => watchDescriptors(watched));
  tasks.spawn('ballast', () => ballast.fill(tasks.signal));
  return {
    outvoted: searchSeeds(node, config, { env: seedEnv(env, listeners.tls), tasks }),
    facts: ready,
    failed: fatal.promise,
    reloadTls: () => listeners.tls.reload(),
    reportWaiting: (how) => reportWaiting(node, ready.listen, how),
    drain: () => drainNode({ node, listeners, tasks, disk, log }),
  };
}

/** Looks for the node's peers through --join. Returns `RunningNode.outvoted`. */
function searchSeeds(
  node: KvNode,
  { join, restore }: NodeConfig,
  { env, tasks }: { readonly env: SeedEnv; readonly tasks: TaskGroup },
): Promise<void> {
  tasks.spawn('peer search', () => findPeers({ env, node, join, tasks }));
  return new Promise((onOutvoted) => {
    if (restore !== undefined)
      tasks.spawn('rival search', () => watchRivals(node, { env, join, tasks, onOutvoted }));
  });
}

function followMetadata({ metadata, nodeId }: KvNode, { client }: Listeners): void {
  const isJoining = (): boolean =>
    memberOf(metadata.current()?.metadata ?? { members: [] }, nodeId)?.state === 'joining';
  let wasJoining = isJoining();
  metadata.subscribe(() => {
    client.reviewCallers();
    if (wasJoining && !isJoining()) client.joined();
    wasJoining = isJoining();
  });
}

function announceRedis(node: KvNode, { redis, redisAddress }: Listeners, config: NodeConfig): void {
  const named = redisAddress && advertisedListener(config, redisAddress);
  if (redis !== undefined && named !== undefined)
    redis.otherListeners = new ListenerGossip(node, named, config.redis.namespace);
}

/**
 * Calls `then` once, when the node serves its peers. A node in maintenance does. A node on older
 * data counts too, because it waits for the nodes that the operator starts after it.
 */
function whenServingPeers({ readiness }: KvNode, then: () => void): void {
  const check = (): void => {
    if (readiness.notReady() !== undefined && !readiness.hasOlderData()) return;
    unsubscribe();
    then();
  };
  const unsubscribe = readiness.subscribe(check);
  check();
}

/**
 * Decides from the flags and data directory whether to create, join or restart.
 * @throws KvError from `findCluster`, `checkJoin` or `beginOrJoin`
 */
async function intentOf(
  { init, join, restore, clusterName: given }: NodeConfig,
  parts: {
    readonly env: MeasuredEnv;
    readonly known: Identity | undefined;
    readonly tls: PortSecurity;
    /** The client address of this node. */
    readonly own: HostPort;
    /** Sets the error that clients get until the node exists. */
    readonly setStartingError: (error: KvError) => void;
  },
): Promise<NodeIntent> {
  const { known, tls } = parts;
  const env = seedEnv(parts.env, tls);
  const certified = known === undefined ? tls.directory.current()?.own.cluster : undefined;
  const clusterName = given ?? certified;
  const begin = { kind: 'init', clusterName, settings: NEW_CLUSTER_SETTINGS } as const;
  if (join.length === 0) return init ? begin : { kind: 'restart' };
  const own = formatAddress(parts.own);
  const others = join.filter((address) => formatAddress(address) !== own);
  if (known !== undefined)
    return { kind: 'join', ...(await checkJoin(others, { own, ...known }, env)) };
  // A node that was told to restore never founds an empty cluster.
  if (!init || restore !== undefined) return joinIntent(await findCluster(join, env), tls, given);
  const start = { own, founders: foundersOf(join) };
  parts.setStartingError(waitsToBegin(start));
  const cluster = await beginOrJoin(start, others, env);
  return cluster === undefined ? begin : joinIntent(cluster, tls, given);
}

/** Refuses a join that is not meant, or would leave a member that cannot run. @throws KvError */
function joinIntent(
  { stage, name, formats, ...cluster }: FoundCluster,
  tls: PortSecurity,
  wantedName: string | undefined,
): NodeIntent {
  if (wantedName !== undefined && wantedName !== name)
    throw new KvError(
      'KV_CLUSTER_MISMATCH',
      `--join leads to cluster ${name} (${cluster.clusterId}), but --cluster-name says ${wantedName}: correct one of them`,
    );
  const refusal = refuseUnfinishedNode(formats) ?? (stage && refuseStage(tls.guarded, stage));
  if (refusal !== undefined) throw refusal;
  return { kind: 'join', ...cluster };
}

function warnOfOpenPorts(node: KvNode, tls: PortSecurity, log: PinoLogger): void {
  const metadata = node.metadata.current()?.metadata;
  const report = { stage: stageOf(metadata), revokedPeers: [], ...tls.report() };
  const notice = openNotice(metadata?.clusterName ?? '', [report]);
  if (notice !== undefined) log.warn(`${notice.message}; ${stepsText(notice)}`);
}

/**
 * Adds advice to a store damage error: the restart command that keeps the node's addresses, and
 * --accept-loss.
 */
function withAdvice(error: unknown, startAgain: string): unknown {
  if (!(error instanceof KvError && error.cause instanceof StoreDamage)) return error;
  const hints = ['kv status', startAgain, '--accept-loss'];
  return new KvError(error.code, error.message, { cause: error.cause, hints });
}
