import { TextDecoder } from 'node:util';
import { badUsage, type KvError } from '../../core/errors.js';
import { markedEncoding } from '../../stdx/decode-text.js';
import { quoted } from '../../stdx/nearest.js';
import { invalidInput, Undecided } from './file-errors.js';
import { bytesAsText } from './raw-bytes.js';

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

/** Returns the standard name of an encoding. @throws KvError KV_USAGE */
export function encodingNamed(label: string): string {
  // TextDecoder takes this label for Windows-1252, and so would accept any byte.
  if (/^(?:us-)?ascii$/i.test(label)) return 'utf-8';
  if (/^binary$/i.test(label)) return 'binary';
  try {
    return new TextDecoder(label.replace(/^utf16/i, 'utf-16')).encoding;
  } catch (cause) {
    const message = `--encoding: ${quoted(label)} is unknown: use a name such as utf-8, utf-16le, windows-1252, shift_jis or binary`;
    throw badUsage(message, { cause });
  }
}

/**
 * Decodes a stream as its byte order mark says, or else in the given encoding, or else as UTF-8. It
 * never substitutes a character. The encoding `binary` is UTF-8 with stand-ins for other bytes, which
 * the reader must restore.
 */
export class Transcoder {
  readonly #name: string;
  #encoding: string | undefined;
  #decoder: TextDecoder | undefined;
  /** The bytes that are too few to judge. */
  #held: Buffer = NOTHING;
  #line = 1;

  constructor(name: string, encoding: string | undefined) {
    this.#name = name;
    this.#encoding = encoding;
  }

  get encoding(): string {
    return this.#encoding ?? 'utf-8';
  }

  /** Decodes the next chunk, or the remainder if there is none. @throws KvError */
  convert(chunk?: Buffer): string {
    const isLast = chunk === undefined;
    let bytes: Buffer = Buffer.concat([this.#held, chunk ?? NOTHING]);
    this.#held = bytes;
    if (this.#decoder === undefined && !isLast && bytes.length < 4 && !bytes.includes(0x0a))
      return '';
    const decoder = (this.#decoder ??= this.#start(bytes));
    const isBinary = this.encoding === 'binary';
    this.#held = isBinary && !isLast ? bytes.subarray(completeLength(bytes)) : NOTHING;
    if (isBinary) bytes = bytesAsText(bytes.subarray(0, bytes.length - this.#held.length));
    // UTF-16 without a mark would pass for UTF-8.
    if (this.#encoding === undefined && bytes.includes(0))
      throw this.#invalid(bytes, 'has zero bytes');
    let text: string;
    try {
      // Without `stream`, some Node.js releases decode Windows-1252 as Latin-1.
      text = decoder.decode(bytes, { stream: true }) + (isLast ? decoder.decode() : '');
    } catch {
      // A fatal decoder can only report invalid input by throwing.
      throw this.#invalid(bytes, `is not valid ${this.encoding}`);
    }
    for (let at = text.indexOf('\n'); at !== -1; at = text.indexOf('\n', at + 1)) this.#line += 1;
    return text;
  }

  #start(bytes: Buffer): TextDecoder {
    const head = bytes.toString('latin1', 0, 1024);
    const kind = NOT_TEXT.find(([signature]) => signature.test(head))?.[1];
    if (kind !== undefined) throw invalidInput(`${this.#name} is ${kind}`);
    const marked = markedEncoding(bytes);
    if (marked !== 'utf-8' || this.#encoding !== 'binary')
      this.#encoding = marked ?? this.#encoding;
    return this.#newDecoder(true);
  }

  #newDecoder(fatal: boolean): TextDecoder {
    return new TextDecoder(this.encoding === 'binary' ? 'utf-8' : this.encoding, { fatal });
  }

  #invalid(bytes: Buffer, problem: string): KvError {
    const [valid = ''] = this.#newDecoder(false)
      .decode(bytes)
      .split(/[\0\uFFFD]/, 1);
    const line = this.#line + valid.split('\n').length - 1;
    return new Undecided(
      `${this.#name} ${problem} at or after line ${line}: save it as UTF-8, or import it with --encoding, such as windows-1252, utf-16le, or binary to keep all bytes`,
      { encoding: bytes.includes(0) ? 'utf-16le' : 'windows-1252' },
    );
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
