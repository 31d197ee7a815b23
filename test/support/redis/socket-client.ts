import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { onTestFinished } from 'vitest';
import { endpointOf } from '../processes/real-node.js';
import { encode, ReplyDecoder, type Decoded } from './resp.js';
import type { TlsFiles } from '../security/certificates.js';

type Command = string | readonly string[];

/** A Redis client on a real socket. It reads only while it waits for a reply. */
export class SocketClient {
  readonly socket: Socket;
  readonly #decoder = new ReplyDecoder();
  #chunks: AsyncIterator<Buffer> | undefined;

  private constructor(socket: Socket) {
    this.socket = socket;
  }

  /** Connects until the end of the test. */
  static async open(address = '', tls?: Partial<TlsFiles>): Promise<SocketClient> {
    const options = { ...endpointOf(address), allowHalfOpen: true };
    const socket = tls === undefined ? connect(options) : connectTls({ ...options, ...tls });
    onTestFinished(() => void socket.destroy());
    await once(socket, tls === undefined ? 'connect' : 'secureConnect');
    return new SocketClient(socket);
  }

  /** Resolves once the network has taken all of it. */
  write(text: string): Promise<unknown> {
    return new Promise((resolve) => this.socket.write(text, 'latin1', resolve));
  }

  /** Returns the next replies, or fewer if the listener closes. */
  async take(count = Infinity): Promise<Decoded[]> {
    const { replies } = this.#decoder;
    const chunks = (this.#chunks ??= this.socket[Symbol.asyncIterator]() as AsyncIterator<Buffer>);
    while (replies.length < count) {
      const next = await chunks.next();
      if (next.done === true) break;
      this.#decoder.add(next.value);
    }
    return replies.splice(0, count);
  }

  async pipeline(commands: readonly Command[]): Promise<Decoded[]> {
    await this.write(commands.map(encode).join(''));
    return await this.take(commands.length);
  }

  async call(command: Command): Promise<Decoded | undefined> {
    return (await this.pipeline([command]))[0];
  }
}
