import { Caller } from '../../../src/core/security/caller.js';
import type { CallerAccess } from '../../../src/env/caller-access.js';
import { createMeasures } from '../../../src/measures/thread-sampler.js';
import { NodeLogins } from '../../../src/node/login/node-logins.js';
import type { Connection } from '../../../src/redis/connection.js';
import { RedisServer, type RedisServerParts } from '../../../src/redis/redis-server.js';
import type { RedisSettings } from '../../../src/redis/server/listener.js';
import { LogRecorder, MetricsRecorder } from '../../../src/sim/recorders.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import type { BootedCluster } from '../cluster/booted-cluster.js';
import { bytesOf, encode, ReplyDecoder, type Decoded } from './resp.js';

type Command = string | readonly string[];
type ListenerOptions = Partial<RedisSettings> &
  Partial<Pick<RedisServerParts, 'commands' | 'peers' | 'clock'>>;

/** A listener on a simulated node. */
export class MemoryListener {
  readonly cluster: BootedCluster;
  readonly server: RedisServer;
  readonly metrics = new MetricsRecorder();
  readonly openAccess: () => CallerAccess;

  constructor(
    cluster: BootedCluster,
    name: string,
    { commands, peers, clock = cluster.at(name).process, ...given }: ListenerOptions = {},
  ) {
    const { node, process, measures } = cluster.at(name);
    const { sampler } = clock === process ? measures : createMeasures(clock);
    const settings = { namespace: 'redis', timeoutMs: 2_500, isUnordered: false, ...given };
    const env = { clock, random: new SeededRandom(Number(name.slice(1))) };
    const logins = new NodeLogins({ ...env, ...settings, node });
    const metadata = () => node.metadata.current()?.metadata;
    this.cluster = cluster;
    this.openAccess = () =>
      logins.open(new Caller({ kind: 'none', tls: false }, 'app:1', metadata));
    this.server = new RedisServer({
      ...env,
      sampler,
      settings,
      commands,
      peers,
      release: '0.0.0',
      metrics: this.metrics,
      log: new LogRecorder().logger('test'),
      refusal: () => node.readiness.refusesClients(),
    });
  }

  connect(access: () => CallerAccess = this.openAccess, address = 'app:1'): MemoryClient {
    return new MemoryClient(this, access, address);
  }
}

/** A client whose socket holds no bytes: a write ends when the client reads it. */
export class MemoryClient {
  readonly connection: Connection;
  state: 'open' | 'ended' | 'destroyed' = 'open';
  /** Whether the listener takes input. */
  isServerReading = true;
  writes = 0;
  readonly #cluster: BootedCluster;
  readonly #decoder = new ReplyDecoder();
  #isReading = true;
  #unread: (() => void) | undefined;

  constructor({ cluster, server }: MemoryListener, access: () => CallerAccess, address: string) {
    this.#cluster = cluster;
    const close = (state: 'ended' | 'destroyed'): void => {
      if (this.state !== 'open') return;
      this.state = state;
      cluster.scheduler.after(0, () => this.connection.destroy());
    };
    this.connection = server.accept(
      {
        address,
        localAddress: 'node:6379',
        write: (bytes, sent) => {
          this.writes += 1;
          this.#unread = () => {
            this.#decoder.add(bytes);
            cluster.scheduler.after(0, sent);
          };
          if (this.#isReading) this.readOnce();
        },
        setReading: (isReading) => void (this.isServerReading = isReading),
        end: () => close('ended'),
        destroy: () => close('destroyed'),
      },
      async () => access(),
    );
  }

  /** The replies that no call has returned. */
  get replies(): Decoded[] {
    return this.#decoder.replies;
  }

  write(text: string): void {
    this.connection.receive(bytesOf(text));
  }

  send(commands: readonly Command[]): void {
    this.write(commands.map(encode).join(''));
  }

  async take(count: number): Promise<Decoded[]> {
    await this.#cluster.until(() => this.replies.length >= count);
    return this.replies.splice(0, count);
  }

  pipeline(commands: readonly Command[]): Promise<Decoded[]> {
    this.send(commands);
    return this.take(commands.length);
  }

  async call(command: Command): Promise<Decoded | undefined> {
    return (await this.pipeline([command]))[0];
  }

  /** Waits for the close, and returns the remaining replies. */
  async rest(): Promise<Decoded[]> {
    await this.#cluster.until(() => this.state !== 'open');
    return this.replies;
  }

  setReading(isReading: boolean): void {
    this.#isReading = isReading;
    if (isReading) this.readOnce();
  }

  readOnce(): void {
    const read = this.#unread;
    this.#unread = undefined;
    read?.();
  }
}
