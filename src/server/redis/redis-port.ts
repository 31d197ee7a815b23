import { createServer, type Server } from 'node:net';
import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { RedisReport } from '../../core/views/node-views.js';
import type { LogIn } from '../../env/caller-access.js';
import { pause } from '../../env/pause.js';
import { TaskGroup } from '../../env/task-group.js';
import { isWildcard, type HostPort } from '../../host/host-port.js';
import type { Measures } from '../../measures/thread-sampler.js';
import type { Connection } from '../../redis/connection.js';
import { openScripts } from '../../redis/io/lua-threads.js';
import { serveSocket } from '../../redis/io/serve-socket.js';
import { LISTENER_LIMITS } from '../../redis/listener-limits.js';
import { RedisServer, type RedisServerParts } from '../../redis/redis-server.js';
import { scriptCommand } from '../../redis/scripts/script-command.js';
import type { Scripts } from '../../redis/scripts/scripts.js';
import type { ListenerPeers } from '../../redis/server/listener.js';
import { formatAddress } from '../../stdx/address.js';
import { assert } from '../../stdx/assert.js';
import { listenOn, type ListenerEnv } from '../grpc/grpc-listener.js';
import { rssBytes } from '../process/process-facts.js';
import { TlsAcceptor } from '../tls/tls-acceptor.js';
import type { Inbound } from '../tls/tls-inbound.js';
import type { RedisConfig } from './redis-settings.js';

export interface RedisPortParts
  extends
    Omit<RedisServerParts, 'settings'>,
    Measures,
    Pick<ListenerEnv, 'tls' | 'handshakeFailed'> {
  /** Its `listen` must be set. */
  readonly config: RedisConfig;
  /** Returns the way in which one connection logs in. */
  readonly logIn: (inbound: Inbound) => LogIn;
}

/** What a node knows of the other Redis listeners. A router knows none. */
export interface OtherListeners {
  /** Answers a client in cluster mode. */
  peers(): ListenerPeers;
  /** Whether there are clients in cluster mode, and a ready listener for them. */
  hasStandIn(): boolean;
  /** Call it before closing connections, whose clients then ask other listeners where to go. */
  withdraw(): Promise<void>;
}

/** Connections above the limit that are open long enough to be told so. */
const REFUSED_MAX = 256;
/** The time without a command that shows that clients have moved. */
const QUIET_MS = 1_000;
const EXPIRY_CHECK_MS = 60_000;
/** Finds clients that have vanished. The default of most systems is two hours. */
const KEEPALIVE_MS = 60_000;

/** The Redis port of a node or router. It serves plain and TLS connections. */
export class RedisPort {
  /** Set once a node is in its cluster, if other machines can reach this port. */
  otherListeners: OtherListeners | undefined;
  /** Set once something has asked for `/readyz`, so that there may be a load balancer. */
  isChecked = false;
  readonly #parts: RedisPortParts;
  readonly #scripts: Scripts;
  readonly #server: RedisServer;
  readonly #acceptor: TlsAcceptor;
  readonly #listening: Server;
  readonly #served = new WeakMap<Inbound, Connection>();
  #bound: HostPort;
  /** A `suspended` port takes no new connections while the node refuses clients. `closed` is final. */
  #state: 'open' | 'suspended' | 'resuming' | 'closed' = 'open';
  readonly #tasks: TaskGroup;

