import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DEV_STATE_FILE } from '../../host/dev-state.js';
import { adminFiles } from '../security/config-dir.js';

/** The name of every local cluster. */
export const DEV_CLUSTER = 'dev';

/** The name of a local cluster's router, in commands, in its certificate and of its folder. */
export const DEV_ROUTER = 'router';

/** Unix socket paths are limited to 107 bytes, and some systems silently truncate longer ones. */
const SOCKET_PATH_MAX = 100;

/** Files of a local cluster. */
export interface DevPaths {
  readonly dir: string;
  readonly stateFile: string;
  readonly socket: string;
  /** Contains the lock that the supervisor holds. */
  readonly lockDir: string;
  /** The authority of a secure cluster. */
  readonly certsDir: string;
}

export function devPaths(dir: string): DevPaths {
  const beside = join(dir, 'control.sock');
  const digest = createHash('sha256').update(dir).digest('hex').slice(0, 16);
  const short = join(tmpdir(), `kv-dev-${digest}.sock`);
  return {
    dir,
    stateFile: join(dir, DEV_STATE_FILE),
    socket: Buffer.byteLength(beside) <= SOCKET_PATH_MAX ? beside : short,
    lockDir: join(dir, 'lock'),
    certsDir: join(dir, 'certs'),
  };
}

/** Whether the local cluster was created with `--secure`. */
export function isSecure(dir: string): boolean {
  return existsSync(adminFiles(devPaths(dir).certsDir).ca);
}

/** Returns the admin's files if the local cluster is secure. */
export function devLogin(dir: string): Partial<ReturnType<typeof adminFiles>> {
  return isSecure(dir) ? adminFiles(devPaths(dir).certsDir) : {};
}

/** Files of one node or router in a local cluster. */
export interface NodePaths {
  readonly dataDir: string;
  readonly readyFile: string;
  readonly logFile: string;
}

export function nodePaths(dir: string, name: string): NodePaths {
  return {
    dataDir: join(dir, name, 'data'),
    readyFile: join(dir, name, 'ready.json'),
    logFile: join(dir, name, name === DEV_ROUTER ? 'router.log' : 'node.log'),
  };
}

/** Whether a node's directory already belongs to a cluster. */
export function hasIdentity(dir: string, name: string): boolean {
  return existsSync(join(nodePaths(dir, name).dataDir, 'identity.json'));
}

/** Returns the name of a local node: n1, n2, ... */
export function nodeName(number: number): string {
  return `n${number}`;
}

/** The inverse of `nodeName`. */
export function nodeNumber(name: string): number {
  return Number(name.slice(1));
}
