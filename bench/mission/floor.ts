import { fork, type ChildProcess, type Serializable } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Load, Rounds, Summary } from './rounds.js';

interface FloorData {
  readonly keys: number;
  readonly valueBytes: number;
}

export interface FloorSetup extends FloorData {
  readonly ports: readonly number[];
  readonly pids: readonly number[];
}

export type FloorCall =
  { readonly name: 'trial' | 'measure'; readonly load: Load } | { readonly name: 'total' };

/**
 * Starts and loads the floor: three nodes and a client that do only what a synced quorum needs in
 * Node.js, over HTTP/2. They end with this process.
 */
export async function startFloor({ keys, valueBytes }: FloorData): Promise<Rounds> {
  const directory = mkdtempSync(join(tmpdir(), 'kv-floor-'));
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
  const nodes = ['n1', 'n2', 'n3'].map((name) =>
    start('floor-node.ts', [join(directory, name), String(keys), String(valueBytes)]),
  );
  const ports = await Promise.all(nodes.map((node) => answer<number>(node)));
  await Promise.all(
    nodes.map((node, i) =>
      answer(
        node,
        ports.filter((port) => port !== ports[i]),
      ),
    ),
  );
  const setup: FloorSetup = {
    keys,
    valueBytes,
    ports,
    pids: nodes.flatMap(({ pid }) => pid ?? []),
  };
  const client = start('floor-client.ts', [JSON.stringify(setup)]);
  await answer(client);
  const call = (message: FloorCall): Promise<Summary> => answer(client, message);
  return {
    trial: (load) => call({ name: 'trial', load }),
    measure: (load) => call({ name: 'measure', load }),
    total: () => call({ name: 'total' }),
  };
}

function start(file: string, args: readonly string[]): ChildProcess {
  return fork(new URL(file, import.meta.url), args, { execArgv: ['--import', 'tsx'] });
}

/** Sends `request`, if there is one, and waits for the child's next message. */
function answer<T>(child: ChildProcess, request?: Serializable): Promise<T> {
  return new Promise((resolve, reject) => {
    const fail = (): void => reject(new Error('a process of the floor has ended'));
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
