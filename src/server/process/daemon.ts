import { asKvError, type KvError } from '../../core/errors.js';
import { LeftCluster } from '../../core/left-cluster.js';
import type { Logger } from '../../env/log.js';

/** A running node as its host process controls it. */
export interface Daemon {
  readonly log: Logger;
  /** Rejects new work, finishes in-flight work, notifies peers and closes the store. */
  drain(): Promise<void>;
  /** Resolves when the node has stopped after a fatal error. */
  readonly failed: Promise<KvError>;
}

/** Why a daemon stopped, which determines its exit code. */
export type DaemonEnd =
  | { readonly kind: 'drained' }
  /** The node drained after a planned departure from its cluster. */
  | { readonly kind: 'left'; readonly error: LeftCluster }
  | { readonly kind: 'forced'; readonly signal: 'SIGINT' | 'SIGTERM' }
  | { readonly kind: 'failed'; readonly error: KvError };

/**
 * Signals this close together count as one, because Ctrl-C can arrive from both the terminal and
 * npm.
 */
const SAME_SIGNAL_MS = 500;

/**
 * Keeps SIGTERM and SIGINT from killing a process that is about to say that it is ready. They reach
 * `runDaemon` instead, if that is called in the same turn of the event loop.
 */
export function holdStopSignals(): void {
  for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, () => undefined);
}

/**
 * Runs a node until it receives a signal, loses the pipe to its parent, or fails. SIGTERM and
 * SIGINT drain the node. A second signal stops it immediately.
 */
export async function runDaemon(daemon: Daemon): Promise<DaemonEnd> {
  const { log } = daemon;
  return await new Promise((resolve) => {
    let drainingSinceMs: number | undefined;
    const begin = (why: string, end: DaemonEnd = { kind: 'drained' }): void => {
      drainingSinceMs = performance.now();
      log.info(`${why}: draining`);
      daemon.drain().then(
        () => {
          resolve(end);
        },
        (error: unknown) => {
          resolve({ kind: 'failed', error: asKvError(error) });
        },
      );
    };
    const onSignal = (signal: 'SIGINT' | 'SIGTERM'): void => {
      if (drainingSinceMs === undefined) {
        begin(signal);
        return;
      }
      if (performance.now() - drainingSinceMs < SAME_SIGNAL_MS) return;
      log.warn(`${signal} again: stopping now`);
      resolve({ kind: 'forced', signal });
    };
    process.on('SIGTERM', onSignal);
    process.on('SIGINT', onSignal);
    // Stop when the supervisor's pipe closes, or the node would run on as an orphan.
    const onDisconnect = (): void => {
      if (drainingSinceMs === undefined) begin('the supervisor exited');
    };
    process.once('disconnect', onDisconnect);
    // The supervisor may have exited during startup. `connected` exists only if there is a pipe.
    if ('connected' in process && !process.connected) onDisconnect();
    process.channel?.unref();
    void daemon.failed.then((error) => {
      if (!(error instanceof LeftCluster)) resolve({ kind: 'failed', error });
      else if (drainingSinceMs === undefined) begin('left the cluster', { kind: 'left', error });
    });
  });
}

/**
 * Reloads the settings on each SIGHUP. Call it early, so that SIGHUP does not kill a starting node.
 * On invalid settings, `reload` throws KvError KV_CONFIG_INVALID and keeps the old ones.
 */
export function reloadAtHangup(log: Logger, reload: () => void): void {
  process.on('SIGHUP', () => {
    try {
      reload();
    } catch (error) {
      log.error(`SIGHUP: settings not reloaded: ${asKvError(error).message}`);
    }
  });
}
