import { once } from 'node:events';
import { connect, createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';

/** A client sends `put` and `get`, and a coordinator sends `store` and `version`. */
export const KINDS = { put: 1, get: 2, store: 3, version: 4, reply: 5 } as const;

export interface Message {
  readonly kind: number;
  readonly key: number;
  readonly value?: Buffer | undefined;
}

export type Handler = (request: Message, reply: (value?: Buffer) => void) => void;

/** A frame is `length | kind | id | key`, each a u32le, and then the value. */
const HEADER_BYTES = 16;
const WINDOW_BYTES = 4 * 1024 * 1024;
const SETTINGS = { initialWindowSize: WINDOW_BYTES };

/** Requests and replies on one HTTP/2 stream. The frames of one turn leave in one write. */
export class FloorLink {
  readonly #stream: Duplex;
  readonly #handler: Handler | undefined;
  readonly #pending = new Map<number, () => void>();
  #lastId = 0;
  #outgoing: Buffer[] = [];
  #partial: Buffer | undefined;

  constructor(stream: Duplex, handler?: Handler) {
    this.#stream = stream;
    this.#handler = handler;
    stream.on('data', (chunk: Buffer) => this.#read(chunk)).on('error', exit);
  }

  request(message: Message, done: () => void): void {
    this.#pending.set(++this.#lastId, done);
    this.#send(this.#lastId, message);
  }

  #send(id: number, { kind, key, value }: Message): void {
    const header = Buffer.allocUnsafe(HEADER_BYTES);
    header.writeUInt32LE(HEADER_BYTES + (value?.length ?? 0), 0);
    header.writeUInt32LE(kind, 4);
    header.writeUInt32LE(id, 8);
    header.writeUInt32LE(key, 12);
    if (this.#outgoing.push(header) === 1) setImmediate(this.#flush);
    if (value !== undefined) this.#outgoing.push(value);
  }

  readonly #flush = (): void => {
    const parts = this.#outgoing;
    this.#outgoing = [];
    this.#stream.write(parts.length === 1 ? parts[0] : Buffer.concat(parts));
  };

  #read(chunk: Buffer): void {
    const bytes = this.#partial === undefined ? chunk : Buffer.concat([this.#partial, chunk]);
    let at = 0;
    while (bytes.length - at >= HEADER_BYTES && bytes.length - at >= bytes.readUInt32LE(at)) {
      const end = at + bytes.readUInt32LE(at);
      const [kind, key] = [bytes.readUInt32LE(at + 4), bytes.readUInt32LE(at + 12)];
      const value = bytes.subarray(at + HEADER_BYTES, end);
      this.#receive(bytes.readUInt32LE(at + 8), { kind, key, value });
      at = end;
    }
    this.#partial = at < bytes.length ? bytes.subarray(at) : undefined;
  }

  #receive(id: number, message: Message): void {
    if (message.kind === KINDS.reply) {
      this.#pending.get(id)?.();
      this.#pending.delete(id);
    } else
      this.#handler?.(message, (value) => this.#send(id, { kind: KINDS.reply, key: 0, value }));
  }
}

/** Serves links on a free loopback port, and returns the port. */
export async function listen(handler: Handler): Promise<number> {
  const server = createServer({ settings: SETTINGS })
    .on('session', (session) => session.setLocalWindowSize(WINDOW_BYTES))
    .on('stream', (stream: ServerHttp2Stream) => {
      stream.respond({ ':status': 200 });
      new FloorLink(stream, handler);
    });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

export async function dial(port: number): Promise<FloorLink> {
  const session = connect(`http://127.0.0.1:${port}`, { settings: SETTINGS }).on('error', exit);
  await once(session, 'connect');
  session.setLocalWindowSize(WINDOW_BYTES);
  return new FloorLink(session.request({ ':method': 'POST', ':path': '/' }));
}

/** The floor handles no failure: when one process ends, the others follow. */
function exit(): never {
  process.exit(1);
}
