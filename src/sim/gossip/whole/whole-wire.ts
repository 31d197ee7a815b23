import { KvError } from '../../../core/errors.js';
import type { ControlReply, ControlRequest, Hello } from '../../../core/messages.js';
import type { Clock } from '../../../env/clock.js';
import type { LinkState, PeerAddress, PeerLink } from '../../../env/transport.js';
import { assert } from '../../../stdx/assert.js';
import type { LossModel } from '../loss-model.js';

/** A node that handles control requests. */
export interface ControlHandler {
  readonly hello: Hello;
  control(from: Hello, request: ControlRequest, remainingMs: number): Promise<ControlReply>;
}

interface Call {
  readonly request: ControlRequest;
  readonly remainingMs: number;
}

/**
 * Delivers control requests between nodes as function calls. Connections are always up, so a run
 * measures only the effect of message loss. If a request or its reply is lost, the call fails at
 * its deadline.
 */
export class WholeWire {
  readonly #clock: Clock;
  readonly #lossModel: LossModel;
  readonly #nodes = new Map<string, ControlHandler>();

  constructor(clock: Clock, lossModel: LossModel) {
    this.#clock = clock;
    this.#lossModel = lossModel;
  }

  /** Makes a node reachable at its unique host. */
  listen(host: string, node: ControlHandler): void {
    this.#nodes.set(host, node);
  }

  link(from: Hello, address: PeerAddress): PeerLink {
    return new WholeLink(this, from, address);
  }

  at(host: string): ControlHandler {
    const node = this.#nodes.get(host);
    assert(node !== undefined, `no node listens at ${host}`);
    return node;
  }

  call(from: Hello, to: ControlHandler, { request, remainingMs }: Call): Promise<ControlReply> {
    const deadlineMs = this.#clock.monotonicMs() + remainingMs;
    return new Promise((resolve, reject) => {
      const back = (settle: () => void): void => {
        this.#deliver(deadlineMs, settle, reject);
      };
      this.#deliver(
        deadlineMs,
        () => {
          to.control(from, request, remainingMs).then(
            (reply) => {
              back(() => {
                resolve(reply);
              });
            },
            (error: unknown) => {
              back(() => {
                reject(error instanceof Error ? error : new Error(String(error)));
              });
            },
          );
        },
        reject,
      );
    });
  }

  /** Calls `arrive` on delivery, or `fail` at the deadline if the message is lost or late. */
  #deliver(deadlineMs: number, arrive: () => void, fail: (error: KvError) => void): void {
    const nowMs = this.#clock.monotonicMs();
    const latencyMs = this.#lossModel.latencyMs();
    if (!this.#lossModel.isLost() && nowMs + latencyMs <= deadlineMs) {
      this.#clock.after(latencyMs, arrive);
      return;
    }
    this.#clock.after(Math.max(0, deadlineMs - nowMs), () => {
      fail(new KvError('KV_READ_TIMEOUT', 'the request timed out'));
    });
  }
}

class WholeLink implements PeerLink {
  readonly address: PeerAddress;
  readonly #wire: WholeWire;
  readonly #from: Hello;
  readonly #to: ControlHandler;

  constructor(wire: WholeWire, from: Hello, address: PeerAddress) {
    this.address = address;
    this.#wire = wire;
    this.#from = from;
    this.#to = wire.at(address.host);
  }

  state(): LinkState {
    return 'ready';
  }

  failure(): undefined {
    return undefined;
  }

  remote(): Hello {
    return this.#to.hello;
  }

  roundTripMs(): number | undefined {
    return undefined;
  }

  queuedBytes(): number {
    return 0;
  }

  control(request: ControlRequest, remainingMs: number): Promise<ControlReply> {
    return this.#wire.call(this.#from, this.#to, { request, remainingMs });
  }

  data(): void {
    assert(false, 'this link carries only control requests');
  }

  forward(): void {
    this.data();
  }

  meta(): Promise<never> {
    return Promise.reject(new KvError('KV_NOT_READY', 'this link carries only control requests'));
  }

  repair(): Promise<never> {
    return this.meta();
  }

  close(): void {
    // There is no connection.
  }
}
