import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { hostname } from 'node:os';
import { isatty } from 'node:tty';
import { KvError } from '../../core/errors.js';
import type { NodeView } from '../../core/views/node-views.js';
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

/** Names this process as `MACHINE-PID`. */
export function processHolder(): Pick<LockParts, 'holder' | 'nonce' | 'hasEnded'> {
  const name = hostname().replace(/\W/g, '-');
  const hash = crc32c(utf8Encode(name)).toString(16);
  const machine = name.length > MACHINE_LENGTH ? name.slice(0, MACHINE_LENGTH - 8) + hash : name;
  return {
    holder: `${machine}-${process.pid}`,
    nonce: randomBytes(2).toString('hex'),
    hasEnded: (holder) => {
      const [, where, pid] = /^(.*)-(\d+)$/.exec(holder) ?? [];
      return where === machine && !isAlive(Number(pid));
    },
  };
}

/**
 * Runs the operator's command for a step, without a shell. Its output goes to standard error, and
 * it keeps the terminal for the prompts of ssh and sudo.
 * @throws KvError KV_RESTART_STOPPED, KV_USAGE; ExitWith after the timeout; the signal's reason
 */
export async function runStepCommand(
  [program = '', ...args]: readonly string[],
  nodes: readonly NodeView[],
  { by, signal, timeoutMs }: Pick<LockParts, 'by' | 'signal' | 'timeoutMs'>,
): Promise<void> {
  signal.throwIfAborted();
  const subject = `the command for ${stepText(nodes, by)}`;
  const env = { ...process.env, ...variablesOf(nodes) };
  const child = spawn(program, args, { env, stdio: [isatty(0) ? 0 : 'ignore', 2, 2] });
  const end = (): void => {
    child.kill();
    setTimeout(() => child.kill('SIGKILL'), KILL_MS).unref();
  };
  const [timer, forget] = [setTimeout(end, timeoutMs), onAbort(signal, end)];
  try {
    await once(child, 'exit');
  } catch (cause) {
    const message = `cannot run ${JSON.stringify(program)} (${(cause as NodeJS.ErrnoException).code ?? ''}): give a program, or sh -c and shell text`;
    throw new KvError('KV_USAGE', message, { cause });
  } finally {
    clearTimeout(timer);
    forget();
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
