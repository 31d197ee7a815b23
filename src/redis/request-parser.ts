import { concatBytes } from '../stdx/bytes.js';
import { FifoQueue } from '../stdx/fifo-queue.js';
import { splitInline } from './inline-command.js';
import { LISTENER_LIMITS } from './listener-limits.js';

/** A command: its name and its arguments, as views of the input where possible. */
export interface ParsedCommand {
  readonly kind: 'command';
  readonly args: Uint8Array[];
  readonly sizeBytes: number;
  /** Set if the command was too large. `args` then lacks the discarded part, and may be empty. */
  readonly oversized: 'argument' | 'command' | undefined;
}

/** Input at which the parser stops. `problem` is the text of Redis's protocol error. */
export interface ParseProblem {
  /** After `needs-login`, parsing can go on once there is a login. `malformed` is final. */
  readonly kind: 'malformed' | 'needs-login';
  readonly problem: string;
}

type Parsed = ParsedCommand | ParseProblem;

const LF = 0x0a;
const CR = 0x0d;
const DOLLAR = 0x24;
const STAR = 0x2a;
const MINUS = 0x2d;
const ZERO = 0x30;
const COUNT_MAX = 2 ** 31 - 1;
const NOTHING = new Uint8Array(0);
const BAD_LINE_END = 'invalid CRLF in request';

/**
 * Parses the requests of RESP2 and RESP3, which are the same, and inline commands. It looks at each
 * byte a fixed number of times, and its results do not depend on how the input is split.
 */
export class RequestParser {
  readonly #waiting = new FifoQueue<Uint8Array>();
  #chunk: Uint8Array = NOTHING;
  #at = 0;
  #state: 'start' | 'length' | 'bytes' | 'cr' | 'lf' = 'start';
  #malformed: ParseProblem | undefined;
  /** The start of a line that continues in a later chunk. */
  #partial: Uint8Array = NOTHING;
  #partialBytes = 0;
  /** The last whole line is `#line[#lineStart, #lineEnd)`, without its line feed. */
  #line: Uint8Array = NOTHING;
  #lineStart = 0;
  #lineEnd = 0;
  #args: Uint8Array[] = [];
  #argsLeft = 0;
  #sizeBytes = 0;
  #oversized: ParsedCommand['oversized'];
  #length = 0;
  #bytesLeft = 0;
  /** Collects an argument that spans chunks. */
  #collected: Uint8Array | undefined;

  /** Adds input, which must not change afterwards. The caller bounds how much waits here. */
  push(chunk: Uint8Array): void {
    if (chunk.length > 0) this.#waiting.push(chunk);
  }

  /** Whether some input has not been looked at. */
  hasInput(): boolean {
    return this.#at < this.#chunk.length || this.#waiting.size > 0;
  }

