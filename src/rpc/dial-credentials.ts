import type { Socket } from 'node:net';
import { ChannelCredentials } from '@grpc/grpc-js';

type CreateConnector = ChannelCredentials['_createSecureConnector'];
type Connector = ReturnType<CreateConnector>;

/**
 * Connections without TLS, as `createInsecure` makes them, whose socket is closed with the channel also while nobody has answered
 * over it: gRPC itself would wait for the answer without an end.
 */
export class DialCredentials extends ChannelCredentials {
  readonly #plain = ChannelCredentials.createInsecure();

  override _isSecure(): boolean {
    return false;
  }

  override _equals(other: ChannelCredentials): boolean {
    return other instanceof DialCredentials;
  }

  override _createSecureConnector(...about: Parameters<CreateConnector>): Connector {
    const plain = this.#plain._createSecureConnector(...about);
    let last: Socket | undefined;
    let isClosed = false;
    return {
      waitForReady: () => plain.waitForReady(),
      getCallCredentials: () => plain.getCallCredentials(),
      connect: (socket) => {
        // gRPC closes the socket of a connector that fails.
        if (isClosed) return Promise.reject(new Error('the channel was closed'));
        last = socket;
        return plain.connect(socket);
      },
      destroy: () => {
        isClosed = true;
        // Calls may still be under way over one that was answered: gRPC closes it after them.
        if (last?.bytesRead === 0) last.destroy();
        plain.destroy();
      },
    };
  }
}
