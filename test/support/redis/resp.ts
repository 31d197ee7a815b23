/** A decoded reply. Statuses and errors keep their first character: `+OK`, `-ERR ...`. */
export type Decoded = string | number | null | readonly Decoded[];

/** Encodes a command, given as words or as one line. Text is Latin-1, so it can hold any byte. */
export function encode(command: string | readonly string[]): string {
  const words = typeof command === 'string' ? command.split(' ') : command;
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
}

export function bytesOf(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'latin1'));
}

export function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
}

/** Decodes the replies of RESP2 and RESP3. A map becomes a list of keys and values. */
export class ReplyDecoder {
  readonly replies: Decoded[] = [];
  #text = '';
  #at = 0;

  add(bytes: Uint8Array): void {
    this.#text = this.#text.slice(this.#at) + textOf(bytes);
    this.#at = 0;
    for (;;) {
      const start = this.#at;
      const reply = this.#next();
      if (reply === undefined) {
        this.#at = start;
        return;
      }
      this.replies.push(reply);
    }
  }

  #next(): Decoded | undefined {
    const end = this.#text.indexOf('\r\n', this.#at);
    if (end < 0) return undefined;
    const line = this.#text.slice(this.#at, end);
    const type = line.charAt(0);
    const count = Number(line.slice(1));
    this.#at = end + 2;
    if (type === '+' || type === '-') return line;
    if (type === ':') return count;
    if (type === '_' || count === -1) return null;
    if (type === '$' || type === '=') {
      this.#at += count + 2;
      return this.#at > this.#text.length ? undefined : this.#text.slice(end + 2, this.#at - 2);
    }
    if (!'*%~'.includes(type)) throw new Error(`not a reply: ${line}`);
    const items: Decoded[] = [];
    while (items.length < (type === '%' ? 2 * count : count)) {
      const item = this.#next();
      if (item === undefined) return undefined;
      items.push(item);
    }
    return items;
  }
}