  /** Returns the next command, or undefined if that needs more input. */
  next(isLoggedIn: boolean): Parsed | undefined {
    while (this.#malformed === undefined) {
      const refusal = isLoggedIn ? undefined : this.#refusalBeforeLogin();
      if (refusal !== undefined) return { kind: 'needs-login', problem: refusal };
      if (this.#at === this.#chunk.length) {
        this.#chunk = this.#waiting.shift() ?? NOTHING;
        this.#at = 0;
        if (this.#chunk === NOTHING) return undefined;
      }
      const command = this.#step();
      if (command !== undefined) return command;
    }
    return this.#malformed;
  }

  #refusalBeforeLogin(): string | undefined {
    if (this.#argsLeft > LISTENER_LIMITS.argumentsBeforeLogin)
      return 'unauthenticated multibulk length';
    const isLong = this.#bytesLeft > LISTENER_LIMITS.argumentBytesBeforeLogin;
    return isLong ? 'unauthenticated bulk length' : undefined;
  }

  #step(): ParsedCommand | undefined {
    switch (this.#state) {
      case 'start':
        if (!this.#readLine()) return undefined;
        if (this.#line[this.#lineStart] !== STAR) return this.#inline();
        this.#startCommand();
        return undefined;
      case 'length':
        if (this.#readLine()) this.#startArgument();
        return undefined;
      case 'bytes':
        this.#readBytes();
        return undefined;
      case 'cr':
        if (this.#chunk[this.#at++] === CR) this.#state = 'lf';
        else this.#fail(BAD_LINE_END);
        return undefined;
      case 'lf':
        if (this.#chunk[this.#at++] === LF) return this.#endArgument();
        this.#fail(BAD_LINE_END);
        return undefined;
    }
  }

  /** Returns false if the line continues in a later chunk, or is too long. */
  #readLine(): boolean {
    const chunk = this.#chunk;
    const start = this.#at;
    let end = start;
    while (end < chunk.length && chunk[end] !== LF) end += 1;
    const isWhole = end < chunk.length;
    this.#at = isWhole ? end + 1 : end;
    if (this.#partialBytes + end - start > LISTENER_LIMITS.lineBytes) {
      const first = this.#partialBytes > 0 ? this.#partial[0] : chunk[start];
      if (this.#state === 'length') this.#fail('too big bulk count string');
      else this.#fail(first === STAR ? 'too big mbulk count string' : 'too big inline request');
      return false;
    }
    if (isWhole && this.#partialBytes === 0) {
      this.#setLine(chunk, start, end);
      return true;
    }
    this.#keepPartial(chunk.subarray(start, end));
    if (!isWhole) return false;
    this.#setLine(this.#partial, 0, this.#partialBytes);
    this.#partial = NOTHING;
    this.#partialBytes = 0;
    return true;
  }

  #keepPartial(piece: Uint8Array): void {
    const bytes = this.#partialBytes + piece.length;
    if (bytes > this.#partial.length)
      this.#partial = concatBytes(this.#partial, new Uint8Array(bytes));
    this.#partial.set(piece, this.#partialBytes);
    this.#partialBytes = bytes;
  }

  #setLine(line: Uint8Array, start: number, end: number): void {
    this.#line = line;
    this.#lineStart = start;
    this.#lineEnd = end;
  }

  /** Returns the number after the line's first byte. It is NaN unless written as Redis writes it. */
  #number(): number {
    const line = this.#line;
    const end = this.#lineEnd - 1;
    const isNegative = line[this.#lineStart + 1] === MINUS;
    const start = this.#lineStart + (isNegative ? 2 : 1);
    if (line[end] !== CR) this.#fail(BAD_LINE_END);
    if (start >= end || (line[start] === ZERO && (isNegative || end - start > 1))) return NaN;
    let value = 0;
    for (let at = start; at < end; at++) {
      const digit = line[at]! - ZERO;
      if (digit < 0 || digit > 9) return NaN;
      value = value * 10 + digit;
    }
    // An idle connection must not keep its last chunk alive.
    this.#line = NOTHING;
    return isNegative ? -value : value;
  }

  #inline(): ParsedCommand | undefined {
    const line = this.#line.subarray(this.#lineStart, this.#lineEnd);
    this.#line = NOTHING;
    const args = splitInline(line);
    if (args === undefined) this.#fail('unbalanced quotes in request');
    if (args === undefined || args.length === 0) return undefined;
    const sizeBytes = line.length + args.length * LISTENER_LIMITS.argumentOverheadBytes;
    return { kind: 'command', args, sizeBytes, oversized: undefined };
  }

  #startCommand(): void {
    const count = this.#number();
    if (!(count <= COUNT_MAX)) this.#fail('invalid multibulk length');
    if (!(count > 0)) return;
    this.#argsLeft = count;
    this.#state = 'length';
  }

  #startArgument(): void {
    const first = this.#lineStart < this.#lineEnd ? this.#line[this.#lineStart]! : LF;
    if (first !== DOLLAR) this.#fail(`expected '$', got '${String.fromCharCode(first)}'`);
    const length = this.#number();
    if (!(length >= 0 && length <= LISTENER_LIMITS.frameBytes)) this.#fail('invalid bulk length');
    this.#sizeBytes += length + LISTENER_LIMITS.argumentOverheadBytes;
    if (length > LISTENER_LIMITS.argumentBytes) this.#oversized ??= 'argument';
    if (this.#sizeBytes > LISTENER_LIMITS.unfinishedBytes) this.#oversized ??= 'command';
    this.#length = length;
    this.#bytesLeft = length;
    this.#state = 'bytes';
  }

  #readBytes(): void {
    const start = this.#at;
    const bytes = Math.min(this.#bytesLeft, this.#chunk.length - start);
    if (this.#oversized === undefined) {
      const piece = this.#chunk.subarray(start, start + bytes);
      if (bytes === this.#length) this.#args.push(piece);
      else (this.#collected ??= this.#newArgument()).set(piece, this.#length - this.#bytesLeft);
    }
    this.#at += bytes;
    this.#bytesLeft -= bytes;
    if (this.#bytesLeft === 0) this.#state = 'cr';
  }

  #newArgument(): Uint8Array {
    const argument = new Uint8Array(this.#length);
    this.#args.push(argument);
    return argument;
  }

  #endArgument(): ParsedCommand | undefined {
    this.#collected = undefined;
    this.#argsLeft -= 1;
    this.#state = this.#argsLeft > 0 ? 'length' : 'start';
    if (this.#argsLeft > 0) return undefined;
    const args = this.#args;
    const oversized = this.#oversized;
    const sizeBytes = Math.min(this.#sizeBytes, LISTENER_LIMITS.unfinishedBytes);
    this.#args = [];
    this.#sizeBytes = 0;
    this.#oversized = undefined;
    return { kind: 'command', args, sizeBytes, oversized };
  }

  /** The first problem counts. */
  #fail(problem: string): void {
    this.#malformed ??= { kind: 'malformed', problem };
  }
}
