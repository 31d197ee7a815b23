import { setTimeout as sleep } from 'node:timers/promises';
import { KvClient } from '../../../src/client/client.js';
import type { SecurityOptions } from '../../../src/client/credentials.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import type { Endpoint } from '../../../src/client/transport.js';
import { KvError } from '../../../src/core/errors.js';
import type { StatusView } from '../../../src/core/views/status-views.js';
import { spawnNode, whenReady, type RealNode } from './real-node.js';
import type { Stage } from './stage.js';
import type { StagedProcess } from './staged-process.js';
import { unusedAddress } from './unused-address.js';

const TICK_MS = 100;
const POLL_MS = 250;
const ANY_PORT = '127.0.0.1:0';

/** Chooses a node's ports for it, so that they are still free when it returns from a stop. */
async function withKeptPorts(flags: readonly string[]): Promise<readonly string[]> {
  const listen = flags.includes('--listen') ? flags[flags.indexOf('--listen') + 1] : ANY_PORT;
  if (listen?.startsWith('127.0.0.1:') !== true) return flags;
  const missing = ['--listen', '--peer-listen', '--http-listen'].filter(
    (flag) => !flags.includes(flag),
  );
  const all = [...flags, ...missing.flatMap((flag) => [flag, ANY_PORT])];
  return await Promise.all(
    all.map(async (word) => (word === ANY_PORT ? await unusedAddress() : word)),
  );
}

/** Node processes of one cluster, by name: n1, n2 ... */
export class RealCluster {
  readonly #stage: Stage;
  /** Flags for every node. */
  readonly #flags: readonly string[];
  readonly #login: SecurityOptions;
  readonly #nodes = new Map<string, RealNode>();

  constructor(stage: Stage, flags: readonly string[] = [], login: SecurityOptions = {}) {
    this.#login = login;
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
    const flags = await withKeptPorts([...this.#flags, ...extra]);
    return await this.adopt(name, spawnNode(this.#stage, name, { flags, launcher }));
  }

  /** Starts a stopped node at its earlier addresses, without waiting for it. */
  respawn(name: string, extra: readonly string[] = [], launcher?: string): StagedProcess {
    const { ready, client } = this.node(name);
    const { listen, peer, http, redis } = ready;
    const addresses = ['--listen', listen, '--peer-listen', peer, '--http-listen', http];
    if (redis !== undefined) addresses.push('--redis-listen', redis);
    const at = this.#flags.indexOf('--redis-listen');
    const shared = at < 0 ? this.#flags : this.#flags.toSpliced(at, 2);
    const flags = [...shared, ...addresses, ...extra];
    const process = spawnNode(this.#stage, name, { flags, launcher });
    this.#nodes.set(name, { process, ready: { ...ready, pid: process.pid }, client });
    return process;
  }

  /** Like `respawn`, but waits until the node has warmed up. */
  async restart(name: string, extra: readonly string[] = [], launcher?: string): Promise<RealNode> {
    return await this.adopt(name, this.respawn(name, extra, launcher));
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
  client(
    endpoints: readonly Endpoint[] = this.running().map(({ client }) => client),
    { direct = true, namespace = 'default' } = {},
  ): KvClient {
    const env = systemEnv();
    return new KvClient({
      ...env,
      endpoints,
      direct,
      namespace,
      transport: new GrpcClientTransport(env, this.#login),
    });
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

  /** Like `settled`, but a node may still be staged or recovering. */
  async agreed(withinMs: number): Promise<void> {
    const deadlineMs = performance.now() + withinMs;
    for (const { ready, client } of this.running())
      for (;;) {
        const why = await this.#disagreement(client);
        if (why === undefined) break;
        if (performance.now() > deadlineMs) throw new Error(`${ready.name} did not settle: ${why}`);
        await sleep(POLL_MS);
      }
  }

  async #disagreement(endpoint: Endpoint): Promise<string | undefined> {
    const names = this.running().map(({ ready }) => ready.name);
    const client = this.client([endpoint]);
    try {
      const { ring, nodes } = await client.askNode(endpoint, (calls, ms) =>
        calls.status(ms, { complete: true }),
      );
      const up = nodes.filter(({ liveness }) => liveness === 'up').map(({ name }) => name);
      const absent = names.find((name) => !up.includes(name));
      if (absent !== undefined) return `it does not see ${absent} up`;
      return ring.agreed < names.length ? 'the nodes do not agree on the ring' : undefined;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      return error.message;
    } finally {
      client.close();
    }
  }

  /** Waits until a node that was spawned on the same stage serves, and adds it. */
  async adopt(name: string, process: StagedProcess): Promise<RealNode> {
    const node = await whenReady(this.#stage, name, process);
    this.#nodes.set(name, node);
    return node;
  }
}
