import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/** A running cluster of some store, with a client. */
export interface Contender {
  readonly pids: readonly number[];
  /** The CPU seconds of its compilers so far, if they need more than a fixed warm-up. */
  readonly compilerSeconds?: () => number;
  put(key: Uint8Array, value: Uint8Array): Promise<unknown>;
  /** Resolves to whether the key was found. */
  get(key: Uint8Array): Promise<boolean>;
  stop(): Promise<void>;
}

/** A store whose `get` is linearizable. Its `put` only loads the keys. */
export interface SerialContender extends Contender {
  /** Writes a value on the condition that the key exists, and resolves to whether it did. */
  replace(key: Uint8Array, value: Uint8Array): Promise<boolean>;
}

/** A program or client library is missing. The message says how to get it. */
export class NotInstalled extends Error {}

export function needProgram(program: string, advice: string): void {
  if (spawnSync(program, ['--version']).error !== undefined)
    throw new NotInstalled(`${program} is not on the PATH; ${advice}`);
}

/** Loads another store's client library. These are not dependencies, because only this benchmark uses them. */
export function needPackage(name: string): unknown {
  try {
    return createRequire(import.meta.url)(name);
  } catch (cause) {
    const advice = 'run npm install --no-save ioredis cassandra-driver';
    throw new NotInstalled(`the package ${name} cannot be loaded; ${advice}`, { cause });
  }
}

export async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return ports;
}

export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

const START_MS = 240_000;

/** The server processes of one cluster, and their temporary directory. */
export class Servers {
  readonly directory = mkdtempSync(join(tmpdir(), 'kv-peer-'));
  readonly #log = join(this.directory, 'output.log');
  readonly #children: ChildProcess[] = [];

  constructor() {
    process.once('exit', () => {
      for (const child of this.#children) child.kill('SIGKILL');
    });
  }

  get pids(): readonly number[] {
    return this.#children.flatMap(({ pid }) => pid ?? []);
  }

  start(program: string, args: readonly string[]): void {
    const log = openSync(this.#log, 'a');
    this.#children.push(spawn(program, args, { cwd: this.directory, stdio: ['ignore', log, log] }));
    closeSync(log);
  }

  /** Waits until the servers have logged `text` this many times. */
  async logged(text: string, times: number): Promise<void> {
    const deadlineMs = performance.now() + START_MS;
    while (readFileSync(this.#log, 'utf8').split(text).length <= times) {
      if (!this.#children.every(isRunning) || performance.now() > deadlineMs)
        throw new Error(`the servers did not start; see ${this.#log}`);
      await sleep(200);
    }
  }

  async stop(): Promise<void> {
    const running = this.#children.filter(isRunning);
    for (const child of running) child.kill('SIGKILL');
    await Promise.all(running.map((child) => once(child, 'exit')));
    rmSync(this.directory, { recursive: true, force: true });
  }
}

function isRunning({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode === null && signalCode === null;
}
