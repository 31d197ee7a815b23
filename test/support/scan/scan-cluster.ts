import type { KvClient } from '../../../src/client/client.js';
import type { ScanOptions, ScanPage } from '../../../src/client/scan.js';
import type { NamespaceSpec } from '../../../src/core/metadata/cluster-metadata.js';
import { repairReplyBytes } from '../../../src/core/repair/repair-size.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import type { PageRequestBody } from '../../../src/core/scan/scan-messages.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import type { PeerLink } from '../../../src/env/transport.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import type { SimCluster } from '../../../src/sim/sim-cluster.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { compareBytes, utf8Encode } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { ChangingCluster } from '../cluster/changing-cluster.js';

/** An empty cluster whose replicas can be made to differ, and which records its scan traffic. */
export class ScanCluster extends ChangingCluster {
  /** The node that receives no writes from its peers. Hints never arrive anywhere. */
  deaf: string | undefined;
  /** The pages that replicas sent to other nodes. */
  readonly sent: { readonly by: string; readonly bytes: number }[] = [];
  /** Runs before a request for a page leaves for a peer. */
  beforePage: ((body: PageRequestBody) => Promise<void>) | undefined;
  #clients = 0;

  static override async of(
    size: number,
    seed = 1,
    prepare?: (cluster: SimCluster) => void,
  ): Promise<ScanCluster> {
    const cluster = new ScanCluster(new Scheduler(eachTurn), seed);
    cluster.startOptions = { vnodes: 4, repairCycleMs: 86_400_000 };
    cluster.observer = {
      launched: (_run, env) => {
        const link = env.transport.link.bind(env.transport);
        env.transport.link = (address) => cluster.#tapped(link(address));
        return env;
      },
      up: () => undefined,
      failed: () => undefined,
    };
    prepare?.(cluster);
    await cluster.boot(size);
    return cluster;
  }

  /** Creates a client that knows only these nodes. */
  via(...names: readonly string[]): KvClient {
    return this.client(`c${this.#clients++}`, {
      endpoints: names.map(clientAddressOf),
      routing: 'any',
    }).client;
  }

  async addNamespace(spec: Partial<NamespaceSpec>): Promise<{ readonly namespace: string }> {
    await createNamespace(this, spec);
    await this.scheduler.advance(100);
    return { namespace: NAMESPACE };
  }

  /** Writes the keys to all replicas. */
  async fill(keys: readonly string[], value = 'v'): Promise<void> {
    await this.run(
      this.via('n1').putMany(
        keys.map((key) => [key, value]),
        { level: 'all' },
      ),
    );
  }

  pages(name: string, options: ScanOptions = {}): Promise<readonly ScanPage[]> {
    return this.run(collect(this.via(name).scan(options).pages()));
  }

  async keys(name: string, options: ScanOptions = {}): Promise<readonly string[]> {
    return (await this.pages(name, options)).flatMap(({ entries }) =>
      entries.map((entry) => entry.keyText()),
    );
  }

  damage(name: string, key: string, how: (record: Uint8Array) => Uint8Array | undefined): void {
    this.machine(name).disk.damage(SHARD_FOLDER, dataKeyOf(key), how);
  }

  failReads(name: string, key: string): void {
    this.machine(name).disk.failReads(SHARD_FOLDER, dataKeyOf(key));
  }

  #tapped(link: PeerLink): PeerLink {
    const [data, repair] = [link.data.bind(link), link.repair.bind(link)];
    const { host } = link.address;
    link.data = (request, remainingMs, done) => {
      if (request.kind === 'write' && (host === this.deaf || request.background === true))
        done({ kind: 'failed', code: 'KV_UNREACHABLE', message: 'cut off' });
      else data(request, remainingMs, done);
    };
    link.repair = async (request, remainingMs) => {
      if (this.beforePage && request.body.kind === 'page') await this.beforePage(request.body);
      const reply = await repair(request, remainingMs);
      if (reply.kind === 'paged') this.sent.push({ by: host, bytes: repairReplyBytes(reply) });
      return reply;
    };
    return link;
  }
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

/** Returns `count` keys in the order of a scan. */
export function keysOf(count: number, prefix = 'k'): readonly string[] {
  const keys = Array.from({ length: count }, (_, i) => `${prefix}${i}`);
  return keys
    .map((key) => ({ key, at: dataKeyOf(key) }))
    .sort((a, b) => compareBytes(a.at, b.at))
    .map(({ key }) => key);
}

function dataKeyOf(text: string): Uint8Array {
  const key = utf8Encode(text);
  return encodeDataKey({ namespace: 1, token: tokenOf(key), key });
}
