import { fileURLToPath } from 'node:url';
import { vi } from 'vitest';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import type { ClientConnection } from '../../../src/client/transport.js';
import { KvError } from '../../../src/core/errors.js';

const root = fileURLToPath(new URL('../../..', import.meta.url));

/** What a command said, and how it ended. */
export interface CommandRun {
  readonly stdout: string;
  readonly stderr: string;
  /** Undefined is 0. */
  readonly exit: typeof process.exitCode;
}

/** The class of a command, as far as it is started here. */
interface Runnable {
  run(argv: string[], root: string): Promise<unknown>;
}

interface Surroundings {
  /** What nodes say, whichever is asked; all else is not answered. */
  readonly nodes: Partial<ClientConnection>;
  /** Standard error is a terminal. */
  readonly onTerminal?: boolean;
}

/** Runs a command in this process, its connections answered by the test; the spies go with those of the test. */
export async function runCommand(
  command: Runnable,
  argv: readonly string[],
  { nodes, onTerminal = false }: Surroundings,
): Promise<CommandRun> {
  const connect = vi
    .spyOn(GrpcClientTransport.prototype, 'connect')
    .mockImplementation((endpoint) => ({ ...SILENT, endpoint, ...nodes }));
  const [stdout, stderr] = [listen(process.stdout), listen(process.stderr)];
  const { isTTY } = process.stderr;
  process.stderr.isTTY = onTerminal;
  try {
    await command.run([...argv, '-e', 'n1:7400'], root);
    return { stdout: stdout.said(), stderr: stderr.said(), exit: process.exitCode };
  } finally {
    process.exitCode = undefined;
    process.stderr.isTTY = isTTY;
    for (const spy of [connect, stdout, stderr]) spy.mockRestore();
  }
}

/** Keeps what is written to a stream from it. */
function listen(stream: NodeJS.WriteStream): {
  readonly said: () => string;
  readonly mockRestore: () => void;
} {
  const chunks: string[] = [];
  // What comes second is an encoding or the callback.
  const keep = (chunk: string | Uint8Array, done?: string | (() => void)): boolean => {
    chunks.push(typeof chunk === 'string' ? chunk : Buffer.from(chunk).toString());
    if (typeof done === 'function') done();
    return true;
  };
  const write = vi.spyOn(stream, 'write').mockImplementation(keep);
  return { said: () => chunks.join(''), mockRestore: () => write.mockRestore() };
}

const silent = (): Promise<never> =>
  Promise.reject(new KvError('KV_UNREACHABLE', 'n1:7400: no answer'));

const SILENT: Omit<ClientConnection, 'endpoint'> = {
  state: () => 'ready',
  close: () => undefined,
  operate: (_request, _remainingMs, done) => {
    done(new KvError('KV_UNREACHABLE', 'n1:7400: no answer'));
  },
  watch: () => {
    throw new Error('nobody is to watch');
  },
  ...{ describe: silent, status: silent, ring: silent, repair: silent, owners: silent },
  ...{ gossip: silent, node: silent, events: silent, hints: silent, storage: silent },
  ...{ tombstones: silent, storageJob: silent, namespaces: silent, changeNamespace: silent },
  ...{ topology: silent, changeTopology: silent, drain: silent },
};
