import type { Change, ChangesOptions } from '../../../src/client/feed.js';
import type { KvClient } from '../../../src/client/client.js';
import type { NamespaceSpec } from '../../../src/core/metadata/cluster-metadata.js';
import type { NamespaceChange } from '../../../src/core/views/namespace-views.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import type { SimCluster } from '../../../src/sim/sim-cluster.js';
import { defined } from '../defined.js';
import { ScanCluster, collect } from '../scan/scan-cluster.js';

export const SHOP = { namespace: 'shop' } as const;
const DAY_MS = 86_400_000;

/** A cluster with the namespace `shop`, whose change feed is on. */
export class FeedCluster extends ScanCluster {
  static async withFeed(
    size: number,
    spec: Partial<NamespaceSpec> = {},
    prepare?: (cluster: SimCluster) => void,
  ): Promise<FeedCluster> {
    const cluster = new FeedCluster(new Scheduler(eachTurn), 1);
    cluster.startOptions = { vnodes: 4, repairCycleMs: DAY_MS, countsKeys: true };
    prepare?.(cluster);
    await cluster.boot(size);
    await cluster.create(spec);
    await cluster.put('n1', 'opens', 'the cluster');
    return cluster;
  }

  /** A client of all running nodes. */
  get kv(): KvClient {
    return this.via(...this.running().map(({ machine }) => machine.name));
  }

  async create({ mode = 'lww', ...spec }: Partial<NamespaceSpec>): Promise<void> {
    const defaults = { replication: undefined, defaultTtlMs: undefined, changesMs: DAY_MS };
    const defaultLevel = mode === 'serial' ? 'serial' : 'quorum';
    await this.order({
      action: 'create',
      namespace: { name: 'shop', mode, defaultLevel, ...defaults, ...spec },
    });
  }

  async alter(changesMs: number | 'off', changesBytes?: number): Promise<void> {
    const kept = { defaultTtlMs: undefined, defaultLevel: undefined };
    await this.order({ action: 'alter', name: 'shop', changesMs, changesBytes, ...kept });
  }

  async order(change: NamespaceChange): Promise<void> {
    await this.run(this.running()[0]!.node.admin.namespaces.change(change, 5_000));
  }

  /** Writes `count` keys such as `a0`, each with its own name as the value, and returns them sorted. */
  async write(prefix: string, count: number, level?: 'all'): Promise<readonly string[]> {
    const keys = Array.from({ length: count }, (_, i) => `${prefix}${i}`);
    await this.run(
      this.kv.putMany(
        keys.map((key) => [key, key]),
        { level, ...SHOP },
      ),
    );
    return keys.sort();
  }

  /** Returns the cursor of a feed that starts now. */
  mark(options: ChangesOptions = {}): Promise<string> {
    return this.run(this.kv.changes({ ...SHOP, ...options }).ready());
  }

  /** Reads a feed until it has caught up. */
  async read(options: ChangesOptions): Promise<FeedRead> {
    const feed = this.kv.changes({ follow: false, ...SHOP, ...options });
    const changes = await this.run(collect(feed));
    return { changes, keys: changes.map((one) => one.keyText()).sort(), cursor: feed.cursor };
  }

  /** Follows a feed in the background. The list grows as changes arrive. */
  async follow(
    options: ChangesOptions = {},
  ): Promise<{ readonly changes: readonly Change[]; stop(): Promise<string | undefined> }> {
    const stopping = new AbortController();
    const feed = this.kv.changes({ signal: stopping.signal, ...SHOP, ...options });
    const changes: Change[] = [];
    await this.run(feed.ready());
    const ended = (async () => {
      for await (const change of feed) changes.push(change);
    })().catch((error: unknown) => error);
    const stop = async (): Promise<string | undefined> => {
      stopping.abort();
      const error = await this.run(ended);
      if ((error as { code?: string }).code !== 'KV_CANCELLED') throw error;
      return feed.cursor;
    };
    return { changes, stop };
  }

  /** Reads or writes some keys every 20 ms, from shortly before `work` until it ends. */
  async beside<T>(
    { kind, keys = 10, namespace = 'default' }: Load,
    work: () => Promise<T>,
  ): Promise<T> {
    const { kv, scheduler } = this;
    const names = Array.from({ length: keys }, (_, i) => `load${i}`);
    const pairs = names.map((key): [string, string] => [key, 'v']);
    let isOver = false;
    const send = (): void => {
      if (isOver) return;
      void (kind === 'reads' ? kv.getMany(names, { namespace }) : kv.putMany(pairs, { namespace }));
      scheduler.after(20, send);
    };
    send();
    await scheduler.advance(500);
    return await work().finally(() => (isOver = true));
  }

  /** Runs a plan that takes a node out, and waits for its end. */
  async takeOut(name: string, action: 'leave' | 'remove'): Promise<void> {
    if (action === 'remove') await this.lose(name);
    const other = defined(this.running().find(({ machine }) => machine.name !== name)).machine.name;
    await this.change(other, { action, node: name }, { commit: true, checks: 'skip' });
    await this.until(() => this.members(other).includes(`${name} removed`), 120_000);
    if (this.find(name) !== undefined) this.kill(name);
    await this.planEnds();
  }

  async addNode(name: string): Promise<void> {
    const other = this.running()[0]!.machine.name;
    await this.join(name);
    await this.change(other, { action: 'commit' }, { checks: 'skip' });
    await this.until(() => this.members(name).includes(`${name} normal`), 120_000);
    await this.planEnds();
  }
}

interface Load {
  readonly kind: 'reads' | 'writes';
  readonly keys?: number;
  readonly namespace?: string;
}

export interface FeedRead {
  readonly changes: readonly Change[];
  /** Sorted, with repeats. */
  readonly keys: readonly string[];
  readonly cursor: string | undefined;
}
