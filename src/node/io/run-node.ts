import { asKvError, badUsage, KvError } from '../../core/errors.js';
import { awaitedShortage } from '../../host/descriptors.js';
import { lowerCompactor } from '../../host/compactor-priority.js';
import { loadNativeChecksum } from '../../host/native-checksum.js';
import { loadNativeSnappy } from '../../host/native-snappy.js';
import { isIoLate } from '../../host/pending-io.js';
import { reloadAtHangup, runDaemon, type DaemonEnd } from '../../server/process/daemon.js';
import { countBuffersWithHeap, tuneHeap } from '../../server/process/heap.js';
import { processLog } from '../../server/process/process-log.js';
import type { RawSettings } from '../../server/settings/gather-settings.js';
import { LateTableDamage } from '../../store/api/open.js';
import { LevelDisk } from '../../store/io/api.js';
import { readRestoreNote } from '../backup/restore-note.js';
import { readIdentity } from '../identity/identity-file.js';
import { closeFolders } from '../security/io/private-folders.js';
import { abandonCompaction, withoutCompaction } from './bounded-stop.js';
import {
  namedTilde,
  nodeConfig,
  requireCertificate,
  type NodeConfig,
} from './config/node-config.js';
import { isRevocation } from './seeds.js';
import { standBy } from './standby.js';
import { startNode, type RunningNode } from './start-node.js';
import type { WaitingOptions } from './waiting-node.js';

export interface RunOptions {
  /** Reads the settings, at startup and on SIGHUP. @throws KvError KV_CONFIG_INVALID */
  readonly settings: () => RawSettings;
  readonly release: string;
  /** Returns the command that restarts this node with the same settings. */
  readonly startAgain: (settings: RawSettings, dataDir: string) => string;
  /** Controls the output and behaviour while the node waits to join a cluster that holds data. */
  readonly waiting: WaitingOptions;
  /**
   * Asks for confirmation to start despite data loss. If absent, a node that lost data does not
   * start.
   * @throws KvError KV_NOT_CONFIRMED
   */
  readonly confirmLoss?: ((name: string, dataDir: string) => Promise<void>) | undefined;
  /** The confirmed loss is a rollback of the whole data directory. */
  readonly acceptRollback: boolean;
}

/**
 * Runs a node until a signal or failure stops it.
 * @throws KvError if the node cannot start
 */
export async function runNode(options: RunOptions): Promise<DaemonEnd> {
  tuneHeap();
  countBuffersWithHeap();
  const settings = options.settings();
  const config = nodeConfig(settings);
  requireCertificate(config);
  const known = await readIdentity(new LevelDisk(config.dataDir));
  const { confirmLoss, acceptRollback } = options;
  if (confirmLoss !== undefined && known === undefined)
    throw badUsage(
      `there is no node in ${config.dataDir}, so there is no ${acceptRollback ? 'rollback' : 'data loss'} to accept`,
    );
  if (known !== undefined) await confirmLoss?.(known.name, config.dataDir);
  const name = config.name ?? known?.name ?? config.defaultName;
  const log = processLog(config, name);
  if (config.backgroundThreads === 'yield') lowerCompactor(log);
  if (namedTilde(settings) !== undefined)
    log.warn(
      `this node's data is in ${config.dataDir}, but ~ now means the home directory: stop the node and move the data to ${settings['data-dir']?.value ?? ''}`,
    );
  await Promise.all([loadNativeChecksum(log), loadNativeSnappy(log)]);
  let running: RunningNode | undefined;
  reloadAtHangup(log, () => {
    running?.reloadTls();
    const level = options.settings()['log-level']?.value ?? 'info';
    log.setLevel(level);
    log.info(`SIGHUP: log level ${level}`);
  });
  const context = {
    log,
    settings,
    release: options.release,
    acceptLoss: confirmLoss !== undefined,
    acceptRollback,
    startAgain: options.startAgain(settings, config.dataDir),
  };
  const stopListening = process.pid === 1 ? endAtSignals() : undefined;
  try {
    running = await startNode(config, context);
  } catch (error) {
    if (await isBehindPeers(error, config, acceptRollback))
      log.info('peers have seen a later boot of this node: accepting the rollback above it');
    else if (config.rejoin && isShutOut(error)) {
      log.warn(`${error.message}; standing by until ${name} has a new certificate`);
      await standBy(config, log, isRevocation(error) ? undefined : known?.nodeId);
    } else if (!(error instanceof LateTableDamage)) {
      if (known === undefined || config.join.length === 0 || !wasDiscarded(error)) throw error;
      // The node has only now learned that its join was discarded. Start again, so that it sends a
      // new request through --join.
      log.info('the pending join was discarded while this node was down: requesting to join again');
    }
    running = await startNode({ ...config, name }, context);
  }
  const startAgain = async (): Promise<RunningNode> => {
    log.info('the nodes in --join restore under another cluster id: starting again to take it');
    await running?.drain();
    return (running = await startNode({ ...config, name }, context));
  };
  const { drain, failed } = acrossStarts(running, startAgain);
  void running.reportWaiting(options.waiting).catch((error: unknown) => {
    log.warn('could not determine whether this node is waiting to join', { error });
  });
  stopListening?.();
  process.once('exit', abandonHungThreads).once('exit', abandonCompaction);
  const end = runDaemon({ log, drain: () => withoutCompaction(drain(), log), failed });
  await closeFolders(config.dataDir, log);
  return await end;
}

