import { KvError } from '../../core/errors.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { Disk } from '../../env/storage.js';
import type { TaskGroup } from '../../env/task-group.js';
import { within } from '../../env/within.js';
import { awaitedShortage } from '../../host/descriptors.js';
import { SystemClock } from '../../host/system-clock.js';
import type { PinoLogger } from '../../server/process/pino-logger.js';
import { stallText } from '../../store/api/open.js';
import type { KvNode } from '../node.js';
import { closeListeners, type Listeners } from './listeners.js';

const CLIENT_DRAIN_MS = 10_000;

interface DrainParts {
  readonly node: KvNode;
  readonly listeners: Listeners;
  /** The work of the process around the node, such as filling the ballast. */
  readonly tasks: TaskGroup;
  readonly disk: Disk;
  readonly log: PinoLogger;
}

/**
 * Sends the clients away, stops the node and closes its ports.
 * @throws KvError KV_STORE_FAILED if the disk stalls, so that the store cannot be closed
 */
export async function drainNode(parts: DrainParts): Promise<void> {
  const { node, listeners, tasks, log } = parts;
  tasks.abort();
  const drain = async (): Promise<void> => {
    // A Redis command may need several operations, and its client cannot retry them elsewhere.
    node.readiness.setNotice('stopping', true);
    await listeners.redis?.drain();
    // Redirect clients and deliver their pending replies before closing their sessions.
    await Promise.all([node.leave(), tasks.idle(), listeners.client.drain(CLIENT_DRAIN_MS)]);
    await node.drain();
  };
  const stall = await unlessStalled(parts.disk, drain());
  await closeListeners(listeners);
  if (stall !== undefined)
    throw new KvError(
      'KV_STORE_FAILED',
      `stopped without closing the store, which loses no acknowledged write, because ${stall}`,
    );
  log.info('drained and stopped');
}

/** Waits for `work`, however long a working disk needs. If the disk stalls, returns why. */
async function unlessStalled(disk: Disk, work: Promise<void>): Promise<string | undefined> {
  const done = work.then(() => true);
  for (;;) {
    let hasResponded = false as boolean;
    const responded = (): void => void (hasResponded = true);
    disk.probe().then(responded, responded);
    if (await within(new SystemClock(), STORE_LIMITS.diskStallMs, done)) return undefined;
    if (!hasResponded || awaitedShortage() !== undefined) return stallText(disk);
  }
}
