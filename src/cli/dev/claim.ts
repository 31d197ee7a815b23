import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { KvError } from '../../core/errors.js';
import { LevelDisk } from '../../node/io/level/level-disk.js';
import { askControl, serveControl, type ControlRequest } from './control-socket.js';
import type { DevPaths } from './dev-dir.js';
import { devHint } from './dev-hint.js';
import { readDevState, type DevState } from './dev-state.js';
import { deleteOld, endLeftovers } from './leftovers.js';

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
