import type { DestinationStream } from 'pino';
import { KvError } from '../../core/errors.js';
import { readIdentity } from '../identity/identity-file.js';
import type { RawSettings } from './config/gather-settings.js';
import { namedTilde, nodeConfig, type NodeConfig } from './config/node-config.js';
import { LevelDisk } from './level/level-disk.js';
import { reloadAtHangup, runDaemon, type DaemonEnd } from './process/daemon.js';
import { letHeapGrow } from './process/heap.js';
import { logLines } from './process/log-lines.js';
import { PinoLogger } from './process/pino-logger.js';
import { pretty } from './process/pretty-log.js';
import { startNode, type RunningNode } from './start-node.js';
import type { WaitingHow } from './waiting-node.js';

export interface RunOptions {
  /** Reads the settings, now and again at SIGHUP. @throws KvError KV_CONFIG_INVALID */
  readonly settings: () => RawSettings;
  readonly release: string;
  /** The command that starts this node again as it was started. */
  readonly startAgain: (settings: RawSettings, dataDir: string) => string;
  /** What is said and done when the node waits to join a cluster that holds data. */
  readonly waiting: WaitingHow;
  /** Asks whether the node in a directory may go on without what it lost; when absent, one that lost something is not started. @throws KvError KV_NOT_CONFIRMED */
  readonly confirmLoss?: ((name: string, dataDir: string) => Promise<void>) | undefined;
}

/**
 * Runs a node until a signal or a failure ends it.
 * @throws KvError when it cannot start
 */
export async function runNode(options: RunOptions): Promise<DaemonEnd> {
  letHeapGrow();
  const settings = options.settings();
  const config = nodeConfig(settings);
  const known = await readIdentity(new LevelDisk(config.dataDir));
  const { confirmLoss } = options;
  if (confirmLoss !== undefined && known === undefined)
    throw new KvError('KV_USAGE', `there is no node in ${config.dataDir}: it has nothing to lose`);
  if (known !== undefined) await confirmLoss?.(known.name, config.dataDir);
  const name = config.name ?? known?.name ?? config.defaultName;
  const log = PinoLogger.create(logStream(config), config.logLevel, name);
  if (namedTilde(settings) !== undefined)
    log.warn(
      `the data of this node is in ${config.dataDir}, and ~ is the home directory now: stop the node, and move the data to ${settings['data-dir']?.value ?? ''}`,
    );
  reloadAtHangup(log, () => {
    const level = options.settings()['log-level']?.value ?? 'info';
    log.setLevel(level);
    log.info(`SIGHUP: log level ${level}`);
  });
  const context = {
    log,
    release: options.release,
    acceptLoss: confirmLoss !== undefined,
    startAgain: options.startAgain(settings, config.dataDir),
  };
  const stopListening = process.pid === 1 ? endAtSignals() : undefined;
  let running: RunningNode;
  try {
    running = await startNode(config, context);
  } catch (error) {
    if (known === undefined || config.join.length === 0 || !wasDiscarded(error)) throw error;
    // Only now it has heard that: with what it knows by now it asks anew, as --join says.
    log.info('its joining was discarded while it was down: it asks anew');
    running = await startNode(config, context);
  }
  const { drain, failed, tellWaiting } = running;
  void tellWaiting(options.waiting).catch((error: unknown) => {
    log.warn('whether this node waits to join is not known', { error });
  });
  stopListening?.();
  return await runDaemon({ log, drain, failed });
}

/**
 * Ends the process at a signal, until the returned function is called. The first process of a container ignores signals that it does not
 * handle, and a node that starts may wait for others for minutes.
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

/** A node that waited to join was discarded while it was down. */
function wasDiscarded(error: unknown): error is KvError {
  return error instanceof KvError && error.code === 'KV_JOIN_REFUSED';
}

function logStream(config: NodeConfig): DestinationStream {
  const lines = logLines(1);
  const usePretty =
    config.logFormat === 'pretty' || (config.logFormat === 'auto' && process.stdout.isTTY);
  return usePretty ? pretty(lines, process.stdout.isTTY) : lines;
}
