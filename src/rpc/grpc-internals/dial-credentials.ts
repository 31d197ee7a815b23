import { createConnection, type Socket, type TcpNetConnectOpts } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { ChannelCredentials, type Client } from '@grpc/grpc-js';
import { HandshakeError } from '../../core/security/handshake-error.js';
import { onAbort } from '../../stdx/on-abort.js';
import { problemAt, startTls, verdictOn, type SecureDial } from '../dial-security.js';
import { realTime } from '../real-time.js';

type CreateConnector = ChannelCredentials['_createSecureConnector'];

/** gRPC's connector for one address. `endDialsWith` makes gRPC call `dial`. */
type DialConnector = ReturnType<CreateConnector> & {
  readonly dial: (address: TcpNetConnectOpts) => Promise<Socket>;
};

interface Subchannel {
  readonly secureConnector: DialConnector;
  readonly connector: { tcpConnect: DialConnector['dial'] };
}

/** How the owner of a connection sees and ends its sockets. */
export interface SocketHooks {
  /** Called with each TCP socket that connects. */
  readonly onSocket?: ((socket: Socket) => void) | undefined;
  /** Ends every socket when it aborts, even with calls in flight. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Credentials for a plain or TLS 1.3 channel. Unlike gRPC's own, they keep the reason for a failed
 * handshake, and closing the channel also closes a socket that never got a response.
 */
export class DialCredentials extends ChannelCredentials {
  readonly #plain = ChannelCredentials.createInsecure();
  readonly #secure: SecureDial | undefined;
  readonly #hooks: SocketHooks;
  #failure: HandshakeError | undefined;
  #socket: Socket | undefined;

  constructor(secure?: SecureDial, hooks: SocketHooks = {}) {
    super();
    this.#secure = secure;
    this.#hooks = hooks;
  }

  /** Why the latest handshake failed. gRPC passes on only text, and only for the last address. */
  get failure(): HandshakeError | undefined {
    return this.#failure;
  }

  /** The latest socket that connected. */
  get socket(): Socket | undefined {
    return this.#socket;
  }

  override _isSecure(): boolean {
    return this.#secure !== undefined;
  }

  override _equals(other: ChannelCredentials): boolean {
    return other instanceof DialCredentials && other.#secure === this.#secure;
  }

  override _createSecureConnector(...about: Parameters<CreateConnector>): DialConnector {
    const plain = this.#plain._createSecureConnector(...about);
    let last: Socket | undefined;
    let isClosed = false;
    return {
      waitForReady: () => plain.waitForReady(),
      getCallCredentials: () => plain.getCallCredentials(),
      dial: async (address) => {
        const { signal } = this.#hooks;
        if (isClosed || signal?.aborted === true) throw new Error('the channel was closed');
        const socket = (last = createConnection(address));
        // HTTP/2 gets this turn to send its goodbye.
        const end = (): void => void realTime.setImmediate(() => socket.destroy());
        if (signal !== undefined) socket.once('close', onAbort(signal, end));
        return await connected(socket);
      },
      connect: async (socket) => {
        // gRPC closes the socket when a connector fails.
        if (isClosed) throw new Error('the channel was closed');
        this.#socket = last = socket;
        this.#hooks.onSocket?.(socket);
        if (this.#secure === undefined) return await plain.connect(socket);
        const secured = startTls(socket, this.#secure);
        this.#socket = last = secured;
        this.#failure = await verdictOn(secured, this.#secure);
        if (this.#failure === undefined) {
          this.#watchRejection(secured, this.#secure);
          return { socket: secured, secure: true };
        }
        secured.destroy();
        throw this.#failure;
      },
      destroy: () => {
        isClosed = true;
        // A socket that got a response may have calls in flight. gRPC closes it when they finish.
        if (last?.bytesRead === 0) last.destroy();
        plain.destroy();
      },
    };
  }

  /** In TLS 1.3 the dialling side finishes its handshake before the other side has checked it. */
  #watchRejection(socket: TLSSocket, { tls, address }: SecureDial): void {
    const { explainRejection } = tls;
    if (explainRejection === undefined) return;
    const hungUp = (): void => {
      if (socket.bytesRead > 0) return;
      this.#failure = new HandshakeError('REJECTED', problemAt(address, explainRejection()));
    };
    socket.once('end', hungUp).once('error', hungUp);
  }
}

/**
 * Lets the credentials of a new client dial its sockets. gRPC hides a socket until it has connected,
 * so a dial whose packets are dropped would outlive its channel by two minutes.
 */
export function endDialsWith(client: Client): void {
  // No other channel shares this pool.
  const { subchannelPool: pool } = Reflect.get(client.getChannel(), 'internalChannel') as {
    readonly subchannelPool: { getOrCreateSubchannel(...about: unknown[]): Subchannel };
  };
  const create = pool.getOrCreateSubchannel.bind(pool);
  pool.getOrCreateSubchannel = (...about) => {
    const subchannel = create(...about);
    subchannel.connector.tcpConnect = subchannel.secureConnector.dial;
    return subchannel;
  };
}

function connected(socket: Socket): Promise<Socket> {
  return new Promise((resolve, reject) => {
    socket.once('connect', () => resolve(socket));
    socket.once('error', reject);
    socket.once('close', () => reject(new Error('the channel was closed')));
  });
}
