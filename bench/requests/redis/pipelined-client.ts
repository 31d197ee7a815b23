import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { LinkedList, type Linked } from '../../../src/stdx/linked-list.js';

type Reply = Buffer | number | null;

interface Waiter extends Linked<Waiter> {
  readonly resolve: (reply: Reply) => void;
  readonly reject: (error: Error) => void;
}

/**
 * A RESP2 client for commands whose reply is no array. It sends the commands of one event-loop turn
 * in one write, as ioredis does with auto-pipelining.
 */
export class PipelinedClient {
  readonly #socket: Socket;
  readonly #waiters = new LinkedList<Waiter>();
  #unsent = '';
  #unread: Buffer = Buffer.alloc(0);

  private constructor(socket: Socket) {
    this.#socket = socket.setNoDelay();
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    socket.on('error', (error) => {
      while (this.#waiters.first !== undefined) this.#settle(error);
    });
  }

  static async connect(port: number): Promise<PipelinedClient> {
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect');
    return new PipelinedClient(socket);
  }

  /** Sends a command. Each character is one byte. */
  call(...words: readonly string[]): Promise<Reply> {
    if (this.#unsent === '')
      setImmediate(() => {
        this.#socket.write(this.#unsent, 'latin1');
        this.#unsent = '';
      });
    this.#unsent += `*${words.length}\r\n`;
    for (const word of words) this.#unsent += `$${word.length}\r\n${word}\r\n`;
    return new Promise((resolve, reject) => {
      this.#waiters.add({ resolve, reject, previous: undefined, next: undefined });
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #receive(chunk: Buffer): void {
    const bytes = this.#unread.length === 0 ? chunk : Buffer.concat([this.#unread, chunk]);
    let at = 0;
    for (let end = bytes.indexOf(10); end >= 0; end = bytes.indexOf(10, at)) {
      const line = bytes.toString('latin1', at, end - 1);
      const number = Number(line.slice(1));
      const hasBody = line.startsWith('$') && number >= 0;
      const next = end + 1 + (hasBody ? number + 2 : 0);
      if (next > bytes.length) break;
      if (line.startsWith('-')) this.#settle(new Error(line.slice(1)));
      else if (hasBody) this.#settle(bytes.subarray(end + 1, next - 2));
      else this.#settle(line.startsWith(':') ? number : null);
      at = next;
    }
    this.#unread = bytes.subarray(at);
  }

  #settle(reply: Reply | Error): void {
    const waiter = this.#waiters.first;
    if (waiter === undefined) throw new Error('the server sent a reply without a command');
    this.#waiters.delete(waiter);
    if (reply instanceof Error) waiter.reject(reply);
    else waiter.resolve(reply);
  }
}
