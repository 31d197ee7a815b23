import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { badUsage } from '../core/errors.js';
import { errorCode } from '../stdx/as-error.js';
import { readVariable, type Variables } from '../stdx/variables.js';
import { parseAddress, type HostPort } from './host-port.js';
import { parsePath } from './paths.js';

/** The file in a local cluster's directory that holds its `DevState`. */
export const DEV_STATE_FILE = 'state.json';

export type DevNodeState = 'starting' | 'running' | 'paused' | 'stopped' | 'killed' | 'exited';

/** A node or router of the local cluster. */
export interface DevProcessView {
  readonly name: string;
  /** Undefined if it is not running. */
  readonly pid: number | undefined;
  readonly state: DevNodeState;
  readonly listen: string;
  readonly http: string;
  readonly redis?: string | undefined;
}

export interface DevNode extends DevProcessView {
  readonly peer: string;
}

/** The state that the supervisor publishes in `state.json` and over its socket. */
export interface DevState {
  readonly version: 1;
  readonly dir: string;
  /** The supervisor's process id. */
  readonly pid: number;
  readonly mode: 'foreground' | 'background';
  readonly nodes: readonly DevNode[];
  /** Absent unless the cluster runs with `--router`. */
  readonly router?: DevProcessView | undefined;
  /** Something listened on port 7400 when the cluster started, so that stays the default endpoint. */
  readonly isBesideNode?: boolean | undefined;
}

/** Returns the local cluster's directory: `--dir`, or a path under the XDG state directory. */
export function devDir(flag: string | undefined, env: Variables): string {
  return flag === undefined ? join(stateDir(env), 'dev') : resolve(flag);
}

/** Normally `~/.local/state/kv`. @throws KvError KV_USAGE */
export function stateDir(env: Variables): string {
  const state = parsePath(readVariable(env, 'XDG_STATE_HOME') ?? '~/.local/state');
  if (typeof state === 'string') return resolve(state, 'kv');
  throw badUsage(`XDG_STATE_HOME: ${state.wanted}`);
}

/** Returns the state of the local cluster, if its supervisor is running. */
export function runningDevState(env: Variables): DevState | undefined {
  const state = readDevState(join(devDir(undefined, env), DEV_STATE_FILE));
  return state !== undefined && isAlive(state.pid) ? state : undefined;
}

/** Returns the client addresses of the local cluster's nodes, if its supervisor is running. */
export function devEndpoints(env: Variables, { withRouter = false } = {}): readonly HostPort[] {
  const state = runningDevState(env);
  if (state === undefined) return [];
  const { nodes, router } = state;
  return (withRouter && router ? [...nodes, router] : nodes).flatMap(({ pid, listen }) => {
    const address = parseAddress(listen);
    const reachable = pid !== undefined && isAlive(pid) && !('wanted' in address);
    return reachable ? [address] : [];
  });
}

/** Returns the recorded state, or undefined if it is missing or invalid. */
export function readDevState(file: string): DevState | undefined {
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch {
    // No file: no cluster was started here yet.
    return undefined;
  }
  try {
    const state: unknown = JSON.parse(text);
    return isDevState(state) ? state : undefined;
  } catch {
    // The file is torn. The next supervisor rewrites it.
    return undefined;
  }
}

/** Whether a process with this id exists, regardless of its owner. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return errorCode(error) === 'EPERM';
  }
}

/** Signals the group that a process leads. Returns false if this user has no such group. */
export function signalGroup(pid: number, signal: NodeJS.Signals): boolean {
  try {
    // Zero would name this process's own group, and one every process.
    return pid > 1 && process.kill(-pid, signal);
  } catch {
    return false;
  }
}

function isDevState(value: unknown): value is DevState {
  if (typeof value !== 'object' || value === null) return false;
  return (
    'version' in value &&
    value.version === 1 &&
    'pid' in value &&
    typeof value.pid === 'number' &&
    'nodes' in value &&
    Array.isArray(value.nodes)
  );
}
