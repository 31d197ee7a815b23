import type { AdminCalls } from '../core/admin-calls.js';
import { KvError } from '../core/errors.js';
import type { WatchTick } from '../core/views/event-views.js';
import type { Clock } from '../env/clock.js';
import type { AnswerOrder } from './answer-order.js';
import { addressOf, type Connections } from './connections.js';
import { mergeErrors } from './merge-errors.js';
import { NotForwarded, type ClientConnection, type Endpoint } from './transport.js';

/** A node of the cluster, and where it says that clients find it. */
export interface NodeEndpoint extends Endpoint {
  /** Its name or id. */
  readonly node: string;
}

/** What the calls to certain nodes rest on. */
export interface NodeCallsParts {
  readonly clock: Clock;
  readonly connections: Connections;
  readonly order: AnswerOrder;
  /** The connections over which any node may be asked, best first. */
  readonly routes: () => readonly ClientConnection[];
}

/** One way to a node: over a connection to it, or to another node that passes calls on. */
interface Way {
  readonly connection: ClientConnection;
  readonly calls: AdminCalls;
}

/** What a node may take of the time that is left to pass a call on and answer; in the rest another way is tried. */
const FORWARD_SHARE = 0.8;

/**
 * Asks certain nodes through whichever node answers, since the addresses that nodes advertise may not be reachable from here. A node is
 * dialled itself when its name is not known, or when no other node passes calls on to it.
 */
export class NodeCalls {
  readonly #parts: NodeCallsParts;
  /** Ids of nodes by the client address that they advertise. */
  #idByAddress: ReadonlyMap<string, string> = new Map();

  constructor(parts: NodeCallsParts) {
    this.#parts = parts;
  }

  /** The nodes that there are now, by the client address that they advertise. */
  learn(nodes: readonly { readonly address: string; readonly nodeId: string }[]): void {
    const known = new Map<string, string>();
    const shared = new Set<string>();
    for (const { address, nodeId } of nodes) {
      if (known.has(address)) shared.add(address);
      known.set(address, nodeId);
    }
    // Which node is meant by an address that several advertise, only its listener knows.
    for (const address of shared) known.delete(address);
    this.#idByAddress = known;
  }

  /** Asks one node. @throws KvError */
  async ask<T>(
    target: Endpoint | NodeEndpoint,
    question: (node: AdminCalls, timeoutMs: number) => Promise<T>,
    timeoutMs: number,
  ): Promise<T> {
    const { clock, order } = this.#parts;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    const tried = new TriedWays(order);
    for (const way of this.#waysTo(target, tried)) {
      const leftMs = deadlineMs - clock.monotonicMs();
      if (leftMs <= 0) break;
      order.asked(way.connection);
      try {
        const isDirect = way.calls === way.connection;
        const answer = await question(way.calls, isDirect ? leftMs : leftMs * FORWARD_SHARE);
        order.answered(way.connection);
        return answer;
      } catch (error) {
        tried.failed(way, error);
      }
    }
    throw tried.error;
  }

  /** Ticks of one node until `signal` aborts. @throws KvError when the node is not reached, or goes away */
  async *watch(
    target: Endpoint | NodeEndpoint,
    options: { readonly intervalMs: number },
    signal: AbortSignal,
  ): AsyncGenerator<WatchTick, void, undefined> {
    const { order } = this.#parts;
    const tried = new TriedWays(order);
    for (const way of this.#waysTo(target, tried)) {
      let hasTicked = false;
      order.asked(way.connection);
      try {
        for await (const tick of way.calls.watch(options, signal)) {
          if (!hasTicked) order.answered(way.connection);
          hasTicked = true;
          yield tick;
        }
        return;
      } catch (error) {
        // After the first tick the caller decides whether to start again: it has seen a part already.
        if (hasTicked) throw error;
        tried.failed(way, error);
      }
    }
    throw tried.error;
  }

  /** Through the nodes that answer, then directly, and at last through those that keep silent. */
  *#waysTo(target: Endpoint | NodeEndpoint, tried: TriedWays): Generator<Way, void, undefined> {
    const { connections, order, routes } = this.#parts;
    const node = this.#nameOf(target);
    const others = node === undefined ? [] : order.of(routes());
    const forwarding = others.flatMap((connection): Way | [] => {
      const calls = node === undefined ? undefined : connection.through?.(node);
      return calls === undefined ? [] : { connection, calls };
    });
    const silent = forwarding.filter(({ connection }) => order.isSilent(connection));
    yield* forwarding.filter((way) => !silent.includes(way));
    const direct = connections.to(target);
    if (!tried.lost.has(direct)) yield { connection: direct, calls: direct };
    yield* silent;
  }

  /** Undefined when the node is to be asked at its address: its name is not known, or a plain address is connected already. */
  #nameOf(target: Endpoint | NodeEndpoint): string | undefined {
    if ('node' in target) return target.node;
    const { connections } = this.#parts;
    const direct = connections.to(target);
    return connections.isReady(direct) ? undefined : this.#idByAddress.get(addressOf(target));
  }
}

/** The ways to a node that were of no use. */
class TriedWays {
  readonly #errors: KvError[] = [];
  /** A node of the cluster has not reached the one that was meant, either: this names that node, not only an address. */
  #unreached: KvError | undefined;
  /** Connections over which nobody answered. */
  readonly lost = new Set<ClientConnection>();
  readonly #order: AnswerOrder;

  constructor(order: AnswerOrder) {
    this.#order = order;
  }

  /** The error to throw when every way has failed. */
  get error(): KvError {
    return this.#unreached ?? mergeErrors(this.#errors);
  }

  /** Keeps why a way was of no use. @throws the error when it is what the node itself has to say, or may have done */
  failed({ connection, calls }: Way, error: unknown): void {
    if (!(error instanceof KvError)) throw error;
    const isAnswered = error instanceof NotForwarded ? error.isSound : calls !== connection;
    if (isAnswered) {
      this.#order.answered(connection);
    } else {
      this.#order.failed(connection, error);
      this.lost.add(connection);
    }
    if (!(error instanceof NotForwarded)) {
      if (error.code !== 'KV_UNREACHABLE') throw error;
      if (isAnswered) this.#unreached ??= error;
    }
    this.#errors.push(error);
  }
}
