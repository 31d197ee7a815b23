import type { ErrorReason } from '../core/error-reasons.js';
import { KvError, refusesIdentity } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type {
  ControlReply,
  ControlRequest,
  DataReply,
  DataRequest,
  Hello,
  MetaReply,
  MetaRequest,
} from '../core/messages.js';
import type { RepairReply, RepairRequest } from '../core/repair/repair-messages.js';
import { repairReplyBytes, repairRequestBytes } from '../core/repair/repair-size.js';
import { requestBodyBytes } from '../core/serial/serial-messages.js';
import type { Timer } from '../env/clock.js';
import {
  refuseOtherNode,
  type DataCall,
  type ForwardCall,
  type LinkFailure,
  type LinkState,
  type PeerAddress,
  type PeerLink,
} from '../env/transport.js';
import { assert } from '../stdx/assert.js';
import { Backoff } from '../stdx/backoff.js';
import { once } from './once.js';
import { PeerExchanges, type Pending, type Send } from './peer-exchanges.js';
import type { SimProcess } from './sim-process.js';
import { SMALL_BYTES, type Connection, type Listener, type SimWire } from './wire.js';

/** A call's payload sizes in bytes, on top of `SMALL_BYTES`. */
interface CallWeight<Reply> {
  readonly sent: number;
  readonly received: (reply: Reply) => number;
}

/** Turns the failure of a data request into a reply. */
function settlingData(done: (reply: DataReply) => void, onEnd: () => void): Pending<DataReply> {
  return {
    respond: (reply) => {
      onEnd();
      done(reply);
    },
    fail: (error) => {
      onEnd();
      const code = error.code === 'KV_READ_TIMEOUT' ? 'timeout' : error.code;
      done({ kind: 'failed', code, message: error.message });
    },
  };
}

/**
 * A `PeerLink` over the simulated network. Each connection exchanges hellos, then carries requests
 * as delayed function calls.
 */
export class SimLink implements PeerLink, Connection {
  readonly address: PeerAddress;
  readonly #network: SimWire;
  readonly #own: Listener;
  readonly #backoff: Backoff;
  readonly #exchanges: PeerExchanges;
  #state: LinkState = 'idle';
  #server: Listener | undefined;
  /** The hello that this side sent when it connected. */
  #sent: Hello | undefined;
  #remote: Hello | undefined;
  #lastError: KvError;
  #brokenSinceMs = 0;
  #roundTripMs: number | undefined;
  #queuedBytes = 0;
  #attempt = 0;
  #redial: Timer | undefined;
  #closed = false;

  constructor(network: SimWire, own: Listener, address: PeerAddress) {
    this.#network = network;
    this.#own = own;
    this.address = address;
    this.#exchanges = new PeerExchanges(own.process);
    this.#lastError = this.#unreachable('not connected');
    this.#backoff = new Backoff(network.random);
  }

  connect(): void {
    if (this.#state === 'idle') this.#dial();
  }

  state(): LinkState {
    return this.#state;
  }

  failure(): LinkFailure | undefined {
    if (this.#state !== 'broken') return undefined;
    return { error: this.#lastError, sinceMs: this.#brokenSinceMs };
  }

  remote(): Hello | undefined {
    return this.#remote;
  }

  roundTripMs(): number | undefined {
    return this.#roundTripMs;
  }

  queuedBytes(): number {
    return this.#queuedBytes;
  }

  data(request: DataRequest, remainingMs: number, done: (reply: DataReply) => void): void {
    this.forward({ request, remainingMs, targets: [] }, done);
  }

  forward({ request, remainingMs, targets }: ForwardCall, done: (reply: DataReply) => void): void {
    const bytes =
      request.key.length +
      (request.kind === 'write' ? request.record.length : 0) +
      (request.kind === 'serial' ? requestBodyBytes(request.body) : 0);
    // An empty queue accepts even a request that exceeds the bound.
    if (this.#queuedBytes > 0 && this.#queuedBytes + bytes > LIMITS.peerQueueBytes) {
      for (const one of [...targets, { done }])
        one.done({
          kind: 'failed',
          code: 'KV_OVERLOADED',
          message: 'the queue to the peer is full',
        });
      return;
    }
    this.#queuedBytes += bytes;
    const leaveQueue = once(() => {
      this.#queuedBytes -= bytes;
    });
    // The targets' requests start first, and travel in the message of the peer's own.
    const carried: (() => void)[] = [];
    for (const forwardTo of [...targets, undefined]) {
      const settle = settlingData(forwardTo?.done ?? done, leaveQueue);
      this.#exchange<DataReply>(remainingMs, settle, (server, pending) => {
        const refusal = refuseOtherNode(this.address, this.#remote);
        if (refusal !== undefined) {
          pending.fail(refusal);
          return;
        }
        carried.push(() => {
          this.#serveData(server, { request, remainingMs, forwardTo }, pending);
        });
        if (forwardTo !== undefined) return;
        this.#send(server, SMALL_BYTES + bytes, () => {
          leaveQueue();
          for (const serve of carried) serve();
        });
      });
    }
  }

