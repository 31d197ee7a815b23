import type { KvClient } from '../client/client.js';
import type { NodeEndpoint } from '../client/node-calls.js';
import type { Endpoint } from '../client/transport.js';
import type { AdminCalls } from '../core/admin-calls.js';
import { KvError } from '../core/errors.js';
import type { EventView, WatchTick } from '../core/views/event-views.js';
import type { HintsAction, HintsDone } from '../core/views/hint-views.js';
import type { RepairAnswer, RepairCall, RepairJobView } from '../core/views/repair-views.js';
import type { OwnersView } from '../core/views/ring-views.js';
import type { TopologyView } from '../core/views/topology-views.js';
import { parseAddress } from '../node/io/config/host-port.js';
import type { PlanChange, SourceNode, TickOptions, TickSource } from '../tui/source.js';

/** Feeds a dashboard over gRPC. A question for a certain node may go through another one, but no other answers in its place. */
export class DashboardSource implements TickSource {
  readonly #endpoints: readonly Endpoint[];
  readonly #connect: (endpoints: readonly Endpoint[]) => KvClient;
  #opened: KvClient | undefined;
  /** Place of the endpoint that the next round begins with. */
  #first = 0;

  /** `endpoints` are asked in turn while no node is wanted by name. */
  constructor(
    endpoints: readonly Endpoint[],
    connect: (endpoints: readonly Endpoint[]) => KvClient,
  ) {
    this.#endpoints = endpoints;
    this.#connect = connect;
  }

  async *watch(options: TickOptions, signal: AbortSignal): AsyncIterable<WatchTick> {
    const candidates = options.node === undefined ? this.#round() : [endpointOf(options.node)];
    const errors: KvError[] = [];
    for (const endpoint of candidates) {
      let ticked = false;
      try {
        for await (const tick of this.#client().watch(
          endpoint,
          { intervalMs: options.intervalMs },
          signal,
        )) {
          ticked = true;
          yield tick;
        }
        return;
      } catch (error) {
        // A stream that has begun and breaks is the dashboard's to replace, by a node of its choice.
        if (!(error instanceof KvError) || ticked) throw error;
        errors.push(error);
      }
    }
    throw new KvError('KV_UNREACHABLE', errors.map(({ message }) => message).join('; '));
  }

  async owners(key: Uint8Array, node: SourceNode | undefined): Promise<OwnersView> {
    return await this.#ask(node, (one, ms) => one.owners(key, { offline: false }, ms));
  }

  async events(limit: number, node: SourceNode | undefined): Promise<readonly EventView[]> {
    return await this.#ask(node, (one, ms) => one.events({ limit }, ms));
  }

  async hints(action: HintsAction, target: string, node: SourceNode): Promise<HintsDone> {
    return await this.#ask(node, (one, ms) => one.hints(action, target, ms));
  }

  async topology(node: SourceNode | undefined): Promise<TopologyView> {
    return await this.#ask(node, (one, ms) => one.topology(ms));
  }

  async changePlan(change: PlanChange, node: SourceNode | undefined): Promise<TopologyView> {
    const order = { change, checks: 'strict', commit: false, dryRun: false } as const;
    return await this.#ask(node, (one, ms) => one.changeTopology(order, ms));
  }

  async repairs(node: SourceNode): Promise<readonly RepairJobView[]> {
    const { jobs } = await this.#repair(node, { action: 'jobs', job: undefined });
    return jobs;
  }

  async cancelRepair(job: string, node: SourceNode): Promise<RepairJobView | undefined> {
    const { jobs } = await this.#repair(node, { action: 'cancel', job });
    return jobs[0];
  }

  close(): void {
    this.#opened?.close();
    this.#opened = undefined;
  }

  /** Every endpoint once. A round that is given up goes on with the next one, so that those behind silent ones get their time too. */
  *#round(): Iterable<Endpoint> {
    const first = this.#first;
    const round = [...this.#endpoints.slice(first), ...this.#endpoints.slice(0, first)];
    for (const [i, endpoint] of round.entries()) {
      // Whoever is asked when it is given up is asked again, for it may have had but a moment; not so the first.
      this.#first = (first + Math.max(1, i)) % round.length;
      yield endpoint;
    }
  }

  /** @throws KvError KV_UNREACHABLE when another node answers at that address by now */
  async #repair(node: SourceNode, call: RepairCall): Promise<RepairAnswer> {
    const answer = await this.#ask(node, (one, ms) => one.repair(call, ms));
    if (answer.node === node.name) return answer;
    throw new KvError('KV_UNREACHABLE', `${answer.node} answers at ${node.address}`);
  }

  /** Asks one node, which is the first endpoint while none is wanted by name. @throws KvError */
  async #ask<T>(
    node: SourceNode | undefined,
    question: (node: AdminCalls, timeoutMs: number) => Promise<T>,
  ): Promise<T> {
    const endpoint = node === undefined ? this.#endpoints[0] : endpointOf(node);
    if (endpoint === undefined) throw new KvError('KV_UNREACHABLE', 'no endpoint is known');
    return await this.#client().askNode(endpoint, question);
  }

  #client(): KvClient {
    this.#opened ??= this.#connect(this.#endpoints);
    return this.#opened;
  }
}

function endpointOf({ name, address }: SourceNode): NodeEndpoint {
  const endpoint = parseAddress(address);
  if ('wanted' in endpoint)
    throw new KvError('KV_UNREACHABLE', `${name} has no address to connect to: ${address}`);
  return { ...endpoint, node: name };
}
