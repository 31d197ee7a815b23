import type { Config } from '@oclif/core';
import type { KvClient } from '../../client/client.js';
import { isRefusal } from '../../client/cluster/merge-errors.js';
import type { NodeEndpoint } from '../../client/cluster/node-calls.js';
import type { ChangesOptions } from '../../client/feed.js';
import type { ScanOptions } from '../../client/scan.js';
import type { Endpoint } from '../../client/transport.js';
import type { AdminCalls } from '../../core/admin-calls.js';
import { KvError } from '../../core/errors.js';
import type { HotQuery, HotView } from '../../core/hot/hot-views.js';
import type { LatencyQuery, LatencyView } from '../../core/latency/latency-views.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import type { Sibling } from '../../core/operations.js';
import type { TopologyView } from '../../core/rebalance/topology-views.js';
import type { EventView, WatchTick } from '../../core/views/event-views.js';
import type { HintsAction, HintsDone } from '../../core/views/hint-views.js';
import type { JobView, NodeJobs } from '../../core/views/job-views.js';
import type { OwnersView } from '../../core/views/ring-views.js';
import type { StorageView } from '../../core/views/storage-views.js';
import { parseAddress } from '../../host/host-port.js';
import { SystemClock } from '../../host/system-clock.js';
import { formatAddress } from '../../stdx/address.js';
import { assert } from '../../stdx/assert.js';
import type {
  CommandCall,
  KeyChanges,
  KeyPage,
  NodeJobId,
  PlanChange,
  SourceNode,
  TickOptions,
  TickSource,
} from '../../tui/source.js';
import { nodeJobs } from '../../wording/job-progress.js';
import { jobsOfNode } from '../job/job-list.js';
import { fetchOwners } from '../ring/fetch-owners.js';
import { requireOperator, runEmbedded } from './embedded-command.js';
import { FollowedFeed } from './followed-feed.js';

type Connect = (endpoints: readonly Endpoint[], onWarning: (warning: KvError) => void) => KvClient;

/**
 * Feeds the dashboard over gRPC. A request for a specific node may be forwarded, but only that node
 * answers it.
 */
export class DashboardSource implements TickSource {
  readonly #endpoints: readonly Endpoint[];
  readonly #connect: Connect;
  readonly #config: Config | undefined;
  #opened: KvClient | undefined;
  #followed: FollowedFeed | undefined;
  /** A client of the viewed node, for when no endpoint responds. */
  #spare: { readonly address: string; readonly client: KvClient } | undefined;
  /** Index of the first endpoint of the next round. */
  #first = 0;
  readonly #refusal = new AbortController();
  /** Undefined until a node has sent a tick. */
  #clusterId: string | undefined;
  /** The client's latest warning, which is shown as an alert. */
  #warning: KvError | undefined;

  /** Tries `endpoints` in order unless a specific node is requested. `config` has the commands. */
  constructor(endpoints: readonly Endpoint[], connect: Connect, config?: Config) {
    this.#config = config;
    this.#endpoints = endpoints;
    this.#connect = connect;
  }

  /** Aborts with the error if the cluster refuses the first connection, as retrying cannot help. */
  get refused(): AbortSignal {
    return this.#refusal.signal;
  }

