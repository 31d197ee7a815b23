import { randomUUID } from 'node:crypto';
import type { KvClient } from '../../../src/client/client.js';
import { PipelinedClient } from '../../requests/redis/pipelined-client.js';
import { DataSet } from '../../support/data-set.js';
import { startRealCluster, type RealCluster } from '../../support/real-cluster.js';
import type { Options } from './options.js';

/** The caches must be full before the second half, or their growth would look like a leak. */
const NODE_FLAGS = ['--memory', '256MiB'];
const NAMESPACE = 'sessions';

/** A fresh cluster, and the clients that write new keys to it. */
export class SessionCluster {
  readonly nodes: RealCluster;
  readonly #client: KvClient;
  /** Empty in `lww` mode. */
  readonly #redis: readonly PipelinedClient[];
  readonly #data: DataSet;

  private constructor(nodes: RealCluster, redis: readonly PipelinedClient[], valueBytes: number) {
    this.nodes = nodes;
    this.#client = nodes.client();
    this.#redis = redis;
    this.#data = new DataSet('churn', 1, valueBytes);
  }

  static async start(options: Options): Promise<SessionCluster> {
    const { isSerial, launcher, hintWindowMs, valueBytes } = options;
    const nodeFlags = [...NODE_FLAGS, ...(isSerial ? ['--redis-namespace', NAMESPACE] : [])];
    const nodes = await startRealCluster(options.nodes, launcher, { redis: isSerial, nodeFlags });
    await nodes.kv('cluster', 'settings', '--hint-window', `${hintWindowMs}ms`, '--yes');
    await nodes.kv('namespace', 'create', NAMESPACE, '--mode', isSerial ? 'serial' : 'lww');
    const redis = await Promise.all(nodes.redisPorts.map((port) => PipelinedClient.connect(port)));
    const cluster = new SessionCluster(nodes, redis, valueBytes);
    // The first write opens the cluster, which is no part of the load.
    await cluster.#client.put('opens', '', { namespace: NAMESPACE, timeoutMs: 60_000 });
    return cluster;
  }

  /** Writes a new key of 41 bytes, and returns it. */
  async put(n: number, ttlMs: number): Promise<string> {
    const key = `sess:${randomUUID()}`;
    const value = this.#data.value(n);
    const redis = this.#redis[n % this.#redis.length];
    if (redis === undefined) await this.#client.put(key, value, { ttlMs, namespace: NAMESPACE });
    else await redis.call('SET', key, Buffer.from(value).toString('latin1'), 'PX', String(ttlMs));
    return key;
  }

  /** Whether every owner says that it has no record of the key, not even a tombstone. */
  async isPurged(key: string): Promise<boolean> {
    const { replicas } = await this.#client.owners(key, { namespace: NAMESPACE, offline: false });
    return replicas.every(({ copy }) => copy === 'missing');
  }

  async stop(): Promise<void> {
    for (const redis of this.#redis) redis.close();
    await this.#client.close();
    await this.nodes.stop();
  }
}
