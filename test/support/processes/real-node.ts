import { existsSync, readFileSync, rmSync, watch } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Endpoint } from '../../../src/client/transport.js';
import type { ReadyFacts } from '../../../src/node/io/ready-facts.js';
import type { Stage } from './stage.js';
import type { SpawnOptions, StagedProcess } from './staged-process.js';

/** A start may include the rebuild of a large index. */
const START_MS = 600_000;

/** A node process that is serving. */
export interface RealNode {
  readonly process: StagedProcess;
  readonly ready: ReadyFacts;
  readonly client: Endpoint;
}

interface NodeStart extends Pick<SpawnOptions, 'launcher' | 'env'> {
  readonly flags: readonly string[];
}

/** Starts `kv node start` on free ports, without waiting for it. */
export function spawnNode(
  stage: Stage,
  name: string,
  start: readonly string[] | NodeStart,
): StagedProcess {
  const { flags, ...options } = 'flags' in start ? start : { flags: start };
  rmSync(readyFile(stage, name), { force: true });
  return stage.kv(nodeArguments(stage, name, flags), options);
}

/**
 * Returns the command line for a node. Its data and ready file go in the test directory unless
 * `extra` overrides them.
 */
export function nodeArguments(
  stage: Stage,
  name: string,
  extra: readonly string[],
): readonly string[] {
  const typical = [
    ['--name', name],
    ['--host', name],
    ['--listen', '127.0.0.1:0'],
    ['--data-dir', join(stage.dir, name)],
    ['--ready-file', readyFile(stage, name)],
  ];
  const missing = typical.filter(([flag = '']) => !extra.includes(flag));
  return ['node', 'start', ...missing.flat(), ...extra];
}

/** Starts a node, and waits until it serves and has warmed up. */
export async function startNode(
  stage: Stage,
  name: string,
  extra: readonly string[] = [],
): Promise<RealNode> {
  return await whenReady(stage, name, spawnNode(stage, name, extra));
}

/** Like `startNode`, with the `bin/run.js` of another build. */
export async function startOtherBuild(
  stage: Stage,
  name: string,
  start: NodeStart,
): Promise<RealNode> {
  return await whenReady(stage, name, spawnNode(stage, name, start));
}

/** Waits for the ready file and returns the node. Rejects if the process exits first. */
export async function whenReady(
  stage: Stage,
  name: string,
  process: StagedProcess,
): Promise<RealNode> {
  const ready = (await readyFacts(stage, name, process)) as ReadyFacts;
  return { process, ready, client: endpointOf(ready.listen) };
}

/** Waits for the ready file of a node or router, and parses it. */
export async function readyFacts(
  stage: Stage,
  name: string,
  process: StagedProcess,
): Promise<unknown> {
  const file = readyFile(stage, name);
  const abort = new AbortController();
  const early = process.ended.then(({ code, signal }) => {
    throw new Error(
      `${name} exited with ${signal ?? String(code)}:\n${process.stdout}${process.stderr}`,
    );
  });
  try {
    await Promise.race([appears(file, abort.signal), early]);
  } finally {
    abort.abort();
    early.catch(() => undefined);
  }
  return JSON.parse(readFileSync(file, 'utf8'));
}

export function endpointOf(address: string): Endpoint {
  const [host = '', port = ''] = address.split(':');
  return { host, port: Number(port) };
}

export function readyFile(stage: Stage, name: string): string {
  return join(stage.dir, `${name}.ready`);
}

function appears(file: string, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`${file} did not appear`)), START_MS);
    signal.addEventListener('abort', () => clearTimeout(timer));
    const watcher = watch(dirname(file), { signal }, (_event, name) => {
      if (name === basename(file) && existsSync(file)) resolve();
    });
    // The signal aborts the watcher if the process exits first.
    watcher.on('error', () => undefined);
    if (existsSync(file)) resolve();
  });
}

/** Halves the wait for a dead node to be marked down. A live node may still stall for a second. */
export const FAST_GOSSIP = ['--gossip-interval', '500ms'] as const;
