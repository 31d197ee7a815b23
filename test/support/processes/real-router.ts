import { rmSync } from 'node:fs';
import type { Endpoint } from '../../../src/client/transport.js';
import type { RouterFacts } from '../../../src/router/io/run-router.js';
import { endpointOf, readyFacts, readyFile } from './real-node.js';
import type { Stage } from './stage.js';
import type { StagedProcess } from './staged-process.js';

/** A router process that is ready. */
export interface RealRouter {
  readonly process: StagedProcess;
  readonly ready: RouterFacts;
  readonly client: Endpoint;
}

/** Starts `kv router`, on free ports unless `flags` has `--listen`, and waits until it is ready. */
export async function startRouter(
  stage: Stage,
  name: string,
  flags: readonly string[],
): Promise<RealRouter> {
  const file = readyFile(stage, name);
  rmSync(file, { force: true });
  const listen = flags.includes('--listen') ? [] : ['--listen', '127.0.0.1:0'];
  const process = stage.kv(['router', '--ready-file', file, ...listen, ...flags]);
  const ready = (await readyFacts(stage, name, process)) as RouterFacts;
  return { process, ready, client: endpointOf(ready.listen) };
}
