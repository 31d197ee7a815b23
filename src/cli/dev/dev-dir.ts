import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { KvError } from '../../core/errors.js';
import { parsePath } from '../../node/io/config/paths.js';
import { readVariable } from '../../stdx/variables.js';

/** A Unix socket's path may have 107 bytes; longer ones are cut silently by some systems. */
const SOCKET_PATH_MAX = 100;

/** Where the local cluster keeps its data and its state: `--dir`, else below the XDG state directory. */
export function devDir(
  flag: string | undefined,
  env: Readonly<Record<string, string | undefined>>,
): string {
  if (flag !== undefined) return resolve(flag);
  const state = parsePath(readVariable(env, 'XDG_STATE_HOME') ?? '~/.local/state');
  if (typeof state === 'string') return resolve(state, 'kv', 'dev');
  throw new KvError('KV_USAGE', `XDG_STATE_HOME: ${state.wanted}`);
}

/** Files of a local cluster. */
export interface DevPaths {
  readonly dir: string;
  readonly stateFile: string;
  readonly socket: string;
  readonly supervisorLog: string;
  /** Whoever supervises has the lock in it. */
  readonly lockDir: string;
}

export function devPaths(dir: string): DevPaths {
  const beside = join(dir, 'control.sock');
  const digest = createHash('sha256').update(dir).digest('hex').slice(0, 16);
  const short = join(tmpdir(), `kv-dev-${digest}.sock`);
  return {
    dir,
    stateFile: join(dir, 'state.json'),
    socket: Buffer.byteLength(beside) <= SOCKET_PATH_MAX ? beside : short,
    supervisorLog: join(dir, 'supervisor.log'),
    lockDir: join(dir, 'lock'),
  };
}

/** Files of one node of it. */
export interface NodePaths {
  readonly dataDir: string;
  readonly readyFile: string;
  readonly logFile: string;
}

export function nodePaths(dir: string, name: string): NodePaths {
  return {
    dataDir: join(dir, name, 'data'),
    readyFile: join(dir, name, 'ready.json'),
    logFile: join(dir, name, 'node.log'),
  };
}

/** True when the directory of a node already belongs to a cluster. */
export function hasIdentity(dir: string, name: string): boolean {
  return existsSync(join(nodePaths(dir, name).dataDir, 'identity.json'));
}

/** What the nodes of a local cluster are called: n1, n2 ... */
export function nodeName(number: number): string {
  return `n${number}`;
}

/** The number in the name that `nodeName` has given. */
export function nodeNumber(name: string): number {
  return Number(name.slice(1));
}