  constructor(parts: RedisPortParts) {
    const { listen } = parts.config;
    assert(listen !== undefined, 'a Redis port has an address');
    this.#parts = parts;
    this.#tasks = new TaskGroup(parts.clock);
    this.#bound = listen;
    const scripts = openScripts({ ...parts, log: parts.log.child('redis') });
    this.#scripts = scripts;
    this.#server = new RedisServer({
      ...parts,
      settings: parts.config,
      rssBytes,
      peers: () => this.otherListeners?.peers(),
      prepareScript: (args, client) => scripts.prepare(args, client),
      commands: [scriptCommand(scripts)],
    });
    this.#acceptor = new TlsAcceptor({
      tls: parts.tls,
      protocol: undefined,
      allowsIdle: true,
      idle: {
        afterMs: LISTENER_LIMITS.loginMs,
        review: (inbound) =>
          void parts
            .logIn(inbound)()
            .then(
              (access) => access.close(),
              () => inbound.end(),
            ),
      },
      pauses: parts.sampler.pauses,
      serve: (socket, inbound) => {
        const about = { logIn: parts.logIn(inbound), backlog: inbound.backlog };
        this.#served.set(inbound, serveSocket(this.#server, socket, about));
      },
      failed: (host, why) => parts.handshakeFailed?.(host, why),
    });
    this.#listening = createServer(
      { noDelay: true, allowHalfOpen: true, keepAlive: true, keepAliveInitialDelay: KEEPALIVE_MS },
      (socket) => {
        this.#acceptor.accept(socket);
        this.#followRefusal();
      },
    );
    this.#listening.maxConnections = LISTENER_LIMITS.connections + REFUSED_MAX;
  }

  /** Resolves to the bound port. @throws KvError KV_ADDRESS_IN_USE, KV_CONFIG_INVALID */
  async listen(): Promise<number> {
    const port = await listenOn(this.#listening, this.#bound).catch((cause: unknown) => {
      const { code, message } = expected(cause);
      throw new KvError(code, `${message} (--redis-listen)`, { cause });
    });
    this.#bound = { host: this.#bound.host, port };
    this.#watchExpiry();
    return port;
  }

  /** Returns the open connections. Their `end` lets the running commands finish. */
  connections(): Inbound[] {
    return this.#acceptor.connections().map((inbound) => ({
      ...inbound,
      end: () => this.#served.get(inbound)?.drain('login_ended'),
    }));
  }

  /** Describes the port for `kv status`. `advertised` stands in for a wildcard address. */
  report(advertised: string): RedisReport {
    const { host, port } = this.#bound;
    return this.#server.report(formatAddress({ host: isWildcard(host) ? advertised : host, port }));
  }

  /** Call it when `refusal` may have changed. */
  review(): void {
    this.#followRefusal();
    this.#server.review();
  }

  /** Keeps serving until a load balancer has moved the commands elsewhere, or has had time to. */
  async #awaitBalancer(): Promise<void> {
    const { clock } = this.#parts;
    for (let ms = 0, commands = 0; ms < LIMITS.balancerNoticeMs; ms += QUIET_MS) {
      if (this.#acceptor.connections().length === 0 || commands === this.#server.commands) return;
      ({ commands } = this.#server);
      await pause(clock, QUIET_MS);
    }
  }

  /** Stops accepting connections, answers the commands that have arrived, and closes. */
  async drain(): Promise<void> {
    if (this.isChecked) await this.#awaitBalancer();
    this.#state = 'closed';
    await this.otherListeners?.withdraw();
    this.#listening.close();
    await this.#server.drain();
    this.close();
  }

  /** Closes all connections at once. */
  close(): void {
    this.#state = 'closed';
    this.#tasks.abort();
    this.#listening.close();
    this.#server.close();
    this.#acceptor.close();
    void this.#scripts.close();
  }

  /** A client in cluster mode stays with a listener that replies with errors, so the port is suspended. */
  #followRefusal(): void {
    const refuses = this.#parts.refusal?.() !== undefined;
    if (this.#state === 'suspended' && !refuses) this.#resume();
    if (this.#state !== 'open' || !refuses || this.otherListeners?.hasStandIn() !== true) return;
    this.#state = 'suspended';
    this.#listening.close();
  }

  #resume(): void {
    this.#state = 'resuming';
    this.#listening.removeAllListeners('error').removeAllListeners('listening');
    void listenOn(this.#listening, this.#bound)
      .catch((error: unknown) => {
        this.#parts.log.error(
          `cannot open the Redis port again; retrying each minute: ${expected(error).message}`,
        );
      })
      .then(() => {
        if (this.#state === 'closed') this.#listening.close();
        else this.#state = this.#listening.listening ? 'open' : 'suspended';
      });
  }

  #watchExpiry(): void {
    const { clock } = this.#parts;
    this.#tasks.every(EXPIRY_CHECK_MS, () => {
      for (const inbound of this.connections())
        if ((inbound.certificate?.expiresMs ?? Infinity) < clock.wallMs()) inbound.end();
      this.#followRefusal();
    });
  }
}
