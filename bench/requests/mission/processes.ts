import { fork, type ChildProcess, type Serializable } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';
import { ROOMY_HEAP } from '../../support/roomy-heap.js';
import type { ClientSetup } from './client.js';
import type { Options } from './options.js';

/** Few enough to load at once, and to stay in the page cache. */
const FLOOR_KEYS = 2_000;
/** The floor shows the state of the machine, so it must keep its compiled code while it waits. */
const FLOOR_ARGS = ['--no-memory-reducer'];

/** Holds the bundles, the floor's logs and the backups, until this process ends. */
export const SCRATCH = mkdtempSync(join(tmpdir(), 'kv-mission-'));
process.once('exit', () => rmSync(SCRATCH, { recursive: true, force: true, maxRetries: 5 }));

/** The servers of a store, and the process that sends them load. */
export interface Side {
  readonly servers: { readonly pids: readonly number[] };
  readonly client: ChildProcess;
  /** With `--own-core`. */
  readonly probe?: ChildProcess | undefined;
}

/** Bundles a file of this folder, so that its process has no compiler on its heap. */
function bundled(name: string): string {
  const outfile = join(SCRATCH, `${name}.mjs`);
  const entryPoints = [fileURLToPath(new URL(`${name}.ts`, import.meta.url))];
  buildSync({ entryPoints, outfile, bundle: true, platform: 'node', format: 'esm' });
  return outfile;
}

export async function startClient(
  setup: ClientSetup,
  execArgv = [ROOMY_HEAP],
): Promise<ChildProcess> {
  const client = fork(bundled('client'), { execArgv, serialization: 'advanced' });
  await answer(client, setup);
  return client;
}

export async function startProbe(port: number): Promise<ChildProcess> {
  const probe = fork(bundled('probe'), { execArgv: [ROOMY_HEAP], serialization: 'advanced' });
  await answer(probe, port);
  return probe;
}

export interface Layout {
  readonly nodes: number;
  /** For the clients and the floor. The nodes of kv start as they do for users. */
  readonly v8Flags?: readonly string[];
  /** Called before the processes of a role start. */
  readonly prepare?: (role: 'nodes' | 'client') => void;
}

/** Starts the floor: nodes that do only what a synced quorum needs in Node.js, over HTTP/2. */
export async function startFloor(
  { valueBytes, connections }: Pick<Options, 'valueBytes' | 'connections'>,
  { nodes: length, prepare, v8Flags = [] }: Layout,
): Promise<Side> {
  const file = bundled('floor-node');
  const execArgv = [...v8Flags, ...FLOOR_ARGS];
  prepare?.('nodes');
  const nodes = Array.from({ length }, (_, i) =>
    fork(file, [join(SCRATCH, `n${i + 1}`), String(valueBytes)], { execArgv }),
  );
  prepare?.('client');
  const ports = await Promise.all(nodes.map((node) => answer<number>(node)));
  await Promise.all(nodes.map((node, i) => answer(node, ports.toSpliced(i, 1))));
  const links = Array.from({ length: connections }, () => ports).flat();
  return {
    servers: { pids: nodes.flatMap(({ pid }) => pid ?? []) },
    client: await startClient({ keys: FLOOR_KEYS, valueBytes, store: { ports: links } }, [
      ROOMY_HEAP,
      ...execArgv,
    ]),
  };
}

/** Sends `request`, if there is one, and waits for the child's next message. */
export function answer<T>(child: ChildProcess, request?: Serializable): Promise<T> {
  return new Promise((resolve, reject) => {
    const fail = (): void => reject(new Error('a process of the benchmark has ended'));
    child.once('exit', fail).once('message', (message) => {
      child.off('exit', fail);
      resolve(message as T);
    });
    if (request !== undefined)
      child.send(request, (error) => {
        if (error !== null) fail();
      });
  });
}
