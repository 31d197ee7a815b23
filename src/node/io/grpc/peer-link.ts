import type { Socket } from 'node:net';
import { expected as expectedError, KvError, refusesIdentity } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type {
  ControlReply,
  ControlRequest,
  DataReply,
  DataRequest,
  Hello,
  MetaReply,
  MetaRequest,
} from '../../../core/messages.js';
import type { RepairReply, RepairRequest } from '../../../core/repair/repair-messages.js';
import type { ReplaceableLink } from '../../../env/tls.js';
import {
  refuseOtherNode,
  type ForwardCall,
  type LinkFailure,
  type LinkState,
  type PeerAddress,
} from '../../../env/transport.js';
import { PeerService, type MetaResponse } from '../../../generated/kv/peer/v1/peer.js';
import { Connection } from '../../../rpc/connection.js';
import { isNoResponse, PROBE, StaleWatch } from '../../../rpc/stale-watch.js';
import { BadFrame } from '../../../rpc/wire/bad-frame.js';
import { controlCodec } from '../../../rpc/wire/control-codec.js';
import { dataCodec } from '../../../rpc/wire/data-codec.js';
import { errorFromMessage } from '../../../rpc/wire/error-message.js';
import { metaReplyOf, metaRequestBody } from '../../../rpc/wire/meta-message.js';
import { required } from '../../../rpc/wire/required.js';
import { formatAddress } from '../../../stdx/address.js';
import type { PeerDial } from '../../security/io/peer-gate.js';
import { PeerStream, type PeerStreamEnv, type PeerStreamKind } from './peer-stream.js';
import { RepairStreams } from './repair-streams.js';

export interface PeerLinkEnv extends PeerStreamEnv {
  /** Returns the identity checks for one connection. */
  dial(): PeerDial | undefined;
  /** Whether this process lacks processor time. Every peer then seems slow. */
  readonly isStarved: () => boolean;
  /** Called with each TCP socket that connects. */
  readonly onSocket: (socket: Socket) => void;
}

/** A local failure, as opposed to an error that the peer sent. */
interface LocalFailure {
  readonly localError: KvError;
}

const DATA: PeerStreamKind<DataRequest, DataReply, DataReply> = {
  path: PeerService.data.path,
  codec: dataCodec,
  refusedBackoff: { baseMs: 1_000, maxMs: 30_000 },
  failed: (code, message) => ({ kind: 'failed', code, message }),
};

const CONTROL: PeerStreamKind<ControlRequest, ControlReply | KvError, LocalFailure> = {
  path: PeerService.control.path,
  codec: controlCodec,
  // A node from an old image cannot dial later members. They must reach it within `dialledWithinMs`.
  refusedBackoff: { baseMs: 1_000, maxMs: 4_000 },
  failed: (code, message) => ({
    localError: new KvError(code === 'timeout' ? 'KV_READ_TIMEOUT' : code, message),
  }),
};

/** A link that leaves this many control requests in a row unanswered has failed. */
const SILENT_REQUESTS = 2;
/** Keepalive breaks a dead connection within this time, so older silence proves nothing. */
const SILENCE_KEPT_MS = 15_000;

/**
 * The outbound connections to one peer: one each for data, control and metadata, repair, and
 * forwarded admin calls.
 */
export class GrpcPeerLink implements ReplaceableLink {
  readonly address: PeerAddress;
  readonly #env: PeerLinkEnv;
  readonly #dials = new Map<Connection, PeerDial>();
  readonly #controlConnection: Connection;
  readonly #repairConnection: Connection;
  /** Dialled by the first forwarded call. */
  readonly #adminConnection: Connection;
  readonly #data: PeerStream<DataRequest, DataReply, DataReply>;
  readonly #control: PeerStream<ControlRequest, ControlReply | KvError, LocalFailure>;
  readonly #repairs: RepairStreams;
  readonly #closed: () => void;
  readonly #closing = new AbortController();
  readonly #watches = new Set<StaleWatch>();
  #roundTripMs: number | undefined;
  /** The connection of each unary call in progress. */
  readonly #calling: Connection[] = [];
  /** The control requests that timed out since the last reply or hello. */
  #silence:
    | { count: number; readonly firstMs: number; lastMs: number; error?: KvError }
    | undefined;

