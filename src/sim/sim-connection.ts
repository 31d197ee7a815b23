import type { ClientConnection, Endpoint } from '../client/transport.js';
import { expected, KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import {
  attemptMsOf,
  isWrite,
  mayWaitForLocks,
  payloadBytes,
  resultValueBytes,
  transactionMs,
  type ClientRequest,
  type ClientResult,
} from '../core/operations.js';
import type { Timer } from '../env/clock.js';
import type { Measures } from '../measures/thread-sampler.js';
import { StarvationGate } from '../node/admission/starvation-gate.js';
import { describeNode, nodeAdminCalls } from '../node/node-admin-calls.js';
import type { KvNode } from '../node/node.js';
import type { Router } from '../router/router.js';
import { assert } from '../stdx/assert.js';
import type { SimNetwork } from './network.js';
import { once } from './once.js';
import type { SimProcess } from './sim-process.js';
import { SMALL_BYTES, type Connection } from './wire.js';

/** The running node or router behind a client connection. */
export type SimTarget =
  | { readonly process: SimProcess; readonly node: KvNode; readonly measures: Measures }
  | { readonly process: SimProcess; readonly router: Router };

/** Called before each request is sent. It may return `lost`, or a listener for the result. */
export type RequestListener = (request: ClientRequest, host: string) => unknown;

export interface SimConnectionParts {
  readonly endpoint: Endpoint;
  readonly process: SimProcess;
  readonly network: SimNetwork;
  /** What currently runs at the endpoint. */
  readonly target: () => SimTarget | undefined;
  readonly onRequest?: RequestListener | undefined;
}

type Done<T> = (result: T | KvError) => void;

/** A request, and the error to report if it gets no response. */
interface Exchange<T> {
  readonly remainingMs: number;
  /** If set, the server shows that it is busy, as in a real session, and a silence this long ends the request. */
  readonly silenceMs?: number | undefined;
  readonly bytes: number;
  /** The error for a timeout or a broken connection. In both cases the request may have arrived. */
  readonly late: (why: string) => KvError;
  readonly serve: (target: SimTarget, reply: Done<T>) => void;
  readonly bytesOf: (result: T) => number;
}

const unserved = (): Promise<never> =>
  Promise.reject(new KvError('KV_USAGE', 'only a real process serves this call'));

/** The admin calls that a node's process serves, and a simulated node therefore lacks. */
export const PROCESS_CALLS = {
  diagnostics: unserved,
  slow: unserved,
  profile: unserved,
  audit: unserved,
  changeAudit: unserved,
};

/** Opens a client's connection over the simulated network: function calls with latency and loss. */
export function simConnection(parts: SimConnectionParts): ClientConnection {
  const channel = new SimChannel(parts);
  const connection: ClientConnection = {
    endpoint: parts.endpoint,
    state: () => channel.state(),
    endsSilence: true,
    heardMs: () => channel.heardMs,
    operate: (request, ms, done) => channel.operate(request, ms, done),
    scan: (request, ms) => channel.call(ms, (target) => serverOf(target).scan(request, ms)),
    changes: (request, ms) => channel.call(ms, (target) => serverOf(target).changes(request, ms)),
    lease: (request, ms) =>
      channel.call(ms, (target) =>
        ('node' in target ? target.node.snapshots : target.router).lease(request, ms),
      ),
    servesDirect: () => channel.servesDirect(),
    routerDc: () => channel.routerDc,
    close: () => channel.close(),
    ...PROCESS_CALLS,
    ...nodeAdminCalls((ms, call) => channel.callNode(ms, call), parts.process),
    describe: (ms, query) =>
      channel.call(ms, (target) =>
        'node' in target
          ? describeNode(target.node, ms, query)
          : target.router.describe((node, leftMs) => node.describe(leftMs, query), ms),
      ),
  };
  channels.set(connection, channel);
  return connection;
}

/** Lets a router pass a call on over its own connection. */
const channels = new WeakMap<ClientConnection, SimChannel>();

function serverOf(target: SimTarget): KvNode | Router {
  return 'node' in target ? target.node : target.router;
}

const gates = new WeakMap<KvNode, StarvationGate>();

/** As on a real port, the operations of a node's clients pass one gate. */
function gateOf(target: SimTarget): Pick<StarvationGate, 'execute'> {
  if (!('node' in target)) return target.router;
  const { node, process, measures } = target;
  const gate =
    gates.get(node) ??
    new StarvationGate({
      clock: process,
      meter: measures.meter,
      isStarved: () => measures.sampler.pauses.isStarved,
      execute: (request, remainingMs, done) => node.execute(request, remainingMs, done),
    });
  gates.set(node, gate);
  return gate;
}

/** Carries a connection's requests and responses. */
class SimChannel implements Connection {
  readonly #parts: SimConnectionParts;
  /** Pending requests and their target processes. */
  readonly #open = new Map<(why: string) => void, SimProcess>();
  #broken = false;
  #closed = false;
  /** The machine that was reached last. A load balancer's address has another name. */
  #remote: string;
  routerDc: string | undefined;
  /** When the server has last shown that it is busy. */
  heardMs = Number.NEGATIVE_INFINITY;
  /** The server of the latest request that may wait for locks, and how many of those it runs. */
  #busy: { readonly server: SimProcess; running: number; timer?: Timer | undefined } | undefined;

  constructor(parts: SimConnectionParts) {
    this.#parts = parts;
    this.#remote = parts.endpoint.host;
    parts.network.register(this);
  }

  state(): 'ready' | 'broken' {
    const target = this.#parts.target();
    return target === undefined || (this.#broken && 'node' in target) ? 'broken' : 'ready';
  }

  servesDirect(): boolean {
    const target = this.#parts.target();
    return target !== undefined && 'node' in target;
  }

  belongsTo(process: SimProcess): boolean {
    return this.#parts.process === process;
  }

  joins(one: string, other: string): boolean {
    const own = this.#parts.process.name;
    const remote = this.#remote;
    return (own === one && remote === other) || (own === other && remote === one);
  }

  resetBy(process: SimProcess): void {
    const { network, process: own } = this.#parts;
    for (const [lose, server] of this.#open) {
      if (server !== process) continue;
      own.after(network.latencyMs(process.name, own.name), () => {
        lose('the connection was reset');
      });
    }
  }

  broken(why: string): void {
    this.#parts.process.run(() => {
      for (const lose of [...this.#open.keys()]) lose(why);
    });
  }

  operate(request: ClientRequest, remainingMs: number, done: Done<ClientResult>): void {
    const fate = this.#parts.onRequest?.(request, this.#parts.endpoint.host);
    const write = isWrite(request);
    const late = (why: string): KvError =>
      write
        ? new KvError('KV_WRITE_TIMEOUT', why, { outcome: 'unknown' })
        : new KvError('KV_READ_TIMEOUT', why);
    const attemptMs = Math.min(remainingMs, attemptMsOf(request));
    const mayWait = mayWaitForLocks(request);
    this.#exchange<ClientResult>(
      {
        remainingMs: mayWait ? remainingMs : attemptMs,
        silenceMs: mayWait ? LIMITS.requestMs + transactionMs(request) : undefined,
        bytes: SMALL_BYTES + payloadBytes(request),
        late,
        serve: (target, reply) => {
          if (fate === 'lost') return;
          const end = mayWait ? this.#showBusy(target.process, reply) : reply;
          gateOf(target).execute(request, attemptMs, end);
        },
        bytesOf: (result) => SMALL_BYTES + (resultValueBytes(result) ?? 0),
      },
      (result) => {
        if (typeof fate === 'function') (fate as Done<ClientResult>)(result);
        done(result);
      },
    );
  }

  /** Signals to the client until the returned function has replied. */
  #showBusy<T>(server: SimProcess, reply: Done<T>): Done<T> {
    const { network, process } = this.#parts;
    if (this.#busy?.server !== server) this.#busy = { server, running: 0 };
    const busy = this.#busy;
    const deliver = (): void => {
      this.heardMs = process.monotonicMs();
    };
    const signal = (): void => {
      busy.timer = busy.running === 0 ? undefined : server.after(LIMITS.busyFrameMs, signal);
      if (busy.running > 0)
        network.send({ from: server, to: process, bytes: SMALL_BYTES, deliver });
    };
    busy.running += 1;
    busy.timer ??= server.after(LIMITS.busyFrameMs, signal);
    return (result) => {
      busy.running -= 1;
      reply(result);
    };
  }

  close(): void {
    this.#closed = true;
    this.#parts.network.forget(this);
  }

  callNode<T>(timeoutMs: number, call: (node: KvNode) => Promise<T>): Promise<T> {
    return this.call(timeoutMs, (target) => {
      if ('node' in target) return call(target.node);
      return target.router.view((connection, leftMs) => {
        const channel = channels.get(connection);
        assert(channel !== undefined, 'a simulated router has simulated connections');
        return channel.callNode(leftMs, call);
      }, timeoutMs);
    });
  }

  call<T>(timeoutMs: number, call: (target: SimTarget) => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#exchange<T>(
        {
          remainingMs: timeoutMs,
          bytes: SMALL_BYTES,
          late: (why) => this.#unreachable(why),
          serve: (target, reply) => {
            call(target).then(reply, (error: unknown) => {
              // A bug must stop the run instead of looking like an error response.
              reply(expected(error));
            });
          },
          bytesOf: () => SMALL_BYTES,
        },
        (result) => {
          if (result instanceof KvError) reject(result);
          else resolve(result);
        },
      );
    });
  }

  #exchange<T>(exchange: Exchange<T>, done: Done<T>): void {
    const { process, network, target: find } = this.#parts;
    const target = find();
    if (target === undefined || this.#closed) {
      this.#broken = true;
      process.after(0, () => {
        done(this.#unreachable('connection refused'));
      });
      return;
    }
    this.#broken = false;
    this.#remote = target.process.name;
    if ('router' in target) this.routerDc = target.router.dc || undefined;
    const finish: Done<T> = (result) => {
      if (!this.#open.delete(lose)) return;
      timer.cancel();
      done(result);
    };
    const lose = (why: string): void => {
      finish(exchange.late(why));
    };
    this.#open.set(lose, target.process);
    const { remainingMs, silenceMs = remainingMs } = exchange;
    const endMs = process.monotonicMs() + remainingMs;
    const check = (): void => {
      const leftMs = Math.min(endMs, this.heardMs + silenceMs) - process.monotonicMs();
      if (leftMs >= 1) timer = process.after(leftMs, check);
      else lose('the node did not respond');
    };
    let timer = process.after(Math.min(remainingMs, silenceMs), check);
    const request = { from: process, to: target.process, bytes: exchange.bytes };
    // A real connection delivers a request once. A second copy could apply a write after the first
    // copy's reply said `not_applied`.
    const serve = once(() => {
      exchange.serve(target, (result) => {
        const bytes = result instanceof KvError ? SMALL_BYTES : exchange.bytesOf(result);
        const deliver = (): void => {
          finish(result);
        };
        network.send({ from: target.process, to: process, bytes, deliver });
      });
    });
    network.send({ deliver: serve, ...request });
  }

  #unreachable(why: string): KvError {
    return new KvError('KV_UNREACHABLE', `${this.#parts.endpoint.host}: ${why}`);
  }
}
