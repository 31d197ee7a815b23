import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { LevelDisk } from '../../node/io/level/level-disk.js';
import { nodePaths, type DevPaths } from './dev-dir.js';
import { isAlive, readDevState, type DevNode } from './dev-state.js';

const END_MS = 12_000;
const LOOK_MS = 50;

/**
 * Waits for the end of the nodes that a killed supervisor has left. They notice by themselves that it is gone, but those that
 * are paused must be let go on first.
 */
export async function endLeftovers(nodes: readonly DevNode[]): Promise<void> {
  const pids = nodes.flatMap(({ pid }) => (pid !== undefined && letGoOn(pid) ? pid : []));
  const deadlineMs = performance.now() + END_MS;
  while (pids.some(isAlive) && performance.now() < deadlineMs) await sleep(LOOK_MS);
}

/** Deletes what earlier runs made here, and nothing else. @throws KvError KV_DATA_DIR_LOCKED when a node of them still runs */
export async function deleteOld({ dir, stateFile }: DevPaths): Promise<void> {
  const old = readDevState(stateFile)?.nodes ?? [];
  for (const { name } of old) await refuseInUse(nodePaths(dir, name).dataDir);
  for (const { name } of old) rmSync(join(dir, name), { recursive: true, force: true });
  rmSync(stateFile, { force: true });
}

/** Asks the lock and not the recorded process id, which another process may have by now. */
async function refuseInUse(dataDir: string): Promise<void> {
  if (!existsSync(dataDir)) return;
  const disk = new LevelDisk(dataDir);
  await disk.lock();
  await disk.unlock();
}

/** False when there is no such process of this user. To one that has the number by chance it does nothing. */
function letGoOn(pid: number): boolean {
  try {
    return process.kill(pid, 'SIGCONT');
  } catch {
    return false;
  }
}
