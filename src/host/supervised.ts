import { spawn } from 'node:child_process';
import cluster from 'node:cluster';
import { once } from 'node:events';
import { constants } from 'node:os';
import { fileURLToPath } from 'node:url';
import { oneCoreFlags } from './one-core.js';

/** Whether a supervisor collects the output by replacing `write`, as pm2 does in cluster mode. */
export function isOutputCaptured(): boolean {
  return cluster.isWorker && Object.hasOwn(process.stdout, 'write');
}

/**
 * Under a supervisor that uses `node:cluster`, runs the command in a child and exits with it.
 * Otherwise it returns. A cluster worker cannot have workers of its own, silently shares its ports
 * with other workers, and ends without draining if its supervisor dies.
 */
export async function leaveClusterWorker(): Promise<void> {
  if (!cluster.isWorker) return;
  const launcher = fileURLToPath(new URL('../../bin/run.js', import.meta.url));
  const output = isOutputCaptured() ? 'pipe' : 'inherit';
  const flags = [...process.execArgv, ...oneCoreFlags()];
  // The child stops when its channel closes, so it cannot outlive this process.
  const child = spawn(process.execPath, [...flags, launcher, ...process.argv.slice(2)], {
    stdio: ['ignore', output, output, 'ipc'],
  });
  // `pipe` would stall, because a replaced `write` never reports that it has drained.
  for (const name of ['stdout', 'stderr'] as const)
    child[name]?.setEncoding('utf8').on('data', (text: string) => process[name].write(text));
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(signal, () => child.kill(signal));
  process.once('disconnect', () => child.kill('SIGTERM'));
  await once(child, 'close');
  process.exit(child.exitCode ?? 128 + constants.signals[child.signalCode ?? 'SIGKILL']);
}
