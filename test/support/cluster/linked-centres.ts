import { KvError } from '../../../src/core/errors.js';
import type { NamespaceSpec } from '../../../src/core/metadata/cluster-metadata.js';
import type { ClientResult } from '../../../src/core/operations.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import type { SimCluster } from '../../../src/sim/sim-cluster.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { ChangingCluster } from './changing-cluster.js';

export const EAST = ['n1', 'n2', 'n3'];
export const WEST = ['n4', 'n5', 'n6'];
export const NORTH = ['n7', 'n8', 'n9'];
export const VALUE_BYTES = 10_000;
/** The latency between data centres, in one direction. */
export const LINK_MS = 20;

function centreOf(name: string): string {
  if (EAST.includes(name)) return 'east';
  return WEST.includes(name) ? 'west' : 'north';
}

interface Put {
  readonly namespace?: string;
  readonly level?: string;
  readonly trace?: boolean;
  readonly valueBytes?: number;
}

/** Data centres of three nodes each, which counts the bytes that cross between them. */
export class LinkedCentres extends ChangingCluster {
  /** Extra latency of the messages to and from a node. */
  readonly delaysMs = new Map<string, number>();
  #crossedBytes = 0;

  static async open(size: number, prepare?: (cluster: SimCluster) => void): Promise<LinkedCentres> {
    const cluster = new LinkedCentres(new Scheduler(eachTurn), 7);
    const { network, delaysMs } = cluster;
    const send = network.send.bind(network);
    network.send = (packet) => {
      if (centreOf(packet.from.name) !== centreOf(packet.to.name))
        cluster.#crossedBytes += packet.bytes;
      send(packet);
    };
    network.options = {
      loss: () => 0,
      latencyMs: (from, to) =>
        (centreOf(from) === centreOf(to) ? 0.2 : LINK_MS) +
        (delaysMs.get(from) ?? 0) +
        (delaysMs.get(to) ?? 0),
    };
    cluster.locationOf = (name) => ({ host: name, rack: `rack-${name}`, dc: centreOf(name) });
    cluster.startOptions = { vnodes: 4, repairCycleMs: 3_600_000 };
    prepare?.(cluster);
    await cluster.boot(size);
    await cluster.run(cluster.at('n1').node.metadata.open(5_000));
    await cluster.scheduler.advance(2_000);
    return cluster;
  }

  /** Lets all traffic from one data centre to another share this bandwidth. */
  limitLink(bytesPerMs: number): void {
    const { rules } = this.network;
    const queue = rules.queue.bind(rules);
    rules.queue = ({ from, to, bytes }, nowMs) => {
      const link = { from: centreOf(from), to: centreOf(to), bytes };
      return link.from === link.to ? 0 : queue(link, nowMs, bytesPerMs);
    };
  }

  async create(name: string, spec: Partial<NamespaceSpec>): Promise<void> {
    const defaults = { mode: 'lww', replication: undefined, defaultTtlMs: undefined } as const;
    const defaultLevel = spec.mode === 'serial' ? 'serial' : 'quorum';
    const namespace = { name, defaultLevel, ...defaults, ...spec };
    await this.run(
      this.at('n1').node.admin.namespaces.change({ action: 'create', namespace }, 5_000),
    );
  }

  /** Writes a value of `VALUE_BYTES` through n1. */
  write(key: string, put: Put = {}): Promise<ClientResult | KvError> {
    const { namespace = 'default', level = '', trace = false } = put;
    const value = new Uint8Array(put.valueBytes ?? VALUE_BYTES);
    const fields = { namespace, level, trace, value, ttlMs: undefined, version: undefined };
    return new Promise((resolve) => {
      this.at('n1').node.execute({ kind: 'put', key: utf8Encode(key), ...fields }, 2_000, resolve);
    });
  }

  /** Writes the keys, twenty at a time. @throws KvError if a write fails */
  async writeAll(keys: readonly string[], put: Put = {}): Promise<void> {
    for (let at = 0; at < keys.length; at += 20) {
      const writes = keys.slice(at, at + 20).map((key) => this.write(key, put));
      for (const result of await this.run(Promise.all(writes)))
        if (result instanceof KvError) throw result;
    }
  }

  /** Returns how often each value crossed between data centres during `work`, with all overhead. */
  async copiesDuring(keys: readonly string[], work: () => Promise<void>): Promise<number> {
    const before = this.#crossedBytes;
    await work();
    return (this.#crossedBytes - before) / (keys.length * VALUE_BYTES);
  }

  /** Waits until the nodes store all the keys. */
  async stored(names: readonly string[], keys: readonly string[]): Promise<void> {
    const has = (name: string): boolean => {
      const held = new Set(this.keysOn(name));
      return keys.every((key) => held.has(key));
    };
    for (let waitedMs = 0; !names.every(has); waitedMs += 100) {
      if (waitedMs > 60_000)
        throw new Error(`${names.filter((one) => !has(one)).join()} lack keys`);
      await this.scheduler.advance(100);
    }
  }

  cut(some: readonly string[], others: readonly string[]): void {
    for (const one of some)
      for (const other of others) {
        this.network.cut(one, other);
        this.network.cut(other, one);
      }
  }

  /** Sums a metric over the nodes. */
  total(metric: string, names: readonly string[] = ['n1']): number {
    return names.reduce((sum, name) => sum + this.at(name).metrics.value(metric), 0);
  }
}

export function keysOf(count: number, prefix = 'k'): readonly string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`);
}
