import { KvError, type ErrorCode } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type { RepairReply, RepairRequest } from '../../../core/repair/repair-messages.js';
import { repairRequestBytes } from '../../../core/repair/repair-size.js';
import type { Timer } from '../../../env/clock.js';
import { PeerService } from '../../../generated/kv/peer/v1/peer.js';
import type { Connection } from '../../../rpc/connection.js';
import { refuseOversized, RepairCodec } from '../../../rpc/wire/repair-codec.js';
import { formatAddress } from '../../../stdx/address.js';
import { PeerStream, type PeerStreamEnv } from './peer-stream.js';

type RepairStream = PeerStream<RepairRequest, RepairReply | KvError, KvError>;
/** A stream delivers in order, so the requests of clients do not share one with bulk copies. */
type Purpose = 'notes' | 'page' | 'repair';

/** Room for the batches of a plan even if each holds the largest value. */
const QUEUE_BYTES = 4 * LIMITS.peerReceiveBytes;
/** After this long without a request the streams end, which lets gRPC close the connection. */
const IDLE_MS = 600_000;

/**
 * Carries repair requests to one peer on long-lived streams, each opened by its first request.
 *
 * Unary calls would cost far more: gRPC keeps the messages of a finished call reachable until the
 * next full garbage collection, so a copy would cause one for every 32 MB.
 */
export class RepairStreams {
  readonly #connection: Connection;
  readonly #env: PeerStreamEnv;
  readonly #streams = new Map<Purpose, RepairStream>();
  #isClosed = false;
  #idle: Timer | undefined;
  #isUsed = false;

  constructor(connection: Connection, env: PeerStreamEnv) {
    this.#connection = connection;
    this.#env = env;
  }

  isBusy(): boolean {
    return this.#streams.values().some((stream) => stream.isBusy());
  }

  /** @throws KvError */
  send(request: RepairRequest, remainingMs: number): Promise<RepairReply> {
    const refusal = refuseOversized(repairRequestBytes(request));
    if (refusal !== undefined) return Promise.reject(refusal);
    this.#isUsed = true;
    if (!this.#isClosed) this.#idle ??= this.#env.clock.after(IDLE_MS, this.#checkIdle);
    const { kind } = request.body;
    const purpose = kind === 'notes' || kind === 'page' ? kind : 'repair';
    return new Promise((resolve, reject) => {
      (this.#streams.get(purpose) ?? this.#open(purpose)).send(request, remainingMs, (reply) => {
        if (reply instanceof KvError) reject(reply);
        else resolve(reply);
      });
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#idle?.cancel();
    this.#endAll();
  }

  readonly #checkIdle = (): void => {
    this.#idle = this.#isUsed ? this.#env.clock.after(IDLE_MS, this.#checkIdle) : undefined;
    if (!this.#isUsed) this.#endAll();
    this.#isUsed = false;
  };

  #endAll(): void {
    for (const stream of [...this.#streams.values()]) stream.end();
  }

  /** A broken stream does not dial again by itself, because it may never be needed. */
  #open(purpose: Purpose): RepairStream {
    const broken = (): void => {
      this.#streams.delete(purpose);
      stream.end();
    };
    const kind = {
      path: PeerService.repairs.path,
      codec: new RepairCodec(),
      queueBytes: QUEUE_BYTES,
      failed: (code: ErrorCode | 'timeout', message: string) => this.#errorOf(code, message),
    };
    const stream: RepairStream = new PeerStream(this.#connection, kind, { ...this.#env, broken });
    this.#streams.set(purpose, stream);
    if (this.#isClosed) stream.end();
    return stream;
  }

  #errorOf(code: ErrorCode | 'timeout', message: string): KvError {
    if (code === 'timeout')
      return new KvError(
        'KV_READ_TIMEOUT',
        `${formatAddress(this.#connection.target)}: ${message}`,
      );
    return new KvError(code, message);
  }
}