  control(request: ControlRequest, remainingMs: number): Promise<ControlReply> {
    const startMs = this.#own.process.monotonicMs();
    return this.#call(remainingMs, async (server) => {
      const reply = await server.handler.control(this.#hello(), request, remainingMs);
      this.#roundTripMs = this.#own.process.monotonicMs() - startMs;
      return reply;
    });
  }

  meta(request: MetaRequest, remainingMs: number): Promise<MetaReply> {
    return this.#call(remainingMs, (server) =>
      this.#expected(server).meta(this.#hello(), request, remainingMs),
    );
  }

  repair(request: RepairRequest, remainingMs: number): Promise<RepairReply> {
    return this.#call(
      remainingMs,
      (server) => this.#expected(server).repair(this.#hello(), request, remainingMs),
      { sent: repairRequestBytes(request), received: repairReplyBytes },
    );
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#redial?.cancel();
    this.#break(this.#unreachable('the link was closed'));
    this.#network.forget(this);
  }

  belongsTo(process: SimProcess): boolean {
    return this.#own.process === process;
  }

  joins(one: string, other: string): boolean {
    const remote = this.#server?.process.name;
    const own = this.#own.process.name;
    return (own === one && remote === other) || (own === other && remote === one);
  }

  resetBy(process: SimProcess): void {
    const server = this.#server;
    if (server?.process !== process) return;
    // The peer's OS sends the reset even though the process is gone.
    const latencyMs = this.#network.latencyMs(process.name, this.#own.process.name);
    this.#own.process.after(latencyMs, () => {
      if (this.#server === server) this.broken('the connection was reset');
    });
  }

  broken(why: string): void {
    this.#own.process.run(() => {
      this.#break(this.#unreachable(why, 'closed'));
    });
  }

  #serveData(server: Listener, call: DataCall, pending: Pending<DataReply>): void {
    server.handler.data(this.#hello(), call, (reply) => {
      const value = reply.kind === 'value' ? reply.record : undefined;
      this.#receive(server, SMALL_BYTES + (value?.length ?? 0), () => {
        pending.respond(reply);
      });
    });
  }

  /** Returns the server's handler, or one that refuses if it is not the expected node. */
  #expected(server: Listener): Pick<Listener['handler'], 'meta' | 'repair'> {
    const refusal = refuseOtherNode(this.address, this.#remote);
    if (refusal === undefined) return server.handler;
    return { meta: () => Promise.reject(refusal), repair: () => Promise.reject(refusal) };
  }

  #send(server: Listener, bytes: number, deliver: () => void): void {
    this.#network.send({ from: this.#own.process, to: server.process, bytes, deliver });
  }

  #receive(server: Listener, bytes: number, deliver: () => void): void {
    this.#network.send({ from: server.process, to: this.#own.process, bytes, deliver });
  }

  #call<Reply>(
    remainingMs: number,
    call: (server: Listener) => Promise<Reply>,
    weight: CallWeight<Reply> = { sent: 0, received: () => 0 },
  ): Promise<Reply> {
    return new Promise((resolve, reject) => {
      this.#exchange<Reply>(remainingMs, { respond: resolve, fail: reject }, (server, pending) => {
        this.#send(server, SMALL_BYTES + weight.sent, () => {
          const back = (deliver: () => void, bytes = 0): void => {
            this.#receive(server, SMALL_BYTES + bytes, deliver);
          };
          call(server).then(
            (reply) => {
              back(() => {
                pending.respond(reply);
              }, weight.received(reply));
            },
            (error: unknown) => {
              // Production reports a bug to the peer. Here it must stop the run instead of looking
              // like a reply.
              if (!(error instanceof KvError)) throw error;
              back(() => {
                if (refusesIdentity(error.code))
                  this.#own.handler.refused(this.address, error, server.hello());
                pending.fail(error);
              });
            },
          );
        });
      });
    });
  }

  #exchange<Reply>(remainingMs: number, settle: Pending<Reply>, send: Send<Reply>): void {
    if (this.#state === 'broken' || this.#closed) {
      settle.fail(this.#lastError);
      return;
    }
    this.#exchanges.begin(this.#server, { remainingMs, settle, send });
    this.connect();
  }

  #dial(): void {
    if (this.#closed) return;
    const attempt = ++this.#attempt;
    if (this.#state === 'idle') this.#state = 'connecting';
    const deadline = this.#own.process.after(LIMITS.dialMs, () => {
      if (attempt === this.#attempt && this.#state !== 'ready')
        this.#break(this.#unreachable('the connection attempt timed out', 'no-response'));
    });
    const server = this.#network.listenerAt(this.address);
    if (server === undefined) {
      deadline.cancel();
      this.#own.process.after(
        this.#network.latencyMs(this.#own.process.name, this.address.host),
        () => {
          if (attempt === this.#attempt)
            this.#break(this.#unreachable('connection refused', 'refused'));
        },
      );
      return;
    }
    const sent = this.#own.hello(this.address);
    this.#sent = sent;
    this.#send(server, SMALL_BYTES, () => {
      const refusal = server.handler.admit(sent);
      const hello = server.hello();
      this.#receive(server, SMALL_BYTES, () => {
        deadline.cancel();
        if (attempt === this.#attempt && !this.#closed) this.#greet(server, hello, refusal);
      });
    });
  }

  #greet(server: Listener, hello: Hello, refusal: KvError | undefined): void {
    if (refusal !== undefined) this.#own.handler.refused(this.address, refusal, hello);
    const problem = refusal ?? this.#own.handler.admit(hello);
    if (problem !== undefined) {
      this.#break(problem);
      return;
    }
    // The peer exited while its hello was in flight, so its OS resets the connection. Otherwise the
    // link would stay ready forever, and hints and repairs over it would never finish.
    if (this.#network.listenerAt(this.address) !== server) {
      this.#break(this.#unreachable('the connection was reset', 'closed'));
      return;
    }
    this.#server = server;
    this.#remote = hello;
    this.#state = 'ready';
    this.#backoff.reset();
    this.#exchanges.startAll(server);
  }

  #break(error: KvError): void {
    if (this.#state !== 'broken') this.#brokenSinceMs = this.#own.process.monotonicMs();
    this.#state = 'broken';
    this.#server = undefined;
    this.#lastError = error;
    this.#attempt += 1;
    this.#exchanges.failAll(error);
    if (!this.#closed) {
      this.#redial = this.#own.redials.after(this.#backoff.nextMs(), () => {
        this.#dial();
      });
    }
  }

  #hello(): Hello {
    assert(this.#sent !== undefined, 'a request follows a hello');
    return this.#sent;
  }

  #unreachable(why: string, reason?: ErrorReason): KvError {
    return new KvError('KV_UNREACHABLE', `${this.address.host}:${this.address.port}: ${why}`, {
      reason,
    });
  }
}
