import { KvError } from '../../../src/core/errors.js';
import type { RepairReply, SentCopy } from '../../../src/core/repair/repair-messages.js';
import type { PeerHandler } from '../../../src/env/transport.js';
import type { MeasuredEnv } from '../../../src/measures/thread-sampler.js';
import type { ClusterObserver } from '../../../src/sim/sim-cluster.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import type { ChangingCluster } from '../../support/cluster/changing-cluster.js';

/** Counts what nodes send to each other for plans. */
export class StreamCounter implements ClusterObserver {
  /** Record bytes, by receiver and then by source. */
  readonly #bytes = new Map<string, Map<string, number>>();
  /** Requests for a report, by the node that got them. */
  readonly reports = new Map<string, number>();

  launched(
    { machine }: { readonly machine: { readonly name: string } },
    env: MeasuredEnv,
  ): MeasuredEnv {
    const { transport } = env;
    return {
      ...env,
      transport: {
        start: (handler, hello) => {
          transport.start(this.#counting(machine.name, handler), hello);
        },
        link: (address) => transport.link(address),
        close: () => transport.close(),
      },
    };
  }

  up(): void {
    // Nothing to count.
  }

  failed(): void {
    // Nothing to count.
  }

  /** Record bytes that a node has received from each of the others. */
  sourcesOf(name: string): ReadonlyMap<string, number> {
    return this.#bytes.get(name) ?? new Map();
  }

  bytesTo(name: string): number {
    return [...this.sourcesOf(name).values()].reduce((sum, bytes) => sum + bytes, 0);
  }

  #add(to: string, from: string, bytes: number): void {
    if (bytes === 0) return;
    const sources = this.#bytes.get(to) ?? new Map<string, number>();
    this.#bytes.set(to, sources.set(from, (sources.get(from) ?? 0) + bytes));
  }

  #counting(name: string, handler: PeerHandler): PeerHandler {
    return {
      admit: (remote) => handler.admit(remote),
      data: (from, call, done) => {
        handler.data(from, call, done);
      },
      control: (from, request, remainingMs) => handler.control(from, request, remainingMs),
      refused: (address, error, by) => {
        handler.refused(address, error, by);
      },
      meta: (from, request, remainingMs) => {
        if (request.kind === 'report') this.reports.set(name, (this.reports.get(name) ?? 0) + 1);
        return handler.meta(from, request, remainingMs);
      },
      repair: async (from, request, remainingMs) => {
        const reply = await handler.repair(from, request, remainingMs);
        const { body } = request;
        this.#add(from.name, name, recordBytesIn(reply));
        if (body.kind === 'apply') this.#add(name, from.name, bytesOf(body.copies));
        return reply;
      },
    };
  }
}

function recordBytesIn(reply: RepairReply): number {
  if (reply.kind === 'scanned') return bytesOf(reply.copies);
  if (reply.kind !== 'fetched') return 0;
  return reply.records.reduce((sum, record) => sum + (record?.length ?? 0), 0);
}

function bytesOf(copies: readonly SentCopy[]): number {
  return copies.reduce((sum, { record }) => sum + record.length, 0);
}

const VALUE_BYTES = 10_000;

/** Returns `count` keys in each of `slots` slots. */
export function slotKeys(slots: number, count: number): readonly string[] {
  return Array.from({ length: slots * count }, (_, i) => `{t${i % slots}}${i}`);
}

/** Writes values through n1, many at a time. */
export async function fill(
  cluster: ChangingCluster,
  keys: readonly string[],
  valueBytes = VALUE_BYTES,
): Promise<void> {
  const value = new Uint8Array(valueBytes).fill(120);
  const common = { kind: 'put', namespace: 'default', level: 'all', trace: false, value } as const;
  const put = (key: string): Promise<void> =>
    new Promise((resolve, reject) => {
      const request = { ...common, key: utf8Encode(key), ttlMs: undefined, version: undefined };
      cluster.at('n1').node.execute(request, 2_000, (result) => {
        if (result instanceof KvError) reject(result);
        else resolve();
      });
    });
  for (let at = 0; at < keys.length; at += 100)
    await cluster.run(Promise.all(keys.slice(at, at + 100).map(put)));
}

/** The bytes of the large values on a node. */
export function heldBytes(cluster: ChangingCluster, name: string): number {
  return cluster.keysOn(name).filter((key) => /^\{t\d+\}\d+$/.test(key)).length * VALUE_BYTES;
}

/** Sets the stream limit; undefined for the default. */
export async function limit(cluster: ChangingCluster, bytesPerSecond?: number): Promise<void> {
  await cluster.change('n1', { action: 'limit', bytesPerSecond });
}
