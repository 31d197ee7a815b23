import type { KvClient } from '../../../src/client/client.js';
import { compareVersions, type Version } from '../../../src/core/version/version.js';
import type { BootedCluster } from '../cluster/booted-cluster.js';

export const HOT_KEY = 'post:9';

/** A successful operation at `quorum`, in virtual time. */
export interface HotOperation {
  readonly kind: 'read' | 'write';
  readonly startMs: number;
  readonly endMs: number;
  /** For a merged write, the version that overwrote it. */
  readonly version: Version | undefined;
}

interface Traffic {
  readonly perSecond: number;
  readonly forMs: number;
  readonly writeShare: number;
}

/** Sends one key's traffic from many clients at random times, whether or not replies arrive. */
export class HotLoad {
  readonly history: HotOperation[] = [];
  readonly failures: unknown[] = [];
  /** The writes that the clients sent, including repeats. */
  writeAttempts = 0;
  readonly #cluster: BootedCluster;
  readonly #clients: readonly KvClient[];

  private constructor(cluster: BootedCluster, clients: number) {
    this.#cluster = cluster;
    const onRequest = ({ kind }: { readonly kind: string }): void => {
      if (kind === 'put') this.writeAttempts += 1;
    };
    this.#clients = Array.from(
      { length: clients },
      (_, i) => cluster.client(`c${i}`, { onRequest }).client,
    );
  }

  /** Connects the clients, and gives the key a value. */
  static async start(cluster: BootedCluster, clients: number): Promise<HotLoad> {
    const load = new HotLoad(cluster, clients);
    await cluster.run(load.#clients[0]!.put(HOT_KEY, 'first'));
    for (let i = 0; i < 3; i++) {
      await cluster.run(Promise.all(load.#clients.map((client) => client.get(HOT_KEY))));
      await cluster.scheduler.advance(10);
    }
    load.writeAttempts = 0;
    return load;
  }

  async run({ perSecond, forMs, writeShare }: Traffic): Promise<void> {
    const { scheduler, random } = this.#cluster;
    const count = Math.round((perSecond * forMs) / 1000);
    let ended = 0;
    for (let i = 0; i < count; i++) {
      const client = this.#clients[random.nextU32() % this.#clients.length]!;
      const isWrite = random.nextFloat() < writeShare;
      scheduler.after(random.nextFloat() * forMs, () => {
        void this.#operate(client, isWrite).finally(() => (ended += 1));
      });
    }
    await this.#cluster.until(() => ended === count);
  }

  /** Lets each client write this often, each time after its last result. */
  async writeInLoops(times: number): Promise<void> {
    const loop = async (client: KvClient): Promise<void> => {
      for (let i = 0; i < times; i++) await this.#operate(client, true);
    };
    await this.#cluster.run(Promise.all(this.#clients.map(loop)));
  }

  /** Runs the traffic, and returns the messages per second that the key's busiest replica received. */
  async replicaRate(traffic: Traffic): Promise<number> {
    const { network } = this.#cluster;
    const counts = new Map(this.#cluster.replicas('n1', HOT_KEY).map((name) => [name, 0]));
    const send = network.send.bind(network);
    network.send = (packet) => {
      const count = counts.get(packet.to.name);
      if (count !== undefined) counts.set(packet.to.name, count + 1);
      send(packet);
    };
    await this.run(traffic);
    network.send = send;
    return (Math.max(...counts.values()) * 1000) / traffic.forMs;
  }

  async #operate(client: KvClient, isWrite: boolean): Promise<void> {
    const { scheduler } = this.#cluster;
    const startMs = scheduler.nowMs();
    try {
      const result = isWrite ? await client.put(HOT_KEY, 'v') : await client.get(HOT_KEY);
      const overwrittenBy = result.kind === 'written' ? result.overwrittenBy : undefined;
      this.history.push({
        kind: isWrite ? 'write' : 'read',
        startMs,
        endMs: scheduler.nowMs(),
        version: overwrittenBy ?? result.version,
      });
    } catch (error) {
      this.failures.push(error);
    }
  }
}

/**
 * Finds the operations that go behind one that ended before they started. A read may return the
 * same version, but a write, or the one that overwrote it, must exceed it.
 */
export function behindEarlier(history: readonly HotOperation[]): readonly HotOperation[] {
  const byEnd = history.toSorted((a, b) => a.endMs - b.endMs);
  let highest: Version | undefined;
  let next = 0;
  return history
    .toSorted((a, b) => a.startMs - b.startMs)
    .filter(({ kind, startMs, version }) => {
      for (; (byEnd[next]?.endMs ?? Infinity) < startMs; next++) {
        const ended = byEnd[next]!.version;
        if (ended && (highest === undefined || compareVersions(ended, highest) > 0))
          highest = ended;
      }
      if (highest === undefined) return false;
      return version === undefined || compareVersions(version, highest) < (kind === 'read' ? 0 : 1);
    });
}
