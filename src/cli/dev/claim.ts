import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { KvError } from '../../core/errors.js';
import { LevelDisk } from '../../node/io/level/level-disk.js';
import { askControl, serveControl, type ControlRequest } from './control-socket.js';
import { nodePaths, type DevPaths } from './dev-dir.js';
import { devHint } from './dev-hint.js';
import { isAlive, readDevState, type DevNode, type DevState } from './dev-state.js';

/** The directory of a local cluster while this process has it, and answers there. */
export interface Claim {
  readonly release: () => Promise<void>;
}

/**
 * Takes the directory of a local cluster for this process alone, and waits for the end of what an earlier one has left.
 * @throws KvError KV_DATA_DIR_LOCKED, KV_DATA_DIR_UNUSABLE
 */
export async function claim(
  paths: DevPaths,
  how: {
    readonly fresh: boolean;
    readonly handle: (request: ControlRequest) => Promise<DevState>;
  },
): Promise<Claim> {
  const { dir, socket, stateFile, lockDir } = paths;
  const running = await askControl(socket, { op: 'status' });
  if (running !== undefined)
    throw taken(dir, `a local cluster runs in ${dir} already (process ${running.pid})`);
  const disk = new LevelDisk(lockDir);
  try {
    mkdirSync(dir, { recursive: true });
    refuseForeign(paths);
    mkdirSync(lockDir, { recursive: true });
    await lock(dir, disk);
    await endLeftovers(readDevState(stateFile)?.nodes ?? []);
    if (how.fresh) await deleteOld(paths);
    const server = await serveControl(socket, how.handle);
    return {
      release: async () => {
        server.close();
        rmSync(socket, { force: true });
        await disk.unlock();
      },
    };
  } catch (error) {
    await disk.unlock();
    throw error instanceof KvError ? error : unusable(dir, error);
  }
}

/** Of two that start at once neither finds the socket of the other: the lock lets one go on. */
async function lock(dir: string, disk: LevelDisk): Promise<void> {
  try {
    await disk.lock();
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    if (error.code === 'KV_DATA_DIR_LOCKED')
      throw taken(dir, `a local cluster is being started or stopped in ${dir}`);
    throw unusable(dir, error.cause);
  }
}

/** A directory with other people's files in it is not ours to use. @throws KvError KV_DATA_DIR_UNUSABLE */
function refuseForeign({ dir, stateFile, socket, lockDir }: DevPaths): void {
  const others = readdirSync(dir).filter((name) => ![socket, lockDir].includes(join(dir, name)));
  if (existsSync(stateFile) || others.length === 0) return;
  throw new KvError(
    'KV_DATA_DIR_UNUSABLE',
    `${dir} has files in it and is no local cluster: give an empty or new directory with --dir`,
  );
}

function taken(dir: string, message: string): KvError {
  const hints = [devHint(dir, 'kv dev status')];
  return new KvError('KV_DATA_DIR_LOCKED', message, { hints });
}

function unusable(dir: string, cause: unknown): KvError {
  const reason = cause instanceof Error ? cause.message : String(cause);
  return new KvError('KV_DATA_DIR_UNUSABLE', `cannot use ${dir}: ${reason}`, { cause });
}

const END_MS = 12_000;
const LOOK_MS = 50;

/**
 * Waits for the end of the nodes that a killed supervisor has left. They notice by themselves that it is gone, but those that
 * are paused must be let go on first.
 */
async function endLeftovers(nodes: readonly DevNode[]): Promise<void> {
  const pids = nodes.flatMap(({ pid }) => (pid !== undefined && letGoOn(pid) ? pid : []));
  const deadlineMs = performance.now() + END_MS;
  while (pids.some(isAlive) && performance.now() < deadlineMs) await sleep(LOOK_MS);
}

/** Deletes what earlier runs made here, and nothing else. @throws KvError KV_DATA_DIR_LOCKED when a node of them still runs */
async function deleteOld({ dir, stateFile }: DevPaths): Promise<void> {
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
