import type { ClientConnection, Endpoint } from '../client/transport.js';
import type { RestoreCalls } from '../core/backup/restore-calls.js';
import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import {
  isWrite,
  payloadBytes,
  resultValueBytes,
  type ClientRequest,
  type ClientResult,
} from '../core/operations.js';
import type { TopologyChangeRequest, TopologyView } from '../core/rebalance/topology-views.js';
import type { RepairResult, RepairCall } from '../core/repair/repair-views.js';
import type { ScanRequest, ScanResult } from '../core/scan/scan-messages.js';
import type { DescribeView } from '../core/views/describe-views.js';
import type { EventView, WatchTick } from '../core/views/event-views.js';
import type { GossipView } from '../core/views/gossip-views.js';
import type { HintsAction, HintsDone } from '../core/views/hint-views.js';
import type {
  NamespaceChange,
  NamespaceChanged,
  NamespacesView,
} from '../core/views/namespace-views.js';
import type { DrainView, NodeDetailView } from '../core/views/node-views.js';
import type { OwnersQuery, OwnersView, RingView } from '../core/views/ring-views.js';
import type { StatusQuery, StatusView } from '../core/views/status-views.js';
import type {
  StorageJobRequest,
  StorageJobView,
  StorageView,
  TombstonesView,
} from '../core/views/storage-views.js';
import type { AdminService } from '../node/admin/admin-service.js';
import type { KvNode } from '../node/node.js';
import type { SimNetwork } from './network.js';
import type { SimProcess } from './sim-process.js';
import { SMALL_BYTES, type Connection } from './wire.js';

/** The running node behind a client connection. */
interface SimTarget {
  readonly process: SimProcess;
  readonly node: KvNode;
}

export interface SimConnectionParts {
  readonly endpoint: Endpoint;
  readonly process: SimProcess;
  readonly network: SimNetwork;
  /** The node currently running at the endpoint. */
  readonly target: () => SimTarget | undefined;
  /** Called before each request is sent. */
  readonly onRequest?: ((request: ClientRequest) => void) | undefined;
}

type Done<T> = (result: T | KvError) => void;

/** A request, and the error to report if it gets no response. */
interface Exchange<T> {
  readonly remainingMs: number;
  readonly bytes: number;
  /** The error for a timeout or a broken connection. In both cases the request may have arrived. */
  readonly late: (why: string) => KvError;
  readonly serve: (target: SimTarget, reply: Done<T>) => void;
  readonly bytesOf: (result: T) => number;
}

/** A client's connection over the simulated network: function calls with latency and loss. */
export class SimConnection implements ClientConnection, Connection {
  readonly endpoint: Endpoint;
  readonly restore: RestoreCalls = {
    mark: (mark, ms) => this.#ask(ms, (_, node) => node.restore.mark(mark, ms)),
    change: (change, ms) => this.#ask(ms, (_, node) => node.restore.change(change, ms)),
    load: (batch, ms) => this.#ask(ms, (_, node) => node.restore.load(batch, ms)),
  };
  readonly #parts: SimConnectionParts;
  /** Pending requests and their target processes. */
  readonly #open = new Map<(why: string) => void, SimProcess>();
  #broken = false;
  #closed = false;

  constructor(parts: SimConnectionParts) {
    this.endpoint = parts.endpoint;
    this.#parts = parts;
    parts.network.register(this);
  }

  state(): 'ready' | 'broken' {
    return this.#broken || this.#parts.target() === undefined ? 'broken' : 'ready';
  }

  belongsTo(process: SimProcess): boolean {
    return this.#parts.process === process;
  }

