import type { Socket } from 'node:net';
import type { MethodDefinition } from '@grpc/grpc-js';
import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { Clock } from '../env/clock.js';
import { pause } from '../env/pause.js';

/** The connection that a StaleWatch monitors. */
export interface Watched {
  readonly clock: Clock;
  /** Aborts when the connection closes. */
  readonly signal: AbortSignal;
  /** Whether each dial may reach another server. Otherwise one trial is enough. */
  readonly mayBeBalanced: boolean;
  socket(): Socket | undefined;
  /** Whether a call awaits a reply. */
  isWaiting(): boolean;
  /** Whether either side is known to lack processor time. That explains the silence, and a dial would cost it dearly. */
  isStarved?(): boolean;
  /** How much the node may have to read before it sends anything, given what the watch saw sent. */
  aheadBytes(sentBytes: number): number;
  /** Sends a request that a node answers at once. */
  probe(): void;
  dialTrial(timeoutMs: number): Trial;
}

/** A probe on a new socket to the same address. */
export interface Trial {
  readonly responds: Promise<boolean>;
  /** Makes it the connection's socket. Another dial might reach the frozen server again. */
  use?(): void;
  /** Does nothing after `use`. */
  close(): void;
}

/** The health check needs no login and no running node. Its empty request is zero bytes. */
export const PROBE: MethodDefinition<undefined, Buffer> = {
  path: '/grpc.health.v1.Health/Check',
  requestStream: false,
  responseStream: false,
  requestSerialize: () => Buffer.alloc(0),
  requestDeserialize: () => undefined,
  responseSerialize: (bytes) => bytes,
  responseDeserialize: (bytes) => bytes,
};
/** The silence before a probe, and the time that the probe gets. */
const QUIET_MS = 400;
/** A node that has just resumed may answer the new socket shortly before the old one. */
const HEAD_START_MS = 200;
/** How long new sockets are tried. Keepalive ends the old one soon after. */
const TRIALS_MS = 10_000;
/** The pauses between trials grow, because each leaves a socket in a paused node's backlog. */
const TRIAL_GROWTH = 1.25;
/** The slowest supported link, in bytes per ms. A probe queues behind what was sent before it. */
const SLOWEST = LIMITS.sessionMessageBytes / LIMITS.requestMs;

/**
 * Replaces a socket that has died silently: a NAT forgot it, or a load balancer led it to a frozen
 * server. Keepalive would take 15 s, longer than a call waits. A socket is dead if it ignores a probe
 * while a new one gets an answer, so a slow or paused node keeps its socket and the calls on it.
 */
export class StaleWatch {
  readonly #watched: Watched;
  readonly #group: Set<StaleWatch>;
  #isRunning = false;
  /** A broken session fails its operations at once, so none of them is ever seen to wait. */
  #wasAsked = false;

  /** `group` holds the watches of one client or peer link, whose sockets tend to die together. */
  constructor(watched: Watched, group: Set<StaleWatch>) {
    this.#watched = watched;
    this.#group = group.add(this);
    watched.signal.addEventListener('abort', () => group.delete(this));
  }

  /** Call this when a request is sent. */
  start(): void {
    this.#wasAsked = true;
    if (!this.#isRunning) void this.#run({ isSuspect: false });
  }

  #isNeeded(): boolean {
    return this.#wasAsked || this.#watched.isWaiting();
  }

  async #run({ isSuspect }: { readonly isSuspect: boolean }): Promise<void> {
    const watched = this.#watched;
    this.#isRunning = true;
    const sentBefore = watched.socket()?.bytesWritten ?? 0;
    if (isSuspect) await this.#examine(watched.socket(), 0);
    do {
      const socket = watched.socket();
      const readBefore = socket?.bytesRead;
      this.#wasAsked = false;
      await pause(watched.clock, QUIET_MS, watched.signal);
      if (this.#isNeeded() && socket?.bytesRead === readBefore)
        await this.#examine(socket, (socket?.bytesWritten ?? 0) - sentBefore);
    } while (this.#isNeeded() && !watched.signal.aborted);
    this.#isRunning = false;
  }

  async #examine(socket: Socket | undefined, sentBytes: number): Promise<void> {
    const watched = this.#watched;
    const { clock, signal } = watched;
    if (socket === undefined || (socket.bytesRead === 0 && !watched.mayBeBalanced)) return;
    const readBefore = socket.bytesRead;
    const isSilent = (): boolean =>
      socket.bytesRead === readBefore && !socket.destroyed && !signal.aborted;
    // A socket that is only finishing its calls gets no probe, so its silence proves nothing.
    if (!isSilent() || socket !== watched.socket()) return;
    if (watched.isStarved?.() === true) return;
    // Until the first response, the handshake is the probe.
    if (readBefore > 0) {
      watched.probe();
      await pause(clock, Math.max(QUIET_MS, watched.aheadBytes(sentBytes) / SLOWEST), signal);
    }
    const trial = await this.#firstToRespond(isSilent);
    if (trial === undefined) return;
    await pause(clock, HEAD_START_MS, signal);
    if (isSilent()) {
      if (watched.socket() === socket) trial.use?.();
      socket.destroy();
      for (const other of this.#group) if (!other.#isRunning) void other.#run({ isSuspect: true });
    }
    trial.close();
  }

  /**
   * A load balancer sends new sockets to a frozen server until its checks notice, so this keeps
   * dialling. The earlier trials go on, because the link may only be slow.
   */
  async #firstToRespond(isSilent: () => boolean): Promise<Trial | undefined> {
    const { clock, signal } = this.#watched;
    const trials: Trial[] = [];
    const first = Promise.withResolvers<Trial>();
    let found: Trial | undefined;
    let leftMs = this.#watched.mayBeBalanced ? TRIALS_MS : LIMITS.requestMs;
    for (
      let gapMs = QUIET_MS;
      found === undefined && leftMs > 0 && isSilent();
      gapMs *= TRIAL_GROWTH
    ) {
      if (trials.length === 0 || (this.#watched.mayBeBalanced && this.#isNeeded())) {
        const trial = this.#watched.dialTrial(leftMs);
        trials.push(trial);
        void trial.responds.then((responds) => {
          if (responds) first.resolve(trial);
        });
      }
      this.#wasAsked = false;
      found = await Promise.race([
        first.promise,
        pause(clock, gapMs, signal).then(() => undefined),
      ]);
      leftMs -= gapMs;
    }
    for (const trial of trials) if (trial !== found) trial.close();
    return found;
  }
}

export function isNoResponse(reply: Buffer | KvError): boolean {
  return reply instanceof KvError && ['KV_UNREACHABLE', 'KV_READ_TIMEOUT'].includes(reply.code);
}