  async *watch(options: TickOptions, signal: AbortSignal): AsyncIterable<WatchTick> {
    const { node } = options;
    const candidates = node === undefined ? this.#round(await this.#usable()) : [endpointOf(node)];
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
          this.#clusterId = tick.status.clusterId;
          yield this.#warned(tick);
        }
        return;
      } catch (error) {
        // If an established stream breaks, the dashboard chooses the replacement node.
        if (!(error instanceof KvError) || ticked) throw error;
        errors.push(error);
      }
    }
    const refusal = errors.find(isRefusal);
    if (refusal !== undefined && this.#clusterId === undefined) this.#refusal.abort(refusal);
    throw new KvError('KV_UNREACHABLE', errors.map(({ message }) => message).join('; '));
  }

  async owners(
    key: Uint8Array,
    node: SourceNode | undefined,
    namespace?: string,
  ): Promise<OwnersView> {
    const { view } = await fetchOwners((offline) =>
      this.#query(node, (one, ms) => one.owners(key, { offline, namespace }, ms)),
    );
    return view;
  }

  async namespaces(node: SourceNode | undefined): Promise<readonly string[]> {
    const { namespaces } = await this.#query(node, (one, ms) => one.namespaces(ms));
    return userNamespaces(namespaces).map(({ name }) => name);
  }

  async scan(options: ScanOptions, node: SourceNode | undefined): Promise<KeyPage> {
    const page = await this.#read(node, (client) =>
      client
        .scan({ keysOnly: true, ...options })
        .pages()
        .next(),
    );
    assert(page.done !== true, 'a scan has a page');
    return page.value;
  }

  async changes(options: ChangesOptions, node: SourceNode | undefined): Promise<KeyChanges> {
    return await this.#read(node, async (client) => {
      const last = this.#followed;
      const goesOn = options.cursor !== undefined && options.cursor === last?.cursor;
      if (!goesOn) last?.stop();
      const feed = goesOn ? last : new FollowedFeed(client, options, new SystemClock());
      // A feed that fails is not kept.
      this.#followed = undefined;
      const taken = await feed.take();
      this.#followed = feed;
      return taken;
    });
  }

  async values(
    key: Uint8Array,
    node: SourceNode | undefined,
    namespace: string,
  ): Promise<readonly Sibling[]> {
    const { values } = await this.#read(node, (client) => client.get(key, { namespace }));
    return values.flatMap(({ value, version, expiresAtMs }) =>
      version ? { value, version, expiresAtMs } : [],
    );
  }

  async requireOperator(node: SourceNode | undefined): Promise<void> {
    await this.#read(node, requireOperator);
  }

  async command(call: CommandCall, node: SourceNode | undefined): Promise<boolean> {
    assert(this.#config !== undefined, 'the dashboard has the commands');
    const client = await this.#read(node, (one) => one.describe().then(() => one));
    return await runEmbedded(call, client, this.#config);
  }

  async events(limit: number, node: SourceNode | undefined): Promise<readonly EventView[]> {
    return await this.#query(node, (one, ms) => one.events({ limit }, ms));
  }

  async hot(query: HotQuery, node: SourceNode | undefined): Promise<HotView> {
    return await this.#query(node, (one, ms) => one.hot(query, ms));
  }

  async latency(query: LatencyQuery, node: SourceNode | undefined): Promise<LatencyView> {
    return await this.#query(node, (one, ms) => one.latency(query, ms));
  }

  async storage(node: SourceNode): Promise<StorageView> {
    return await this.#query(node, (one, ms) => one.storage(ms));
  }

  async hints(action: HintsAction, target: string, node: SourceNode): Promise<HintsDone> {
    return await this.#query(node, (one, ms) => one.hints(action, target, ms));
  }

  async topology(node: SourceNode | undefined): Promise<TopologyView> {
    return await this.#query(node, (one, ms) => one.topology(ms));
  }

  async changePlan(change: PlanChange, node: SourceNode | undefined): Promise<TopologyView> {
    const request = { change, checks: 'strict', commit: false, dryRun: false } as const;
    return await this.#query(node, (one, ms) => one.changeTopology(request, ms));
  }

  /** @throws KvError KV_UNREACHABLE if a different node now has that address */
  async jobs(node: SourceNode): Promise<NodeJobs> {
    const jobs = await jobsOfNode(this.#client(), endpointOf(node));
    if (jobs.node === node.name) return jobs;
    throw new KvError('KV_UNREACHABLE', `${jobs.node} now has the address ${node.address}`);
  }

  async cancelJob({ job, kind }: NodeJobId, node: SourceNode): Promise<JobView | undefined> {
    // The id of a storage job names its node, so no other node may get the call.
    await this.jobs(node);
    await this.#query<unknown>(node, async (one, ms) => {
      if (kind === 'repair') return await one.repair({ action: 'cancel', job }, ms);
      if (kind === 'backup') return await one.backup({ action: 'cancel', id: job }, ms);
      if (kind === 'snapshot') return await one.endSnapshot({ id: job }, ms);
      return await one.storageJob({ kind, action: 'stop', range: undefined }, ms);
    });
    return nodeJobs(await this.jobs(node)).find((one) => one.job === job);
  }

  close(): void {
    this.#followed?.stop();
    this.#followed = undefined;
    this.#opened?.close();
    this.#opened = undefined;
    this.#spare?.client.close();
    this.#spare = undefined;
  }

  /** Returns the addresses of the endpoints that may belong to the cluster. @throws KvError */
  async #usable(): Promise<ReadonlySet<string>> {
    try {
      return new Set((await this.#client().usableEndpoints()).map(formatAddress));
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== 'KV_CLUSTER_MISMATCH') throw error;
      if (this.#clusterId === undefined) this.#refusal.abort(error);
      // The next client follows the majority, once there is one.
      this.close();
      throw error;
    }
  }

  #warned(tick: WatchTick): WatchTick {
    const { status } = tick;
    if (this.#warning === undefined) return tick;
    const { code, message, hints } = this.#warning;
    if (status.alerts.some((alert) => alert.code === code)) return tick;
    const alert = { severity: 'warn', code, node: undefined, message, hints } as const;
    return { ...tick, status: { ...status, alerts: [...status.alerts, alert] } };
  }

  /**
   * Yields each usable endpoint once. The next round continues an abandoned one, so unresponsive endpoints
   * cannot starve later ones.
   */
  *#round(usable: ReadonlySet<string>): Iterable<Endpoint> {
    const first = this.#first;
    const round = [...this.#endpoints.slice(first), ...this.#endpoints.slice(0, first)];
    for (const [i, endpoint] of round.entries()) {
      // Retry the endpoint that was interrupted, since it may have had little time, unless it was
      // first in the round.
      this.#first = (first + Math.max(1, i)) % round.length;
      if (usable.has(formatAddress(endpoint))) yield endpoint;
    }
  }

  /** Queries the given node, or the best endpoint by default. @throws KvError */
  async #query<T>(
    node: SourceNode | undefined,
    query: (node: AdminCalls, timeoutMs: number) => Promise<T>,
  ): Promise<T> {
    const client = this.#client();
    const [endpoint] = node === undefined ? await client.usableEndpoints() : [endpointOf(node)];
    if (endpoint === undefined) throw new KvError('KV_UNREACHABLE', 'no known endpoint');
    return await client.askNode(endpoint, query);
  }

  /** Reads through the endpoints, or through the viewed node if they are lost. @throws KvError */
  async #read<T>(node: SourceNode | undefined, read: (client: KvClient) => Promise<T>): Promise<T> {
    try {
      return await read(this.#client());
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== 'KV_UNREACHABLE' || !node) throw error;
    }
    if (this.#spare?.address !== node.address) {
      const { host, port } = endpointOf(node);
      this.#spare?.client.close();
      this.#spare = { address: node.address, client: this.#open([{ host, port }]) };
    }
    const { client } = this.#spare;
    if ((await client.describe()).clusterId === this.#clusterId) return await read(client);
    throw new KvError('KV_CLUSTER_MISMATCH', `${node.address} belongs to another cluster`);
  }

  #client(): KvClient {
    return (this.#opened ??= this.#open(this.#endpoints));
  }

  #open(endpoints: readonly Endpoint[]): KvClient {
    return this.#connect(endpoints, (warning) => (this.#warning = warning));
  }
}

function endpointOf({ name, address }: SourceNode): NodeEndpoint {
  const endpoint = parseAddress(address);
  if ('wanted' in endpoint)
    throw new KvError('KV_UNREACHABLE', `${name} has no usable address: ${address}`);
  return { ...endpoint, node: name };
}
