import { KvError, refusesIdentity, type ErrorCode } from '../../../core/errors.js';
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
import type { LinkState, PeerAddress } from '../../../env/transport.js';
import { PeerService, type MetaResponse } from '../../../generated/kv/peer/v1/peer.js';
import { Connection } from '../../../rpc/connection.js';
import { BadFrame } from '../../../rpc/wire/bad-frame.js';
import { controlCodec } from '../../../rpc/wire/control-codec.js';
import { dataCodec } from '../../../rpc/wire/data-codec.js';
import { errorFromMessage } from '../../../rpc/wire/error-message.js';
import { metaReplyOf, metaRequestBody } from '../../../rpc/wire/meta-message.js';
import { repairReplyOf, repairRequestBody } from '../../../rpc/wire/repair-message.js';
import { required } from '../../../rpc/wire/required.js';
import type { PeerDial } from '../tls/peer-gate.js';
import { PeerStream, type PeerStreamEnv, type PeerStreamKind, type Settle } from './peer-stream.js';

export interface PeerLinkEnv extends PeerStreamEnv {
  /** Returns the identity checks for one connection. */
  dial(): PeerDial | undefined;
}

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
  readonly #data: PeerStream<DataRequest, DataReply>;
  readonly #control: PeerStream<ControlRequest, ControlReply | KvError>;
  readonly #closed: () => void;
  #roundTripMs: number | undefined;
  #unaryCalls = 0;

  constructor(address: PeerAddress, env: PeerLinkEnv, closed: () => void) {
    this.address = address;
    this.#env = env;
    this.#closed = closed;
    const { data, control } = PeerService;
    this.#controlConnection = this.#connection();
    this.#repairConnection = this.#connection(LIMITS.peerReceiveBytes);
    this.#adminConnection = this.#connection();
    this.#data = this.#stream(this.#connection(), { path: data.path, codec: dataCodec });
    const controlKind = { path: control.path, codec: controlCodec };
    this.#control = this.#stream(this.#controlConnection, controlKind);
  }

  connect(): void {
    this.#data.connect();
    this.#control.connect();
  }

  isBusy(): boolean {
    return this.#unaryCalls > 0 || this.#data.isBusy() || this.#control.isBusy();
  }

  isTrusted(): boolean {
    return [...this.#dials.values()].every((dial) => dial.isTrusted());
  }

  state(): LinkState {
    return this.#data.state();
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
    this.#data.ask(request, remainingMs, new DataSettle(done));
  }

  control(request: ControlRequest, remainingMs: number): Promise<ControlReply> {
    const startMs = this.#env.clock.monotonicMs();
    return new Promise((resolve, reject) => {
      this.#control.ask(request, remainingMs, {
        answer: (reply) => {
          this.#roundTripMs = this.#env.clock.monotonicMs() - startMs;
          if (!(reply instanceof KvError)) {
            resolve(reply);
            return;
          }
          // The peer accepted this node's hello but has since rejected its identity. The connection
          // stays open, so only this reply reveals it.
          if (refusesIdentity(reply.code)) this.#env.refused(reply);
          reject(reply);
        },
        fail: (code, message) => {
          reject(new KvError(code === 'timeout' ? 'KV_READ_TIMEOUT' : code, message));
        },
      });
    });
  }

  async meta(request: MetaRequest, remainingMs: number): Promise<MetaReply> {
    const message = { ...this.#about(remainingMs), body: metaRequestBody(request) };
    const isAdmin = request.kind === 'admin';
    const connection = isAdmin ? this.#adminConnection : this.#controlConnection;
    const response = await this.#counted(
      isAdmin && request.call.order
        ? connection.order(PeerService.meta, message, remainingMs)
        : connection.unary(PeerService.meta, message, remainingMs),
    );
    return this.#parsed(connection, () => metaReplyOf(this.#bodyOf(connection, response)));
  }

  async repair(request: RepairRequest, remainingMs: number): Promise<RepairReply> {
    const { epoch, namespace, question } = request;
    const body = repairRequestBody(question);
    const message = { ...this.#about(remainingMs), epoch, namespace, body };
    const connection = this.#repairConnection;
    const response = await this.#counted(
      connection.unary(PeerService.repair, message, remainingMs),
    );
    return this.#parsed(connection, () => repairReplyOf(this.#bodyOf(connection, response)));
  }

  close(): void {
    this.#data.close();
    this.#control.close();
    this.#repairConnection.discard();
    this.#adminConnection.discard();
    this.#closed();
  }

  #connection(receiveBytes?: number): Connection {
    const dial = this.#env.dial();
    const bounds = { receiveBytes, security: dial?.security };
    const connection = new Connection(this.address, this.#env.clock, bounds);
    if (dial !== undefined) this.#dials.set(connection, dial);
    return connection;
  }

  #stream<Q, R>(connection: Connection, kind: PeerStreamKind<Q, R>): PeerStream<Q, R> {
    const admit = (remote: Hello): KvError | undefined => this.#admit(connection, remote);
    return new PeerStream(connection, kind, { ...this.#env, admit });
  }

  #admit(connection: Connection, remote: Hello): KvError | undefined {
    return this.#dials.get(connection)?.refuse(remote) ?? this.#env.admit(remote);
  }

  async #counted<R>(call: Promise<R>): Promise<R> {
    this.#unaryCalls += 1;
    try {
      return await call;
    } finally {
      this.#unaryCalls -= 1;
    }
  }

  /**
   * Fields common to all unary requests: the sender's hello and the remaining time, rounded down
   * for the integer field.
   */
  #about(remainingMs: number): { readonly hello: Hello; readonly remainingMs: number } {
    return { hello: this.#env.hello(), remainingMs: Math.max(1, Math.floor(remainingMs)) };
  }

  #parsed<R>(connection: Connection, parse: () => R): R {
    try {
      return parse();
    } catch (cause) {
      if (!(cause instanceof BadFrame)) throw cause;
      this.#env.badFrames.inc();
      connection.discard();
      const { host, port } = this.address;
      throw new KvError('KV_UNREACHABLE', `${host}:${port}: ${cause.message}`, { cause });
    }
  }

  /** Returns the body of a unary response, after checking that each side admits the other. */
  #bodyOf<B extends { readonly $case: string }>(
    connection: Connection,
    { hello, body }: UnaryAnswer<B>,
  ): Exclude<B, Refused> | undefined {
    if (isRefused(body)) {
      const error = errorFromMessage(body.value);
      this.#env.refused(error, hello);
      throw error;
    }
    const refusal = this.#admit(connection, required(hello));
    if (refusal !== undefined) throw refusal;
    // The refusal case was excluded above.
    return body as Exclude<B, Refused> | undefined;
  }
}

type Refused = Extract<NonNullable<MetaResponse['body']>, { $case: 'refused' }>;

interface UnaryAnswer<B> {
  readonly hello?: MetaResponse['hello'];
  readonly body?: B | Refused | undefined;
}

function isRefused(body: { readonly $case: string } | undefined): body is Refused {
  return body?.$case === 'refused';
}

/** Delivers both the success and the failure of a data request as a DataReply. */
class DataSettle implements Settle<DataReply> {
  readonly #done: (reply: DataReply) => void;

  constructor(done: (reply: DataReply) => void) {
    this.#done = done;
  }

  answer(reply: DataReply): void {
    this.#done(reply);
  }

  fail(code: ErrorCode | 'timeout', message: string): void {
    this.#done({ kind: 'failed', code, message });
  }
}
