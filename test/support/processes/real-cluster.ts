import { KvClient } from '../../../src/client/client.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import { KvError } from '../../../src/core/errors.js';
import type { StatusView } from '../../../src/core/views/status-views.js';
import { startNode, startOtherBuild, type RealNode } from './real-node.js';
import type { Stage } from './stage.js';

const TICK_MS = 100;

/** Node processes of one cluster, by name: n1, n2 ... */
export class RealCluster {
  readonly #stage: Stage;
  /** Flags for every node. */
  readonly #flags: readonly string[];
  readonly #nodes = new Map<string, RealNode>();

  constructor(stage: Stage, flags: readonly string[] = []) {
    this.#flags = flags;
    this.#stage = stage;
  }

  /** Starts `count` nodes, and waits until all agree and see each other up. */
  static async start(
    stage: Stage,
    count: number,
    flags: readonly string[] = [],
  ): Promise<RealCluster> {
    const cluster = new RealCluster(stage, flags);
    const first = await cluster.startNode('n1', ['--init']);
    const others = Array.from({ length: count - 1 }, (_, i) =>
      cluster.startNode(`n${i + 2}`, ['--join', first.ready.listen]),
    );
    await Promise.all(others);
    await cluster.settled();
    return cluster;
  }

  node(name: string): RealNode {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new Error(`${name} was not started`);
    return node;
  }

  /** Starts or restarts a node, on new ports each time. `launcher` selects another build. */
  async startNode(
    name: string,
    extra: readonly string[] = [],
    launcher?: string,
  ): Promise<RealNode> {
    const flags = [...this.#flags, ...extra];
    const node = await (launcher === undefined
      ? startNode(this.#stage, name, flags)
      : startOtherBuild(this.#stage, name, { launcher, flags }));
    this.#nodes.set(name, node);
    return node;
  }

  /** Returns the nodes whose processes are running. */
  running(): readonly RealNode[] {
    return [...this.#nodes.values()].filter(({ process }) => process.running);
  }

  /** Returns the addresses of all running nodes as a value for `-e`. */
  endpoints(): string {
    return this.running()
      .map(({ ready }) => ready.listen)
      .join(',');
  }

  /** A client with a copy of the ring; the caller closes it. */
  client(): KvClient {
    const env = systemEnv();
    const endpoints = this.running().map(({ client }) => client);
    return new KvClient({ ...env, endpoints, transport: new GrpcClientTransport(env) });
  }

  /** Watches the status of the named node until `accept` holds. */
  async until(name: string, accept: (status: StatusView) => boolean): Promise<StatusView> {
    const client = this.client();
    const { client: endpoint } = this.node(name);
    const abort = new AbortController();
    try {
      for await (const { status } of client.watch(endpoint, { intervalMs: TICK_MS }, abort.signal))
        if (accept(status)) return status;
      throw new KvError('KV_UNREACHABLE', `the live view of ${name} ended`);
    } finally {
      abort.abort();
      client.close();
    }
  }

  /** Waits until all running nodes see each other as up and ready, and agree on the ring. */
  async settled(): Promise<void> {
    const count = this.running().length;
    const names = this.running().map(({ ready }) => ready.name);
    const good = ({ ring, nodes }: StatusView): boolean =>
      ring.agreed === count &&
      nodes.filter((node) => node.state === 'up' && node.report?.ready === true).length === count;
    await Promise.all(names.map((name) => this.until(name, good)));
  }
}
