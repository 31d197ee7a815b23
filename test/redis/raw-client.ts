import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

/** A reply with its type: the first line as it was sent, and the content or items that follow it. */
export type RawReply = string | RawList;

/** Its first item is its type. */
type RawList = readonly RawReply[];

/** A Redis connection that keeps each reply's type, so that two servers can be compared exactly. */
export class RawClient {
  readonly #socket: Socket;
  readonly #chunks: AsyncIterator<string>;
  #text = '';

  private constructor(socket: Socket) {
    this.#socket = socket.setEncoding('latin1').setNoDelay();
    this.#chunks = socket[Symbol.asyncIterator]();
  }

  static async connect(port: number): Promise<RawClient> {
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect');
    return new RawClient(socket);
  }

  /** Sends the commands in one write, and returns their replies. Each character is one byte. */
  async pipeline(commands: readonly (readonly string[])[]): Promise<RawReply[]> {
    const bulk = (word: string): string => `$${word.length}\r\n${word}\r\n`;
    const frames = commands.map((words) => `*${words.length}\r\n${words.map(bulk).join('')}`);
    this.#socket.write(frames.join(''), 'latin1');
    return await this.#replies(commands.length);
  }

  close(): void {
    this.#socket.destroy();
  }

  async #replies(count: number): Promise<RawReply[]> {
    const replies: RawReply[] = [];
    while (replies.length < count) replies.push(await this.#reply());
    return replies;
  }

  async #reply(): Promise<RawReply> {
    while (!this.#text.includes('\r\n')) await this.#receive();
    const line = await this.#take(this.#text.indexOf('\r\n'));
    const [type, length] = [line.charAt(0), Number(line.slice(1))];
    if (!'$=*~%'.includes(type) || length < 0) return line;
    if (type === '$' || type === '=') return `${type}${await this.#take(length)}`;
    return [type, ...(await this.#replies(type === '%' ? 2 * length : length))];
  }

  /** Takes this many bytes, and the line end after them. */
  async #take(length: number): Promise<string> {
    while (this.#text.length < length + 2) await this.#receive();
    const taken = this.#text.slice(0, length);
    this.#text = this.#text.slice(length + 2);
    return taken;
  }

  async #receive(): Promise<void> {
    const chunk = await this.#chunks.next();
    if (chunk.done === true) throw new Error('the server closed the connection');
    this.#text += chunk.value;
  }
}
