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
  socket(): Socket | undefined;
  /** Whether a call awaits a reply. */
  isWaiting(): boolean;
  /** Size of the unary requests in flight. The node sends nothing until it has read one whole. */
  uploadBytes(): number;
  /** Sends a request that a node answers at once. */
  probe(): void;
  /** Whether the node answers on a new socket. */
  respondsElsewhere(): Promise<boolean>;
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
/** The slowest supported link, in bytes per ms. A probe queues behind what was sent before it. */
const SLOWEST = LIMITS.sessionMessageBytes / LIMITS.requestMs;

/**
 * Closes a socket that has died silently, as when a NAT forgets it during a freeze. Keepalive would
 * take 15 s, longer than a call waits. A socket is dead if it ignores a probe while the node answers
 * a new one, so a slow or paused node keeps its socket and the calls on it.
 */
export class StaleWatch {
  readonly #watched: Watched;
  readonly #group: Set<StaleWatch>;
  #isRunning = false;

  /** `group` holds the watches of one client or peer link, whose sockets tend to die together. */
  constructor(watched: Watched, group: Set<StaleWatch>) {
    this.#watched = watched;
    this.#group = group.add(this);
    watched.signal.addEventListener('abort', () => group.delete(this));
  }

  /** Call this when a request is sent. */
  start(): void {
    if (!this.#isRunning) void this.#run({ isSuspect: false });
  }

  async #run({ isSuspect }: { readonly isSuspect: boolean }): Promise<void> {
    const watched = this.#watched;
    this.#isRunning = true;
    const sentBefore = watched.socket()?.bytesWritten ?? 0;
    if (isSuspect) await this.#examine(watched.socket(), 0);
    do {
      const socket = watched.socket();
      const readBefore = socket?.bytesRead;
      await pause(watched.clock, QUIET_MS, watched.signal);
      if (watched.isWaiting() && socket?.bytesRead === readBefore)
        await this.#examine(socket, (socket?.bytesWritten ?? 0) - sentBefore);
    } while (watched.isWaiting() && !watched.signal.aborted);
    this.#isRunning = false;
  }

  async #examine(socket: Socket | undefined, sentBytes: number): Promise<void> {
    const watched = this.#watched;
    const { clock, signal } = watched;
    // A socket that never got a response is left to the dial timeout.
    if (socket === undefined || socket.bytesRead === 0) return;
    const readBefore = socket.bytesRead;
    const isSilent = (): boolean =>
      socket.bytesRead === readBefore && !socket.destroyed && !signal.aborted;
    if (!isSilent()) return;
    // The node acknowledges each message of a session.
    const aheadBytes = Math.min(sentBytes, LIMITS.sessionMessageBytes) + watched.uploadBytes();
    watched.probe();
    await pause(clock, Math.max(QUIET_MS, aheadBytes / SLOWEST), signal);
    if (!isSilent() || !(await watched.respondsElsewhere())) return;
    await pause(clock, HEAD_START_MS, signal);
    if (!isSilent()) return;
    socket.destroy();
    for (const other of this.#group) if (!other.#isRunning) void other.#run({ isSuspect: true });
  }
}

export function isNoResponse(reply: Buffer | KvError): boolean {
  return reply instanceof KvError && ['KV_UNREACHABLE', 'KV_READ_TIMEOUT'].includes(reply.code);
}
