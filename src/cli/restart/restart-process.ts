import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { isatty } from 'node:tty';
import { KvError } from '../../core/errors.js';
import type { NodeView } from '../../core/views/node-views.js';
import { errorCode } from '../../stdx/as-error.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';
import { onAbort } from '../../stdx/on-abort.js';
import { isAlive } from '../../host/dev-state.js';
import type { LockParts } from './restart-lock.js';
import { stepText } from './restart-steps.js';
import { timedOut } from './survey.js';

/** The time between SIGTERM and SIGKILL. */
const KILL_MS = 5_000;
/** What fits the name of a lock. */
const MACHINE_LENGTH = 20;
/** The position of the start time in `/proc/PID/stat`, counted from the field after the state. */
const START_TIME_FIELD = 18;

/** Names this process as `MACHINE-PID`. */
export function processHolder(): Pick<LockParts, 'holder' | 'nonce' | 'hasEnded' | 'commandOf'> {
  const name = hostname().replace(/\W/g, '-');
  const hash = crc32c(utf8Encode(name)).toString(16);
  const machine = name.length > MACHINE_LENGTH ? name.slice(0, MACHINE_LENGTH - 8) + hash : name;
  return {
    holder: `${machine}-${process.pid}`,
    nonce: randomBytes(2).toString('hex'),
    hasEnded: (holder) => {
      const [, where, pid] = /^(.*)-(\d+)$/.exec(holder) ?? [];
      const isGone = where === machine && processMark(Number(pid)) === undefined;
      // A run that was killed while it started its command has left no process id to check.
      return isGone && readIfThere(commandFile(holder)) !== '';
    },
    commandOf: (holder) => {
      const mark = readIfThere(commandFile(holder)) ?? '';
      const pid = Number.parseInt(mark, 10);
      return pid > 0 && processMark(pid) === mark ? pid : undefined;
    },
  };
}

/** While a run's command is running, this file holds its `processMark`. A killed run leaves it. */
function commandFile(holder: string): string {
  return join(tmpdir(), `kv-restart.${holder}.pid`);
}

/**
 * Identifies a running process: by its id and, on Linux, its start time, because ids are reused.
 * Returns undefined if it has ended, even if no parent has collected it yet.
 */
function processMark(pid: number): string | undefined {
  const stat = readIfThere(`/proc/${pid}/stat`);
  if (stat === undefined) return isAlive(pid) ? String(pid) : undefined;
  const [state, ...fields] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return state === 'Z' ? undefined : `${pid} ${fields[START_TIME_FIELD] ?? ''}`;
}

function readIfThere(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    if (['ENOENT', 'ESRCH', 'EACCES', 'ENOTDIR'].includes(errorCode(error))) return undefined;
    throw error;
  }
}

/** Writes or deletes the file of a command. Returns the code of a failure, which costs only that protection. */
function markCommand(file: string, mark: string | undefined): string | undefined {
  try {
    if (mark === undefined) rmSync(file, { force: true });
    // An empty mark creates a new file, which follows no link that another user has put there.
    else writeFileSync(file, mark, { flag: mark === '' ? 'wx' : 'r+' });
    return undefined;
  } catch (error) {
    return errorCode(error);
  }
}

/**
 * Runs the operator's command for a step, without a shell. Its output goes to standard error, and
 * it keeps the terminal for the prompts of ssh and sudo.
 * @throws KvError KV_RESTART_STOPPED, KV_USAGE; ExitWith after the timeout; the signal's reason
 */
export async function runStepCommand(
  [program = '', ...args]: readonly string[],
  nodes: readonly NodeView[],
  { by, signal, timeoutMs, holder, note }: LockParts,
): Promise<void> {
  signal.throwIfAborted();
  const file = commandFile(holder);
  // The file exists before the command does, because the run may be killed in between.
  const failure = markCommand(file, undefined) ?? markCommand(file, '');
  if (failure !== undefined)
    await note(
      `cannot write ${file} (${failure}): if this run is killed, let its command end first`,
    );
  const subject = `the command for ${stepText(nodes, by)}`;
  const env = { ...process.env, ...variablesOf(nodes) };
  const child = spawn(program, args, { env, stdio: [isatty(0) ? 0 : 'ignore', 2, 2] });
  const mark = child.pid === undefined ? undefined : processMark(child.pid);
  if (failure === undefined) markCommand(file, mark);
  const end = (): void => {
    child.kill();
    setTimeout(() => child.kill('SIGKILL'), KILL_MS).unref();
  };
  const timer = setTimeout(end, timeoutMs);
  const forget = onAbort(signal, end);
  try {
    await once(child, 'exit');
  } catch (cause) {
    const message = `cannot run ${JSON.stringify(program)} (${(cause as NodeJS.ErrnoException).code ?? ''}): give a program, or sh -c and shell text`;
    throw new KvError('KV_USAGE', message, { cause });
  } finally {
    clearTimeout(timer);
    forget();
    markCommand(file, undefined);
  }
  signal.throwIfAborted();
  if (child.killed) throw timedOut(timeoutMs, `${subject} did not finish`);
  if (child.exitCode === 0) return;
  const how = child.signalCode ?? `exit code ${String(child.exitCode)}`;
  throw new KvError('KV_RESTART_STOPPED', `${subject} failed with ${how}`);
}

/** A variable in the singular is unset if the step has several values for it. */
function variablesOf(nodes: readonly NodeView[]): NodeJS.ProcessEnv {
  const all = (field: 'name' | 'host' | 'rack' | 'dc' | 'address'): readonly string[] => [
    ...new Set(nodes.map((node) => node[field])),
  ];
  const only = ([first, second]: readonly string[]) => (second === undefined ? first : undefined);
  return {
    KV_RESTART_NODES: all('name').join(' '),
    KV_RESTART_HOSTS: all('host').join(' '),
    KV_RESTART_ADDRESSES: all('address').join(' '),
    KV_RESTART_NODE: only(all('name')),
    KV_RESTART_HOST: only(all('host')),
    KV_RESTART_RACK: only(all('rack')),
    KV_RESTART_DC: only(all('dc')),
  };
}
