import { utf8Encode } from '../stdx/bytes.js';
import { FifoQueue } from '../stdx/fifo-queue.js';
import { transientBytes } from '../stdx/transient-bytes.js';
import type { Reply } from './reply.js';

/** The version of RESP that a connection speaks. */
export type Protocol = 2 | 3;

/** The most that one write takes, so that even a slow reader shows progress. */
const PIECE_BYTES = 256 * 1024;
/** Longer values are sent from their own memory. */
const COPIED_BYTES = 16 * 1024;
const FIRST_BYTES = 128;
const NOTHING = new Uint8Array(0);
const LINE_BREAKS = /[\r\n]/g;
const NOT_ONE_ASCII_LINE = /[^ -~]/;

/** Encodes replies, and holds the bytes until the socket takes them. When empty, it holds no memory. */
export class ReplyWriter {
  readonly #pieces = new FifoQueue<Uint8Array>();
  #piecesBytes = 0;
  #buffer: Uint8Array = NOTHING;
  #used = 0;
  #lastUsed = 0;

  /** The bytes that have not been taken. */
  get sizeBytes(): number {
    return this.#piecesBytes + this.#used;
  }

  add(reply: Reply, protocol: Protocol): void {
    if (reply === null) this.#line(protocol === 3 ? '_' : '$-1');
    else if (typeof reply !== 'object') this.#line(`:${reply}`);
    else if (reply instanceof Uint8Array) this.#bulk('$', reply);
    else if (!('kind' in reply)) this.#list(`*${reply.length}`, reply, protocol);
    else if (reply.kind === 'status') this.#text('+', reply.text);
    else if (reply.kind === 'error') this.#text('-', reply.text);
    else if (reply.kind === 'null-array') this.#line(protocol === 3 ? '_' : '*-1');
    else if (reply.kind === 'map') {
      const { items } = reply;
      this.#list(protocol === 3 ? `%${items.length / 2}` : `*${items.length}`, items, protocol);
    } else if (reply.kind === 'set')
      this.#list(`${protocol === 3 ? '~' : '*'}${reply.items.length}`, reply.items, protocol);
    else if (reply.kind === 'push')
      this.#list(`${protocol === 3 ? '>' : '*'}${reply.items.length}`, reply.items, protocol);
    else if (reply.kind === 'boolean')
      this.#line(protocol === 3 ? `#${reply.value ? 't' : 'f'}` : `:${Number(reply.value)}`);
    else if (protocol === 2) this.#bulk('$', utf8Encode(reply.text));
    else if (reply.kind === 'verbatim')
      this.#bulk('=', utf8Encode(`${reply.format ?? 'txt'}:${reply.text}`));
    else this.#text(reply.kind === 'double' ? ',' : '(', reply.text);
  }

  /** Removes and returns the next bytes to send. */
  take(): Uint8Array | undefined {
    if (this.#pieces.size === 0) return this.#takeBuffer();
    const piece = this.#pieces.shift();
    this.#piecesBytes -= piece?.length ?? 0;
    return piece;
  }

  #takeBuffer(): Uint8Array | undefined {
    if (this.#used === 0) return undefined;
    const piece = this.#buffer.subarray(0, this.#used);
    this.#lastUsed = Math.min(this.#used, COPIED_BYTES);
    this.#buffer = NOTHING;
    this.#used = 0;
    return piece;
  }

  #list(head: string, items: readonly Reply[], protocol: Protocol): void {
    this.#line(head);
    for (const item of items) this.add(item, protocol);
  }

  /** A line break in the text would let a client's argument pass for a reply. */
  #text(type: string, text: string): void {
    if (!NOT_ONE_ASCII_LINE.test(text)) {
      this.#line(type + text);
      return;
    }
    this.#bytes(utf8Encode(type + text.replace(LINE_BREAKS, ' ')));
    this.#line('');
  }

  #bulk(type: string, bytes: Uint8Array): void {
    this.#line(`${type}${bytes.length}`);
    this.#bytes(bytes);
    this.#line('');
  }

  #bytes(bytes: Uint8Array): void {
    if (bytes.length <= COPIED_BYTES) {
      this.#reserve(bytes.length + 2);
      this.#buffer.set(bytes, this.#used);
      this.#used += bytes.length;
      return;
    }
    this.#queue(this.#takeBuffer());
    this.#lastUsed = 0;
    for (let at = 0; at < bytes.length; at += PIECE_BYTES)
      this.#queue(bytes.subarray(at, at + PIECE_BYTES));
  }

  #line(ascii: string): void {
    this.#reserve(ascii.length + 2);
    const buffer = this.#buffer;
    let at = this.#used;
    for (let i = 0; i < ascii.length; i++) buffer[at++] = ascii.charCodeAt(i);
    buffer[at++] = 0x0d;
    buffer[at++] = 0x0a;
    this.#used = at;
  }

  #reserve(bytes: number): void {
    if (this.#used + bytes <= this.#buffer.length) return;
    if (this.#used + bytes > PIECE_BYTES) this.#queue(this.#takeBuffer());
    const wanted = Math.max(FIRST_BYTES, this.#lastUsed, 2 * this.#buffer.length);
    const larger = transientBytes(Math.max(this.#used + bytes, Math.min(wanted, PIECE_BYTES)));
    if (this.#used > 0) larger.set(this.#buffer.subarray(0, this.#used));
    this.#buffer = larger;
  }

  #queue(piece: Uint8Array | undefined): void {
    if (piece === undefined) return;
    this.#pieces.push(piece);
    this.#piecesBytes += piece.length;
  }
}
