import { KvError } from '../core/errors.js';
import { redisDatabases } from '../core/redis-databases.js';
import type { RedisReport } from '../core/views/node-views.js';
import type { LogIn } from '../env/caller-access.js';
import type { Clock } from '../env/clock.js';
import type { Logger } from '../env/log.js';
import type { Metrics } from '../env/metrics.js';
import type { Random } from '../env/random.js';
import { within } from '../env/within.js';
import type { ThreadSampler } from '../measures/thread-sampler.js';
import { LruCache } from '../stdx/lru-cache.js';
import {
  Connection,
  DRAIN_STARTS_MS,
  type ConnectionContext,
  type RedisSocket,
} from './connection.js';
import { DataCommands } from './data/data-commands.js';
import { DATA_LIMITS, LARGEST_JOB_MS } from './data/data-limits.js';
import type { DataOptions } from './data/job-queues.js';
import { LISTENER_LIMITS } from './listener-limits.js';
import { errorReply } from './reply.js';
import { CommandLookup } from './server/command-lookup.js';
import { KeyCounts } from './server/key-counts.js';
import type { ListenerCommand } from './server/listener-command.js';
import { ListenerMetrics } from './server/listener-metrics.js';
import type { Listener, RedisSettings } from './server/listener.js';

export interface RedisServerParts
  extends Pick<DataOptions, 'prepareScript'>, Pick<Listener, 'peers' | 'rssBytes' | 'slow'> {
  readonly settings: RedisSettings;
  readonly clock: Clock;
  readonly sampler: ThreadSampler;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: Metrics;
  /** The version of kv, for INFO. */
  readonly release: string;
  /** Returns the reason why the node or router takes no clients now. */
  readonly refusal?: (() => KvError | undefined) | undefined;
  /** Further commands without keys. */
  readonly commands?: readonly ListenerCommand[] | undefined;
}

const REMEMBERED_CURSORS = { maxEntries: 4_096 };
/** The time that a draining client has to read its last replies. */
const LAST_READS_MS = 2_000;
const DRAIN_POLL_MS = 100;

/** Serves the Redis protocol on the sockets of one listener. */
export class RedisServer {
  readonly #releaseSampler: () => void;
  readonly #context: ConnectionContext;
  /** They stay here until their sockets have closed. */
  readonly #connections = new Set<Connection>();
  #waiting: (() => void)[] = [];
  #sliceEndMs: number | undefined;
  #drained: PromiseWithResolvers<void> | undefined;

  constructor(parts: RedisServerParts) {
    const { settings, clock, random, release } = parts;
    const log = parts.log.child('redis');
    const listener: Listener = {
      settings,
      clock,
      random,
      release,
      peers: parts.peers,
      rssBytes: parts.rssBytes,
      slow: parts.slow,
      keyCounts: new KeyCounts(clock, log),
      runId: random.bytes(20).toHex(),
      startedMs: clock.monotonicMs(),
      counts: { connections: 0, rejectedConnections: 0, commands: 0, errors: 0 },
      namespaces: redisDatabases(settings.namespace),
      clients: new Set(),
      cursors: new LruCache(REMEMBERED_CURSORS),
    };
    const { pauses } = parts.sampler;
    this.#releaseSampler = parts.sampler.hold();
    this.#context = {
      listener,
      log,
      pauses,
      commands: new CommandLookup(parts.commands ?? []),
      data: new DataCommands({
        ...parts,
        ...settings,
        pauses,
        isDraining: () => this.#drained !== undefined,
      }),
      metrics: new ListenerMetrics(parts.metrics, listener),
      refusal: () => (this.#drained === undefined ? parts.refusal?.() : stopping()),
      later: (run) => this.#later(run),
      isSliceOver: () => this.#isSliceOver(),
      anonymous: new Map(),
      forget: (connection) => {
        this.#connections.delete(connection);
        if (this.#connections.size === 0) this.#drained?.resolve();
      },
    };
  }

  /** How many commands it has run. */
  get commands(): number {
    return this.#context.listener.counts.commands;
  }

  /** The caller passes the socket's input to the connection, and destroys it when the socket closes. */
  accept(socket: RedisSocket, logIn: LogIn): Connection {
    const connection = new Connection(this.#context, socket, logIn);
    this.#connections.add(connection);
    if (this.#context.listener.clients.size > LISTENER_LIMITS.connections && !this.#makeRoom())
      connection.closeWith(errorReply('ERR max number of clients reached'), 'limit');
    return connection;
  }

  /** Describes the listener for `kv status`. */
  report(address: string): RedisReport {
    const { listener, metrics } = this.#context;
    const commandsPerSecond = metrics.rate.perSecond(listener.clock.monotonicMs());
    const { namespace } = listener.settings;
    return { address, connections: listener.clients.size, commandsPerSecond, namespace };
  }

  /** Call it when `refusal` may have changed. A Redis client moves on only if its connection closes. */
  review(): void {
    if (this.#context.refusal() === undefined) return;
    for (const connection of this.#connections) connection.drain('not_ready');
  }

  /** Answers the commands that have arrived, and resolves once all connections are closed. */
  async drain(): Promise<void> {
    const { clock, settings } = this.#context.listener;
    this.#drained ??= Promise.withResolvers();
    this.review();
    const closed = this.#drained.promise;
    const waitFor = async (ms: number): Promise<void> => {
      if (this.#connections.size > 0) await within(clock, ms, closed);
    };
    await waitFor(DRAIN_STARTS_MS + settings.timeoutMs);
    const isBusy = (): boolean => this.#connections.values().some((one) => one.isBusy);
    for (let ms = 0; ms < LARGEST_JOB_MS && isBusy(); ms += DRAIN_POLL_MS)
      await waitFor(DRAIN_POLL_MS);
    await waitFor(LAST_READS_MS);
    this.close();
  }

  /** Closes all connections at once. */
  close(): void {
    this.#releaseSampler();
    for (const connection of this.#connections) connection.destroy();
  }

  /** Closes the connection that has been without a login for longest, if it has had its chance. */
  #makeRoom(): boolean {
    const { anonymous, listener, metrics } = this.#context;
    const [[oldest, sinceMs] = [undefined, Infinity]] = anonymous;
    if (listener.clock.monotonicMs() - sinceMs < LISTENER_LIMITS.loginWhenFullMs) return false;
    metrics.closed('no_login');
    oldest?.destroy();
    return true;
  }

  /** Many pipelines together could make one pass of the event loop so long that it counts as a pause. */
  #isSliceOver(): boolean {
    const nowMs = this.#context.listener.clock.monotonicMs();
    if (this.#sliceEndMs === undefined) {
      this.#sliceEndMs = nowMs + DATA_LIMITS.sliceMs;
      this.#later(() => (this.#sliceEndMs = undefined));
    }
    return nowMs > this.#sliceEndMs;
  }

  #later(run: () => void): void {
    if (this.#waiting.push(run) > 1) return;
    const { clock } = this.#context.listener;
    if (clock.afterReads === undefined) clock.after(0, this.#runWaiting);
    else clock.afterReads(this.#runWaiting);
  }

  readonly #runWaiting = (): void => {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const run of waiting) run();
  };
}

function stopping(): KvError {
  return new KvError('KV_NOT_READY', 'the listener is draining and will stop soon');
}
