import { isAscii, isUtf8 } from 'node:buffer';
import { TextDecoder } from 'node:util';
import { badUsage, type KvError } from '../../core/errors.js';
import { quoted } from '../../stdx/nearest.js';
import { invalidInput } from './file-errors.js';
import { bytesAsText } from './raw-bytes.js';

export const BINARY_ADVICE = 'an import with --encoding binary keeps the bytes of binary values';

const NOTHING = Buffer.alloc(0);

const FROM_REDIS =
  'load it into Redis or Valkey, and copy the keys to kv\'s Redis port with RedisShake; see "Moving in from Redis" in docs/coding/redis.md';

/** Signatures of files that are mistaken for text. They match bytes read as Latin-1. */
const NOT_TEXT = [
  [/^PK\x03\x04/, 'a spreadsheet or ZIP archive: save the sheet as CSV, or unpack the archive'],
  [/^\xd0\xcf\x11\xe0/, 'an Excel workbook: save the sheet as CSV'],
  [/^[^]{257}ustar(?:\0|  \0)/, 'a tar archive: unpack it first'],
  [/^(?:\x1f\x8b|\x28\xb5\x2f\xfd|\xfd7zXZ|BZh\d1AY)/, 'compressed: unpack it first'],
  [/^(?:PAR1\x15|SQLite format 3\0|%PDF-)/, 'not a text file: export its data as CSV or JSON'],
  [/^(?:REDIS\d{4}|VALKEY\d{3})[\xf0-\xff]/, `a Redis snapshot: ${FROM_REDIS}`],
  [/^(?:SELECT \d+\r?\n[A-Z]+ |(?:SET|DEL) {5}\S)/, `a list of Redis commands: ${FROM_REDIS}`],
  [/^(?:#TS:\d+\r\n)?\*\d+\r\n\$\d+\r\n[A-Za-z]+\r\n/, `a log of Redis commands: ${FROM_REDIS}`],
  [/^(?:\xff\xfe\0\0|\0\0\xfe\xff)/, 'in UTF-32: save it as UTF-8'],
] as const;

const MARKS = [
  ['\xef\xbb\xbf', 'utf-8'],
  ['\xff\xfe', 'utf-16le'],
  ['\xfe\xff', 'utf-16be'],
] as const;

/** Bytes 0x80 to 0x9f of Windows-1252. Some Node.js releases decode them as Latin-1 controls. */
const WINDOWS_1252 = '€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ';
const UNASSIGNED = /[\x81\x8d\x8f\x90\x9d]/;
/** Whole words of another script, or a UTF-8 sequence. */
const NOT_WESTERN = /[\x81-\x9f\xa1-\xff]{4}|[\xc2-\xc5][\x80-\xbf]|\xe2[\x80-\x84][\x80-\xbf]/;

/** The fields by which the start of a file shows a JSON dump of Redis, whose strings are bytes. */
const DUMP_MARKS = [
  /"key"\s*:/,
  /"type"\s*:\s*"(?:string|hash|list|z?set|sortedset|stream)"/i,
  /"(?:db"\s*:\s*\d|(?:p?ttl|expiration|expireat)"\s*:)/,
];
const DUMP_HEAD_BYTES = 64 * 1024;

/** Returns the standard name of an encoding. @throws KvError KV_USAGE */
export function encodingNamed(label: string): string {
  // TextDecoder takes this label for Windows-1252, and so would accept any byte.
  if (/^(?:us-)?ascii$/i.test(label)) return 'ascii';
  if (/^binary$/i.test(label)) return 'binary';
  try {
    return new TextDecoder(label.replace(/^utf16/i, 'utf-16')).encoding;
  } catch (cause) {
    const message = `--encoding: ${quoted(label)} is unknown: use a name such as utf-8, utf-16le, windows-1252, shift_jis or binary`;
    throw badUsage(message, { cause });
  }
}

/**
 * Converts a stream of text to UTF-8, and never substitutes a character. ASCII fits both UTF-8 and
 * Windows-1252, so the choice between them waits for the first other byte, however late it comes.
 * The encoding `binary` is UTF-8 with stand-ins for other bytes, which the reader must restore.
 */
export class Transcoder {
  readonly #name: string;
  #encoding: string | undefined;
  #isGuess = false;
  #isStarted = false;
  #decoder: TextDecoder | undefined;
  /** The end of the last chunk, if it may be an incomplete character. */
  #held: Buffer = NOTHING;
  #line = 1;
  /** The first bytes, if they may choose `binary`. */
  #head: string | undefined;

  /** A byte order mark overrides `encoding`. With `keepsBytes`, a dump of Redis may be `binary`. */
  constructor(name: string, encoding: string | undefined, keepsBytes = false) {
    this.#name = name;
    this.#encoding = encoding;
    if (keepsBytes && encoding === undefined) this.#head = '';
  }

  get encoding(): string {
    return this.#encoding ?? 'utf-8';
  }

  /** Whether the encoding is a guess that the text cannot prove. */
  get isGuess(): boolean {
    return this.#isGuess && this.#encoding !== 'utf-8';
  }

  /** Converts the next chunk, or the remainder if there is none. @throws KvError */
  convert(chunk?: Buffer): Buffer {
    const isLast = chunk === undefined;
    let bytes: Buffer = Buffer.concat([this.#held, chunk ?? NOTHING]);
    this.#held = NOTHING;
    if (!this.#isStarted) {
      if (!isLast && bytes.length < 4 && !bytes.includes(0x0a)) {
        this.#held = bytes;
        return NOTHING;
      }
      bytes = this.#start(bytes);
    }
    if (!isLast && (this.encoding === 'utf-8' || this.encoding === 'binary')) {
      const end = completeLength(bytes);
      this.#held = bytes.subarray(end);
      bytes = bytes.subarray(0, end);
    }
    if (this.#isBinaryDump(bytes)) {
      this.#encoding = 'binary';
      this.#isGuess = true;
    }
    if (this.#encoding === undefined && !isAscii(bytes)) {
      this.#encoding = isUtf8(bytes) ? 'utf-8' : 'windows-1252';
      this.#isGuess = true;
    }
    const text = this.#decode(bytes, isLast);
    for (let at = text.indexOf(0x0a); at !== -1; at = text.indexOf(0x0a, at + 1)) this.#line += 1;
    return text;
  }

  #isBinaryDump(bytes: Buffer): boolean {
    if (this.#head === undefined || this.encoding !== 'utf-8') return false;
    const head = (this.#head += bytes.toString('latin1', 0, DUMP_HEAD_BYTES - this.#head.length));
    return !isUtf8(bytes) && DUMP_MARKS.every((mark) => mark.test(head));
  }

  #start(bytes: Buffer): Buffer {
    this.#isStarted = true;
    const head = bytes.toString('latin1', 0, 1024);
    const kind = NOT_TEXT.find(([signature]) => signature.test(head))?.[1];
    if (kind !== undefined) throw invalidInput(`${this.#name} is ${kind}`);
    const [mark = '', marked] = MARKS.find(([one]) => head.startsWith(one)) ?? [];
    if (marked !== 'utf-8' || this.#encoding !== 'binary')
      this.#encoding = marked ?? this.#encoding ?? unmarkedUtf16(head);
    return bytes.subarray(mark.length);
  }

  #decode(bytes: Buffer, isLast: boolean): Buffer {
    if (this.encoding === 'utf-8') {
      if (isUtf8(bytes)) return bytes;
      throw this.#notUtf8(bytes);
    }
    if (this.encoding === 'binary') return bytesAsText(bytes);
    if (this.encoding === 'ascii') {
      if (isAscii(bytes)) return bytes;
      throw this.#invalid();
    }
    if (this.encoding === 'windows-1252') {
      const text = bytes.toString('latin1');
      if (UNASSIGNED.test(text)) throw this.#isGuess ? this.#notUtf8(bytes) : this.#invalid();
      if (this.#isGuess && NOT_WESTERN.test(text)) throw this.#notUtf8(bytes);
      return Buffer.from(
        text.replaceAll(/[\x80-\x9f]/g, (one) => WINDOWS_1252[one.charCodeAt(0) - 0x80]!),
      );
    }
    this.#decoder ??= new TextDecoder(this.encoding, { fatal: true, ignoreBOM: true });
    try {
      return Buffer.from(this.#decoder.decode(bytes, { stream: !isLast }));
    } catch {
      // A fatal decoder can only report invalid input by throwing.
      throw this.#invalid();
    }
  }

  #invalid(): KvError {
    return invalidInput(
      `${this.#name} is not valid ${this.encoding} at or after line ${this.#line}: save it as UTF-8`,
    );
  }

  #notUtf8(bytes: Buffer): KvError {
    const lines = bytes.toString('latin1').split('\n');
    const at = lines.findIndex((line) => !isUtf8(Buffer.from(line, 'latin1')));
    const problem = this.#isGuess
      ? 'the encoding is mixed or unknown: save the file as UTF-8, or import it with --encoding'
      : 'the text is not valid UTF-8: save the file as UTF-8';
    const place = `${this.#name}, line ${this.#line + Math.max(0, at)}`;
    return invalidInput(`${place}: ${problem}; ${BINARY_ADVICE}`);
  }
}

/** Returns the length of `bytes` without a UTF-8 sequence that may continue in the next chunk. */
function completeLength(bytes: Buffer): number {
  for (let at = bytes.length - 1; at >= Math.max(0, bytes.length - 3); at--) {
    if (bytes[at]! < 0x80) break;
    if (bytes[at]! >= 0xc0) return at;
  }
  return bytes.length;
}

/** In any script, the separators and line ends of UTF-16 have a zero byte, always on one side. */
function unmarkedUtf16(head: string): string | undefined {
  const zeros = [...head.matchAll(/\0/g)];
  const odd = zeros.filter(({ index }) => index % 2 === 1).length;
  const margin = 2 * odd - zeros.length;
  if (Math.abs(margin) < Math.max(2, head.length / 32, zeros.length / 2)) return undefined;
  return margin > 0 ? 'utf-16le' : 'utf-16be';
}