  joins(one: string, other: string): boolean {
    const own = this.#parts.process.name;
    const remote = this.endpoint.host;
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
    this.#parts.onRequest?.(request);
    const write = isWrite(request);
    const late = (why: string): KvError =>
      write
        ? new KvError('KV_WRITE_TIMEOUT', why, { outcome: 'unknown' })
        : new KvError('KV_READ_TIMEOUT', why);
    this.#exchange<ClientResult>(
      {
        remainingMs,
        bytes: SMALL_BYTES + payloadBytes(request),
        late,
        serve: (target, reply) => {
          target.node.execute(request, remainingMs, reply);
        },
        bytesOf: (result) => SMALL_BYTES + (resultValueBytes(result) ?? 0),
      },
      done,
    );
  }

  scan(request: ScanRequest, timeoutMs: number): Promise<ScanResult> {
    return this.#ask(timeoutMs, (_admin, node) => node.scan(request, timeoutMs));
  }

  describe(timeoutMs: number): Promise<DescribeView> {
    return this.#ask(timeoutMs, async (admin) => admin.describe());
  }

  status(timeoutMs: number, query?: StatusQuery): Promise<StatusView> {
    return this.#ask(timeoutMs, (admin) => admin.status(query));
  }

  ring(options: { readonly all: boolean }, timeoutMs: number): Promise<RingView> {
    return this.#ask(timeoutMs, (admin) => admin.ring(options));
  }

  repair(call: RepairCall, timeoutMs: number): Promise<RepairResult> {
    return this.#ask(timeoutMs, (admin) => admin.repair(call));
  }

  owners(key: Uint8Array, options: OwnersQuery, timeoutMs: number): Promise<OwnersView> {
    return this.#ask(timeoutMs, (admin) => admin.owners(key, options));
  }

  gossip(timeoutMs: number): Promise<GossipView> {
    return this.#ask(timeoutMs, (admin) => admin.gossip());
  }

  node(name: string, timeoutMs: number): Promise<NodeDetailView> {
    return this.#ask(timeoutMs, (admin) => admin.node(name));
  }

  events(options: { readonly limit: number }, timeoutMs: number): Promise<readonly EventView[]> {
    return this.#ask(timeoutMs, async (admin) => admin.events(options));
  }

  hints(action: HintsAction, target: string, timeoutMs: number): Promise<HintsDone> {
    return this.#ask(timeoutMs, (admin) => admin.hints(action, target));
  }

  storage(timeoutMs: number): Promise<StorageView> {
    return this.#ask(timeoutMs, (admin) => admin.upkeep.view());
  }

  tombstones(timeoutMs: number): Promise<TombstonesView> {
    return this.#ask(timeoutMs, (admin) => admin.upkeep.tombstones());
  }

  storageJob(request: StorageJobRequest, timeoutMs: number): Promise<StorageJobView> {
    return this.#ask(timeoutMs, async (admin) => admin.upkeep.job(request));
  }

  namespaces(timeoutMs: number): Promise<NamespacesView> {
    return this.#ask(timeoutMs, async (admin) => admin.namespaces.view());
  }

  drain(drained: boolean, timeoutMs: number): Promise<DrainView> {
    return this.#ask(timeoutMs, async (admin) => admin.drain(drained));
  }

  topology(timeoutMs: number): Promise<TopologyView> {
    return this.#ask(timeoutMs, (admin) => admin.topology.view());
  }

  changeTopology(order: TopologyChangeRequest, timeoutMs: number): Promise<TopologyView> {
    return this.#ask(timeoutMs, (admin) => admin.topology.change(order, timeoutMs));
  }

  changeNamespace(change: NamespaceChange, timeoutMs: number): Promise<NamespaceChanged> {
    return this.#ask(timeoutMs, (admin) => admin.namespaces.change(change, timeoutMs));
  }

  async *watch(
    options: { readonly intervalMs: number },
    signal: AbortSignal,
  ): AsyncIterable<WatchTick> {
    let seen = 0;
    while (!signal.aborted) {
      const tick = await this.#ask(LIMITS.requestMs, (admin) => admin.tick(seen));
      seen = tick.events.at(-1)?.sequence ?? seen;
      yield tick;
      await new Promise<void>((resolve) => {
        this.#parts.process.after(options.intervalMs, resolve);
      });
    }
  }

  close(): void {
    this.#closed = true;
    this.#parts.network.forget(this);
  }

  #ask<T>(
    timeoutMs: number,
    question: (admin: AdminService, node: KvNode) => Promise<T>,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#exchange<T>(
        {
          remainingMs: timeoutMs,
          bytes: SMALL_BYTES,
          late: (why) => this.#unreachable(why),
          serve: (target, reply) => {
            question(target.node.admin, target.node).then(reply, (error: unknown) => {
              // A bug must stop the run instead of looking like an error response.
              if (!(error instanceof KvError)) throw error;
              reply(error);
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
    const finish: Done<T> = (result) => {
      if (!this.#open.delete(lose)) return;
      timer.cancel();
      done(result);
    };
    const lose = (why: string): void => {
      finish(exchange.late(why));
    };
    this.#open.set(lose, target.process);
    const timer = process.after(exchange.remainingMs, () => {
      lose('the node did not respond');
    });
    const request = { from: process, to: target.process, bytes: exchange.bytes };
    const serve = (): void => {
      exchange.serve(target, (result) => {
        const bytes = result instanceof KvError ? SMALL_BYTES : exchange.bytesOf(result);
        const deliver = (): void => {
          finish(result);
        };
        network.send({ from: target.process, to: process, bytes, deliver });
      });
    };
    network.send({ deliver: serve, ...request });
  }

  #unreachable(why: string): KvError {
    return new KvError('KV_UNREACHABLE', `${this.endpoint.host}: ${why}`);
  }
}