  constructor(address: PeerAddress, env: PeerLinkEnv, closed: () => void) {
    this.address = address;
    this.#env = env;
    this.#closed = closed;
    this.#controlConnection = this.#createConnection(LIMITS.peerReceiveBytes);
    this.#repairConnection = this.#createConnection(LIMITS.peerReceiveBytes);
    this.#adminConnection = this.#createConnection(LIMITS.adminReceiveBytes);
    this.#data = this.#createStream(this.#createConnection(), DATA, address);
    this.#control = this.#createStream(this.#controlConnection, CONTROL);
    this.#repairs = new RepairStreams(this.#repairConnection, {
      ...env,
      admit: (remote) =>
        this.#admit(this.#repairConnection, remote) ?? refuseOtherNode(address, remote),
    });
  }

  connect(): void {
    this.#data.connect();
    this.#control.connect();
  }

  /**
   * Call it at a hello from the peer, in either direction. Dials to a dead rack are costly, so a port on
   * which nothing listens is otherwise dialled rarely.
   */
  wake(): void {
    this.#data.wake();
    this.#control.wake();
  }

  isBusy(): boolean {
    const streams = [this.#data, this.#control, this.#repairs];
    return this.#calling.length > 0 || streams.some((stream) => stream.isBusy());
  }

  isTrusted(): boolean {
    return this.#dials.values().every((dial) => dial.isTrusted());
  }

  state(): LinkState {
    return this.#data.state();
  }

  failure(): LinkFailure | undefined {
    const silent = this.#silentFailure();
    // Operations need only the data stream, which the first of them dials.
    const broken =
      this.#data.state() === 'ready'
        ? undefined
        : (this.#data.failure() ?? this.#control.failure());
    if (broken === undefined) return silent;
    return { error: broken.error, sinceMs: Math.min(broken.sinceMs, silent?.sinceMs ?? Infinity) };
  }

  remote(): Hello | undefined {
    return this.#data.remote() ?? this.#control.remote();
  }

  roundTripMs(): number | undefined {
    return this.#roundTripMs;
  }

  queuedBytes(): number {
    return this.#data.queuedBytes() + this.#control.queuedBytes();
  }

  data(request: DataRequest, remainingMs: number, done: (reply: DataReply) => void): void {
    this.#data.send(request, remainingMs, done);
  }

  forward(call: ForwardCall, done: (reply: DataReply) => void): void {
    this.#data.forward(call, done);
  }

  control(request: ControlRequest, remainingMs: number): Promise<ControlReply> {
    const startMs = this.#env.clock.monotonicMs();
    return new Promise((resolve, reject) => {
      this.#control.send(request, remainingMs, (reply) => {
        if ('localError' in reply) {
          if (reply.localError.code === 'KV_READ_TIMEOUT') this.#noteSilence(startMs);
          // The data stream gives the link its state, also while it is idle.
          this.#data.connection.pingSoon();
          reject(reply.localError);
          return;
        }
        this.#silence = undefined;
        if (!this.#control.isBusy()) this.#controlConnection.skipPing();
        this.#roundTripMs = this.#env.clock.monotonicMs() - startMs;
        if (!(reply instanceof KvError)) {
          resolve(reply);
          return;
        }
        // The peer accepted this node's hello but has since rejected its identity. The connection
        // stays open, so only this reply reveals it.
        if (refusesIdentity(reply.code)) this.#env.refused(reply, this.remote());
        reject(reply);
      });
    });
  }

  async meta(request: MetaRequest, remainingMs: number): Promise<MetaReply> {
    const message = {
      hello: this.#env.hello(),
      // The field is an integer.
      remainingMs: Math.max(1, Math.floor(remainingMs)),
      body: metaRequestBody(request),
    };
    const isAdmin = request.kind === 'admin';
    // A mutation must not even reach another node.
    const refusal = isAdmin ? refuseOtherNode(this.address, this.remote()) : undefined;
    if (refusal !== undefined) throw refusal;
    const connection = isAdmin ? this.#adminConnection : this.#controlConnection;
    if (!isAdmin) this.#control.verify();
    const response = await this.#trackCall(
      connection,
      isAdmin && request.call.order
        ? connection.mutate(PeerService.meta, message, remainingMs)
        : connection.unary(PeerService.meta, message, remainingMs),
    );
    return this.#parseReply(connection, () => metaReplyOf(this.#bodyOf(connection, response)));
  }

  repair(request: RepairRequest, remainingMs: number): Promise<RepairReply> {
    return this.#repairs.send(request, remainingMs);
  }

  close(): void {
    this.#closing.abort();
    this.#data.close();
    this.#control.close();
    this.#repairs.close();
    this.#repairConnection.discard();
    this.#adminConnection.discard();
    this.#closed();
  }

  #noteSilence(sentMs: number): void {
    const nowMs = this.#env.clock.monotonicMs();
    if (this.#silence === undefined || nowMs - this.#silence.lastMs > SILENCE_KEPT_MS)
      this.#silence = { count: 0, firstMs: sentMs, lastMs: nowMs };
    this.#silence.count += 1;
    this.#silence.lastMs = nowMs;
  }

  /** A firewall that drops packets leaves the connections open until keepalive gives up. */
  #silentFailure(): LinkFailure | undefined {
    const silence = this.#silence;
    if (silence === undefined || silence.count < SILENT_REQUESTS) return undefined;
    if (this.#env.clock.monotonicMs() - silence.lastMs > SILENCE_KEPT_MS) return undefined;
    silence.error ??= new KvError('KV_UNREACHABLE', `${formatAddress(this.address)}: no response`, {
      reason: 'no-response',
    });
    return { error: silence.error, sinceMs: silence.firstMs };
  }

  #createConnection(receiveBytes?: number): Connection {
    const dial = this.#env.dial();
    const bounds = { receiveBytes, security: dial?.security, onSocket: this.#env.onSocket };
    const connection = new Connection(this.address, this.#env.clock, bounds);
    if (dial !== undefined) this.#dials.set(connection, dial);
    return connection;
  }

  #createStream<Q, R, F>(
    connection: Connection,
    kind: PeerStreamKind<Q, R, F>,
    expected?: PeerAddress,
  ): PeerStream<Q, R, F> {
    const admit = (remote: Hello): KvError | undefined => {
      this.#silence = undefined;
      this.wake();
      return this.#admit(connection, remote) ?? (expected && refuseOtherNode(expected, remote));
    };
    const watched = {
      clock: this.#env.clock,
      signal: this.#closing.signal,
      socket: () => connection.socket(),
      isWaiting: (): boolean => stream.isBusy() || this.#calling.includes(connection),
      mayBeBalanced: false,
      isStarved: this.#env.isStarved,
      aheadBytes: (sentBytes: number) => Math.min(sentBytes, LIMITS.sessionMessageBytes),
      probe: () => void responds(connection),
      dialTrial: () => {
        const trial = this.#createConnection();
        this.#dials.delete(trial);
        return { responds: responds(trial), close: () => trial.discard() };
      },
    };
    const staleWatch = new StaleWatch(watched, this.#watches);
    const stream = new PeerStream(connection, kind, { ...this.#env, admit, staleWatch });
    return stream;
  }

  #admit(connection: Connection, remote: Hello): KvError | undefined {
    return this.#dials.get(connection)?.refuse(remote) ?? this.#env.admit(remote);
  }

  async #trackCall<R>(connection: Connection, call: Promise<R>): Promise<R> {
    this.#calling.push(connection);
    try {
      return await call;
    } finally {
      this.#calling.splice(this.#calling.indexOf(connection), 1);
    }
  }

  #parseReply<R>(connection: Connection, parse: () => R): R {
    try {
      return parse();
    } catch (cause) {
      if (!(cause instanceof BadFrame)) throw cause;
      this.#env.badFrames.inc();
      connection.discard();
      const { host, port } = this.address;
      throw new KvError('KV_UNREACHABLE', `${formatAddress({ host, port })}: ${cause.message}`, {
        cause,
      });
    }
  }

  /** Returns the body of a unary response, after checking that each side admits the other. */
  #bodyOf(
    connection: Connection,
    { hello, body }: MetaResponse,
  ): Parameters<typeof metaReplyOf>[0] {
    if (body?.$case === 'refused') {
      const error = errorFromMessage(body.value);
      this.#env.refused(error, hello);
      throw error;
    }
    const refusal =
      this.#admit(connection, required(hello)) ?? refuseOtherNode(this.address, hello);
    if (refusal !== undefined) throw refusal;
    return body;
  }
}

/** The peer port has no health service, but its refusal is a response too. */
async function responds(connection: Connection): Promise<boolean> {
  const reply = await connection.unary(PROBE, undefined, LIMITS.requestMs).catch(expectedError);
  return !isNoResponse(reply);
}
