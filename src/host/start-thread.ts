import { createRequire } from 'node:module';
import { Worker, type WorkerOptions } from 'node:worker_threads';

/** Runs the module `name`, which lies beside the module at the URL `beside`, in a new thread. */
export function startThread(
  name: string,
  beside: string,
  given: Pick<WorkerOptions, 'env' | 'workerData'>,
): Worker {
  const options = { env: {}, execArgv: [], ...given };
  if (!beside.endsWith('.ts')) return new Worker(new URL(`${name}.js`, beside), options);
  // Tests and bin/dev.js run from the sources, and a thread does not inherit their loader.
  const loader = JSON.stringify(createRequire(beside).resolve('tsx/esm/api'));
  const entry = JSON.stringify(new URL(`${name}.ts`, beside));
  return new Worker(`require(${loader}).register(); import(${entry});`, { eval: true, ...options });
}