/** Whether a node that accepts a rollback was refused only because it must skip more boots. */
async function isBehindPeers(
  error: unknown,
  { dataDir, restore }: NodeConfig,
  acceptRollback: boolean,
): Promise<boolean> {
  if (!(error instanceof KvError) || (error.highestBoot ?? 0) === 0) return false;
  if (acceptRollback || restore === undefined) return acceptRollback;
  return (await readRestoreNote(new LevelDisk(dataDir)))?.isRepeated === true;
}

/** Controls a node that starts again in this process whenever it is outvoted. */
function acrossStarts(
  first: RunningNode,
  startAgain: () => Promise<RunningNode>,
): Pick<RunningNode, 'drain' | 'failed'> {
  let current = Promise.resolve(first);
  let isDraining = false as boolean;
  const follow = async (): Promise<KvError> => {
    for (;;) {
      const { failed, outvoted } = await current;
      const end = await Promise.race([failed, outvoted]);
      if (end instanceof KvError || isDraining) return await failed;
      current = startAgain();
    }
  };
  const drain = async (): Promise<void> => {
    isDraining = true;
    await (await current).drain();
  };
  return { drain, failed: follow().catch(asKvError) };
}

/** An ordinary exit waits for every thread of the pool, but the end by a signal does not. */
function abandonHungThreads(code: number): void {
  if (code === 0 || !isIoLate() || awaitedShortage() !== undefined) return;
  process.kill(process.pid, 'SIGKILL');
}

/**
 * Exits on SIGTERM or SIGINT until the returned function is called. PID 1 in a container ignores
 * unhandled signals, and a starting node may wait minutes for its peers.
 */
function endAtSignals(): () => void {
  const onTerminate = (): never => process.exit(143);
  const onInterrupt = (): never => process.exit(130);
  process.on('SIGTERM', onTerminate);
  process.on('SIGINT', onInterrupt);
  return () => {
    process.removeListener('SIGTERM', onTerminate);
    process.removeListener('SIGINT', onInterrupt);
  };
}

function isShutOut(error: unknown): error is KvError {
  return error instanceof KvError && (error.code === 'KV_IDENTITY_REMOVED' || isRevocation(error));
}

/** Whether the node's pending join was discarded while it was down. */
function wasDiscarded(error: unknown): error is KvError {
  return error instanceof KvError && error.code === 'KV_JOIN_REFUSED';
}
