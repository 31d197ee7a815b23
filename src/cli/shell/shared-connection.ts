import type { KvClient } from '../../client/client.js';
import type { SecurityOptions } from '../../client/credentials.js';
import type { Endpoint } from '../../client/transport.js';
import { ERRORS, expected, KvError } from '../../core/errors.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import { connect, type ClusterOptions } from '../connect.js';
import type { GivenFlags } from '../errors/advice.js';
import type { Destination } from '../security/destination.js';

/** The other nodes that are tried, all at once, when the shell's node fails. */
const SPARES = 6;

/** What the shell was started with. */
export interface ShellStart {
  readonly flags: GivenFlags;
  readonly destination: Destination;
  readonly endpoints: readonly Endpoint[];
  readonly security: SecurityOptions;
  readonly dialTimeoutMs: number | undefined;
  readonly timeoutMs: number | undefined;
  readonly clusterChoice: ClusterOptions['clusterChoice'];
}

/** The client and login that the commands of a shell share. It moves on if its node fails. */
export class SharedConnection {
  readonly start: ShellStart;
  endpoints: readonly Endpoint[];
  described: DescribeView | undefined;
  #client: KvClient | undefined;
  #listener: ClusterOptions = {};

  constructor(start: ShellStart) {
    this.start = start;
    this.endpoints = start.endpoints;
  }

  /** Returns the client, whose warnings now go to `listener`. */
  client(listener: ClusterOptions): KvClient {
    this.#listener = listener;
    return (this.#client ??= this.#open(this.endpoints));
  }

  /** Fails the calls in flight. The next command gets a new client. */
  close(): void {
    this.#client?.close();
    this.#client = undefined;
  }

  /** Completes a command's own connection flags. Two contexts or logins never mix. */
  flagsWith(typed: GivenFlags): GivenFlags {
    if (typed['context'] !== undefined) return typed;
    const { endpoint, context, ca, ...login } = this.start.flags;
    const hasLogin = (typed['user'] ?? typed['cert']) !== undefined;
    return { endpoint, context, ca, ...(hasLogin ? {} : login), ...typed };
  }

  /**
   * Finds a node that responds before a command starts, because a command that has failed cannot
   * safely be repeated. Returns a note if that is another node. If none does, the command reports it.
   * @throws KvError if the shell has never connected, or its login is refused
   */
  async check(listener: ClusterOptions, signal: AbortSignal): Promise<string | undefined> {
    const before = this.described;
    const own = await this.#describe(this.client(listener), this.endpoints).catch(expected);
    signal.throwIfAborted();
    if (!(own instanceof KvError)) return void (this.described = own);
    this.close();
    if (before === undefined || own.row.exit === ERRORS.KV_FORBIDDEN.exit) throw own;
    const tries = [this.start.endpoints, ...sparesIn(before)].map((endpoints) => {
      const client = this.#open(endpoints);
      const found = this.#describe(client, endpoints).then((view) => ({ view, endpoints }));
      return { client, found };
    });
    const next = await Promise.any(tries.map(({ found }) => found)).catch(
      (all: unknown) => void (all as AggregateError).errors.map(expected),
    );
    for (const { client } of tries) client.close();
    signal.throwIfAborted();
    this.endpoints = next?.endpoints ?? this.start.endpoints;
    this.described = next?.view ?? before;
    if (next === undefined || next.view.name === before.name) return undefined;
    return `lost the connection to ${before.name}; now connected to ${next.view.name}`;
  }

  /** Through a tunnel, an advertised address may lead to another cluster. */
  async #describe(client: KvClient, endpoints: readonly Endpoint[]): Promise<DescribeView> {
    const view = await client.describe();
    if (endpoints === this.start.endpoints || view.clusterId === this.described?.clusterId)
      return view;
    throw new KvError('KV_CLUSTER_MISMATCH', `${view.name} belongs to another cluster`);
  }

  #open(endpoints: readonly Endpoint[]): KvClient {
    return connect({
      ...this.start,
      endpoints,
      onWarning: (warning) => this.#listener.onWarning?.(warning),
    });
  }
}

/** Stays behind a router, and in the data centre that local levels count. Prefers other racks. */
function sparesIn(view: DescribeView): readonly (readonly Endpoint[])[] {
  const own = view.nodes.find(({ nodeId }) => nodeId === view.nodeId);
  if (own === undefined || view.routerDc !== undefined) return [];
  const rank = ({ liveness, rack }: typeof own): number =>
    2 * Number(liveness !== 'up') + Number(rack === own.rack);
  return view.nodes
    .filter(({ dc, membership }) => dc === own.dc && membership === 'normal')
    .sort((a, b) => rank(a) - rank(b))
    .slice(0, SPARES)
    .map(({ addressHost, clientPort }) => [{ host: addressHost, port: clientPort }]);
}
