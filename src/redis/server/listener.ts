import type { Clock } from '../../env/clock.js';
import type { Random } from '../../env/random.js';
import type { SlowLog } from '../../measures/slow-log.js';
import type { LruCache } from '../../stdx/lru-cache.js';
import type { Client } from '../client.js';
import type { KeyCounts } from './key-counts.js';

/** The version that kv reports. Later ones make some of them send commands that kv lacks. */
export const REDIS_VERSION = '7.2.4';

/** The `--redis-` settings that do not concern the socket. */
export interface RedisSettings {
  /** The namespace of database 0, and the stem of the others. */
  readonly namespace: string;
  /** The time that a command has from its start. */
  readonly timeoutMs: number;
  /** Keeps the order of a connection's commands only within each partition. */
  readonly isUnordered: boolean;
}

export interface ListenerAddress {
  readonly host: string;
  readonly port: number;
}

export interface ListenerPeers {
  readonly own: ListenerAddress;
  /** The listeners of this data centre and namespace that take clients, this one included. */
  readonly ready: readonly ListenerAddress[];
}

/** What a listener has done since it started. */
interface ListenerCounts {
  connections: number;
  rejectedConnections: number;
  commands: number;
  errors: number;
}

/** What the commands of one listener share. */
export interface Listener {
  readonly clock: Clock;
  readonly random: Random;
  readonly settings: RedisSettings;
  readonly release: string;
  /** Without peers, a listener names only the address at which it was reached. */
  readonly peers?: (() => ListenerPeers | undefined) | undefined;
  /** The memory of the process. The simulator has none. */
  readonly rssBytes?: (() => number) | undefined;
  /** The record that all ports of the process share. The simulator has none. */
  readonly slow?: SlowLog | undefined;
  readonly keyCounts: KeyCounts;
  readonly runId: string;
  /** Monotonic. */
  readonly startedMs: number;
  readonly counts: ListenerCounts;
  /** The namespace of each database. */
  readonly namespaces: readonly string[];
  /** The open connections. */
  readonly clients: Set<Client>;
  /** The kv cursors of scans that stopped inside one token. */
  readonly cursors: LruCache<string, string>;
}
