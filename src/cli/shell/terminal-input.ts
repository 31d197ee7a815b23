import { StringDecoder } from 'node:string_decoder';
import type { Readable } from 'node:stream';

/** Text to insert, a key that edits the line, or a key whose meaning the editor decides. */
type InputPiece =
  | { readonly kind: 'text' | 'key'; readonly text: string }
  | { readonly kind: 'enter' | 'tab'; readonly text?: undefined };

/** How long the terminal must be silent before its input counts as complete. */
const QUIET_MS = {
  /** After a tab or a line end, which may be a key or the middle of a paste. */
  burst: 20,
  /** Inside the escape sequence of a key. */
  sequence: 500,
  /** Inside a bracketed paste. */
  bracket: 5_000,
  /** After a failed command, until more of its paste has arrived, and from then on. */
  failure: 50,
  failedPaste: 300,
};
const BURST_CHARACTERS = 64 * 1024 * 1024;
const PASTE_START = '\x1b[200~';
const PASTE_END = '\x1b[201~';
/** A bracketed paste, a line end, an escape sequence, a control key, or a run of text. */
const PIECE =
  /\x1b\[200~([^]*?)(?:\x1b\[201~|$)|(\r\n?|\n)|(\x1b(?:\[[0-?]*[@-~]|O.|[^\x1b])?|[\0-\x1f\x7f])|[^\0-\x1f\x7f]+/g;

/**
 * Tells pasted text from keys. A terminal with bracketed paste marks the text. On any other, a tab
 * is text if more follows it at once.
 */
export class TerminalInput {
  readonly #stream: Readable;
  readonly #decoder = new StringDecoder();
  /** The next piece is last. */
  #pieces: InputPiece[] = [];

  constructor(stream: Readable) {
    this.#stream = stream;
  }

  /** Returns undefined once the terminal has closed. */
  async next(): Promise<InputPiece | undefined> {
    while (this.#pieces.length === 0) {
      const burst = await this.#burst();
      if (burst === '') return undefined;
      this.#pieces = piecesOf(burst).reverse();
    }
    return this.#pieces.pop();
  }

  /** Drops what has arrived and what is still arriving. Returns how many lines with text that was. */
  async discard(): Promise<number> {
    let dropped = this.#pieces
      .splice(0)
      .reverse()
      .map(({ kind, text = '' }) => (kind === 'enter' ? '\n' : kind === 'text' ? text : ''))
      .join('');
    while (dropped.length < BURST_CHARACTERS) {
      const more = await this.#read(dropped === '' ? QUIET_MS.failure : QUIET_MS.failedPaste);
      if (more === '') break;
      dropped += more;
    }
    return dropped.split(/[\r\n]/).filter((line) => line.trim() !== '').length;
  }

  /** Reads a whole paste before any of it runs, because a command's own prompt would take the rest. */
  async #burst(): Promise<string> {
    const chunks: string[] = [];
    let length = 0;
    let tail = '';
    let isInPaste = false;
    let mayBePaste = false;
    for (let quietMs: number | undefined; length < BURST_CHARACTERS;) {
      const more = await this.#read(quietMs);
      if (more === '') break;
      chunks.push(more);
      length += more.length;
      tail = tail.slice(-PASTE_START.length) + more;
      const start = tail.lastIndexOf(PASTE_START);
      const end = tail.lastIndexOf(PASTE_END);
      if (start !== end) isInPaste = start > end;
      mayBePaste ||= /[\t\r\n]/.test(more);
      if (isInPaste) quietMs = QUIET_MS.bracket;
      else if (/\x1b(?:\[[0-?]*|O)?$/.test(tail)) quietMs = QUIET_MS.sequence;
      else if (mayBePaste) quietMs = QUIET_MS.burst;
      else break;
    }
    return chunks.join('');
  }

  /** Returns the next text, or none after silence or at the end. Between calls, nothing is read. */
  #read(quietMs: number | undefined): Promise<string> {
    const stream = this.#stream;
    if (stream.readableEnded || stream.destroyed) return Promise.resolve('');
    return new Promise((resolve) => {
      let immediate: NodeJS.Immediate | undefined;
      const settle = (text: string): void => {
        clearTimeout(timer);
        clearImmediate(immediate);
        stream.off('data', onData).off('end', onEnd).off('error', onEnd).pause();
        resolve(text);
      };
      const onEnd = (): void => settle('');
      const onData = (chunk: Buffer | string): void => {
        const text = this.#decoder.write(chunk);
        if (text !== '') settle(text);
      };
      // On a busy machine the timer fires late, so input that is waiting gets one more turn.
      const onQuiet = (): void => void (immediate = setImmediate(onEnd));
      const timer = quietMs === undefined ? undefined : setTimeout(onQuiet, quietMs);
      stream.on('data', onData).on('end', onEnd).on('error', onEnd).resume();
    });
  }
}

function piecesOf(burst: string): InputPiece[] {
  const pieces: InputPiece[] = [];
  for (const { 0: text, 1: pasted, 2: lineEnd, 3: key, index } of burst.matchAll(PIECE)) {
    // Terminals send the line ends of a paste as CR.
    for (const [at, line] of pasted?.split(/\r\n?|\n/).entries() ?? []) {
      if (at > 0) pieces.push({ kind: 'enter' });
      if (line !== '') pieces.push({ kind: 'text', text: line });
    }
    if (pasted !== undefined) continue;
    if (lineEnd !== undefined) pieces.push({ kind: 'enter' });
    else if (key === '\t' && /^\t*$/.test(burst.slice(index))) pieces.push({ kind: 'tab' });
    else pieces.push({ kind: key === undefined || key === '\t' ? 'text' : 'key', text });
  }
  return pieces;
}
