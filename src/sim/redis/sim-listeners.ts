import { Caller } from '../../core/security/caller.js';
import type { Random } from '../../env/random.js';
import { NodeLogins } from '../../node/login/node-logins.js';
import type { Connection } from '../../redis/connection.js';
import { RedisServer } from '../../redis/redis-server.js';
import { byteText } from '../../stdx/byte-text.js';
import { utf8Encode } from '../../stdx/bytes.js';
import type { NodeRun } from '../node-run.js';
import type { Scheduler } from '../scheduler.js';
import { SeededRandom } from '../seeded-random.js';

/** A reply as text: an error starts with `-`, a null is `nil`, and spaces separate an array's items. */
export type ReplyText = string;

export const NAMESPACE = 'redis';
const TIMEOUT_MS = 2_500;
/** A listener's clock may run slow. */
const DRIFT_MARGIN = 1.1;
/** The time between a client and its listener. */
const LATENCY_MS = 0.1;

/** Gives each running node a Redis listener, when the first client connects to it. */
export class SimListeners {
  readonly #scheduler: Scheduler;
  readonly #random: Random;
  readonly #listeners = new WeakMap<NodeRun, { server: RedisServer; logins: NodeLogins }>();

  constructor(scheduler: Scheduler, random: Random) {
    this.#scheduler = scheduler;
    this.#random = random;
  }

  connect(run: NodeRun): SimRedisClient {
    const { process: clock, node, metrics, machine } = run;
    let listener = this.#listeners.get(run);
    if (listener === undefined) {
      const random = new SeededRandom(this.#random.nextU32());
      const settings = { namespace: NAMESPACE, timeoutMs: TIMEOUT_MS, isUnordered: false };
      const log = machine.log.logger(machine.name);
      const { sampler } = run.measures;
      listener = {
        server: new RedisServer({
          settings,
          clock,
          sampler,
          random,
          log,
          metrics,
          release: '0.0.0',
        }),
        logins: new NodeLogins({ clock, random, node, timeoutMs: TIMEOUT_MS }),
      };
      this.#listeners.set(run, listener);
    }
    return new SimRedisClient(this.#scheduler, run, listener);
  }
}

/** A client's connection to a listener. It sends and parses RESP2, and never resends. */
export class SimRedisClient {
  readonly run: NodeRun;
  readonly #scheduler: Scheduler;
  #connection: Connection | undefined;
  readonly #waiting: ((reply: ReplyText | undefined) => void)[] = [];
  #input = '';
  #isOpen = true;
  /** When the input was sent that a paused listener has not read yet. */
  #unreadSinceMs: number | undefined;

  constructor(
    scheduler: Scheduler,
    run: NodeRun,
    { server, logins }: { readonly server: RedisServer; readonly logins: NodeLogins },
  ) {
    this.run = run;
    this.#scheduler = scheduler;
    const closed = (): void => void scheduler.after(2 * LATENCY_MS, () => this.close());
    const socket = {
      address: 'client:1',
      localAddress: `${run.machine.name}:6379`,
      write: (bytes: Uint8Array, sent: () => void): void => {
        const text = byteText(bytes);
        scheduler.after(LATENCY_MS, () => {
          if (this.#isOpen) this.#receive(text);
          else this.#atListener(() => this.#connection?.destroy());
        });
        run.process.after(0, sent);
      },
      setReading: (): void => undefined,
      end: (): void => this.#atListener(() => this.#connection?.destroy()),
      destroy: closed,
    };
    const metadata = () => run.node.metadata.current()?.metadata;
    const logIn = async () =>
      logins.open(new Caller({ kind: 'none', tls: false }, socket.address, metadata));
    // The kernel completes the handshake of a paused process.
    run.process.run(() => (this.#connection = server.accept(socket, logIn)));
  }

  get isOpen(): boolean {
    return this.#isOpen && this.run.isUp();
  }

  /** Whether its input has waited for a paused listener for longer than a command may take. */
  get isOverdue(): boolean {
    const waitedMs = this.#scheduler.nowMs() - (this.#unreadSinceMs ?? Infinity);
    return waitedMs > DRIFT_MARGIN * TIMEOUT_MS;
  }

  /** Sends commands in one write. A reply is undefined if the connection closes first. */
  send(commands: readonly (readonly string[])[]): Promise<ReplyText | undefined>[] {
    if (!this.#isOpen) return commands.map(() => Promise.resolve(undefined));
    const frames = commands.map(
      (words) =>
        `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`,
    );
    this.#unreadSinceMs ??= this.#scheduler.nowMs();
    this.#atListener(() => {
      this.#unreadSinceMs = undefined;
      this.#connection?.receive(utf8Encode(frames.join('')));
    });
    return commands.map(() => new Promise((resolve) => this.#waiting.push(resolve)));
  }

  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    for (const resolve of this.#waiting.splice(0)) resolve(undefined);
    // The listener first sees the end of the input. Only a reply finds that nobody reads.
    this.#atListener(() => this.#connection?.endInput());
  }

  #atListener(work: () => void): void {
    this.#scheduler.after(LATENCY_MS, () => this.run.process.run(work));
  }

  #receive(text: string): void {
    this.#input += text;
    for (let reply = parse(this.#input, 0); reply !== undefined; reply = parse(this.#input, 0)) {
      this.#input = this.#input.slice(reply.end);
      this.#waiting.shift()?.(reply.text);
    }
  }
}

/** Returns undefined if the reply is incomplete. */
function parse(input: string, start: number): { text: ReplyText; end: number } | undefined {
  const lineEnd = input.indexOf('\r\n', start);
  if (lineEnd < 0) return undefined;
  const type = input[start];
  const line = input.slice(start + 1, lineEnd);
  let end = lineEnd + 2;
  if (type !== '$' && type !== '*') return { text: type === '-' ? `-${line}` : line, end };
  const length = Number(line);
  if (length < 0) return { text: 'nil', end };
  if (type === '$') {
    const text = input.slice(end, end + length);
    return end + length + 2 > input.length ? undefined : { text, end: end + length + 2 };
  }
  const items: ReplyText[] = [];
  while (items.length < length) {
    const item = parse(input, end);
    if (item === undefined) return undefined;
    items.push(item.text);
    ({ end } = item);
  }
  return { text: items.join(' '), end };
}
