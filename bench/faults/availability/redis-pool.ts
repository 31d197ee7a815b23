import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { endpointOf } from '../../../test/support/processes/real-node.js';
import { encode, ReplyDecoder, type Decoded } from '../../../test/support/redis/resp.js';
import type { Server } from './server.js';

const CHECK_INTERVAL_MS = 500;
/** The default of go-redis and redis-py. */
const REPLY_MS = 5_000;

/** A failed call, with the fields of the library's errors. */
export class CallError extends Error {
  readonly code: string;
  readonly outcome: 'not_applied' | 'unknown';

  constructor(code: string, message: string, outcome: CallError['outcome']) {
    super(message);
    this.code = code;
    this.outcome = outcome;
  }
}

/** One pipelined connection. It never sends a command again. */
export class RedisConnection {
  readonly server: Server;
  isReady = false;
  readonly #socket: Socket;
  readonly #waiting: ((reply: Decoded | CallError) => void)[] = [];

  constructor(server: Server) {
    this.server = server;
    const decoder = new ReplyDecoder();
    let cause = 'the listener closed the connection without a reply';
    this.#socket = connect({ noDelay: true, ...endpointOf(server.addresses.redis ?? '') })
      .on('data', (bytes: Buffer) => {
        decoder.add(bytes);
        for (const reply of decoder.replies.splice(0))
          this.#waiting.shift()?.(errorOf(reply) ?? reply);
      })
      .on('error', ({ message }) => (cause = message))
      .on('close', () => {
        for (const settle of this.#waiting.splice(0))
          settle(new CallError('CLOSED', cause, 'unknown'));
      });
  }

  get isOpen(): boolean {
    return this.#socket.readable && this.#socket.writable;
  }

  call(words: readonly string[]): Promise<Decoded> {
    this.#socket.cork();
    this.#socket.write(encode(words), 'latin1');
    process.nextTick(() => this.#socket.uncork());
    return new Promise((resolve, reject) => {
      const timer = setTimeout(
        () => reject(new CallError('NO_REPLY', `no reply in ${REPLY_MS} ms`, 'unknown')),
        REPLY_MS,
      );
      this.#waiting.push((reply) => {
        clearTimeout(timer);
        if (reply instanceof CallError) reject(reply);
        else resolve(reply);
      });
    });
  }
}

function errorOf(reply: Decoded): CallError | undefined {
  if (typeof reply !== 'string' || !reply.startsWith('-')) return undefined;
  const outcome = /^-\w+ KV_\w+ not applied/.test(reply) ? 'not_applied' : 'unknown';
  return new CallError(/KV_\w+/.exec(reply)?.[0] ?? 'ERR', reply.slice(1), outcome);
}

/** Spreads commands over the Redis listeners that pass `/readyz`, as a load balancer does. */
export class RedisPool {
  readonly #servers: ReadonlyMap<string, Server>;
  readonly #connections = new Map<Server, RedisConnection>();
  #turn = 0;

  constructor(servers: ReadonlyMap<string, Server>) {
    this.#servers = servers;
  }

  /** Connects, and repeats the health checks until `signal` aborts. */
  async open(signal: AbortSignal): Promise<void> {
    const running = [...this.#servers.values()].filter(({ process }) => process.running);
    await Promise.all(running.map((server) => this.#check(server)));
    if (!signal.aborted) void sleep(CHECK_INTERVAL_MS).then(() => this.open(signal));
  }

  /** If no listener passes its check, all that are connected take turns. */
  next(): RedisConnection | undefined {
    const open = [...this.#connections.values()].filter(({ isOpen }) => isOpen);
    const ready = open.filter(({ isReady }) => isReady);
    const choices = ready.length > 0 ? ready : open;
    return choices[this.#turn++ % choices.length];
  }

  async #check(server: Server): Promise<void> {
    const isReady = await server.isReady();
    if (isReady && this.#connections.get(server)?.isOpen !== true)
      this.#connections.set(server, new RedisConnection(server));
    const connection = this.#connections.get(server);
    if (connection !== undefined) connection.isReady = isReady;
  }
}
