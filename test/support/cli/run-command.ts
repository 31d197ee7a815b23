import { fileURLToPath } from 'node:url';
import { Config } from '@oclif/core';
import { vi } from 'vitest';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import type { ClientConnection } from '../../../src/client/transport.js';
import { KvError } from '../../../src/core/errors.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { nodeAdminCalls } from '../../../src/node/node-admin-calls.js';
import { PROCESS_CALLS } from '../../../src/sim/sim-connection.js';

const config = await Config.load(fileURLToPath(new URL('../../..', import.meta.url)));

/** A command's output and exit code. */
export interface CommandRun {
  readonly stdout: string;
  readonly stderr: string;
  /** Undefined means 0. */
  readonly exit: typeof process.exitCode;
}

/** The part of a command class needed to run it. */
interface Runnable {
  run(argv: string[], loaded: Config): Promise<unknown>;
}

interface Surroundings {
  /** The calls that every node serves. Other calls fail as unreachable. */
  readonly nodes: Partial<ClientConnection> | ((host: string) => Partial<ClientConnection>);
  /** Standard error is a terminal. */
  readonly onTerminal?: boolean;
}

/** Runs a command in this process against stub connections, then restores the spies. */
export async function runCommand(
  command: Runnable,
  argv: readonly string[],
  { nodes, onTerminal = false }: Surroundings,
): Promise<CommandRun> {
  const connect = vi
    .spyOn(GrpcClientTransport.prototype, 'connect')
    .mockImplementation((endpoint) => ({
      ...SILENT,
      endpoint,
      ...(typeof nodes === 'function' ? nodes(endpoint.host) : nodes),
    }));
  const [stdout, stderr] = [listen(process.stdout), listen(process.stderr)];
  const { isTTY } = process.stderr;
  process.stderr.isTTY = onTerminal;
  try {
    await command.run([...argv, '-e', 'n1:7400'], config);
    return { stdout: stdout.output(), stderr: stderr.output(), exit: process.exitCode };
  } finally {
    process.exitCode = undefined;
    process.stderr.isTTY = isTTY;
    for (const spy of [connect, stdout, stderr]) spy.mockRestore();
  }
}

/** Captures writes to a stream instead of printing them. */
function listen(stream: NodeJS.WriteStream): {
  readonly output: () => string;
  readonly mockRestore: () => void;
} {
  const chunks: string[] = [];
  // The second argument is an encoding or the callback.
  const keep = (chunk: string | Uint8Array, done?: string | (() => void)): boolean => {
    chunks.push(typeof chunk === 'string' ? chunk : Buffer.from(chunk).toString());
    if (typeof done === 'function') done();
    return true;
  };
  const write = vi.spyOn(stream, 'write').mockImplementation(keep);
  return { output: () => chunks.join(''), mockRestore: () => write.mockRestore() };
}

const silent = (): Promise<never> =>
  Promise.reject(new KvError('KV_UNREACHABLE', 'n1:7400: no response'));

const SILENT: Omit<ClientConnection, 'endpoint'> = {
  state: () => 'ready',
  close: () => undefined,
  operate: (_request, _remainingMs, done) => {
    done(new KvError('KV_UNREACHABLE', 'n1:7400: no response'));
  },
  ...PROCESS_CALLS,
  ...nodeAdminCalls(silent, new SystemClock()),
};
