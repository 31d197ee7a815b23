import { createReadStream, fstatSync, readFileSync, type Stats } from 'node:fs';
import { isatty } from 'node:tty';
import { badUsage, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { errorCode, errorMessage } from '../../stdx/as-error.js';
import { formatSize } from '../../stdx/size.js';
import { requireInput } from '../shell/standard-input.js';
import { argumentBytes } from './keys.js';

/** The possible sources of a `put` value. At most one may be set. */
export interface ValueSource {
  readonly argument: string | undefined;
  /** `--value`: stored literally, even if it is `-`. */
  readonly literal?: string | undefined;
  readonly file: string | undefined;
}

/** The subset of standard input used here. */
export interface Input {
  /** Used to distinguish a pipe or file from a terminal or /dev/null. */
  readonly fd: number;
  /** Call only to read: opening a pipe makes it non-blocking for every process that shares it. */
  readonly open: () => AsyncIterable<Uint8Array>;
}

/** Prints a note for the user. */
type PrintNote = (line: string) => Promise<void>;

/** Delay before printing a note that the command is waiting for standard input. */
const NOTE_DELAY_MS = 1000;
const HINTS = ['kv help put'];
const LITERAL = 'to store a literal -, use --value=-';

/**
 * Reads the exact bytes of the value from the argument, a file or standard input.
 *
 * Reports the size of a value from standard input, because in a shell loop it may be the rest of
 * the loop's input.
 * @throws KvError KV_USAGE if there is no value, KV_VALUE_TOO_LARGE, KV_IO_FAILED
 */
export async function readValue(
  source: ValueSource,
  input: Input,
  printNote: PrintNote,
): Promise<Uint8Array> {
  const { argument, file } = source;
  const given = [argument, source.literal, file].filter((one) => one !== undefined);
  if (given.length > 1)
    throw badUsage('use only one of VALUE, --value and --file', { hints: HINTS });
  if (file !== undefined) return await readAll(createReadStream(file), `the file ${file}`);
  const text = source.literal ?? (argument === '-' ? undefined : argument);
  if (text !== undefined) {
    const value = argumentBytes(text, 'pass the value with --file or on standard input');
    return checkSize(value, 'VALUE');
  }
  requireInput('give a VALUE or --file');
  return argument === '-'
    ? await readExplicit(input, printNote)
    : await readImplicit(input, printNote);
}

/** Handles `-` by reading standard input, whatever its type. */
async function readExplicit(input: Input, printNote: PrintNote): Promise<Uint8Array> {
  if (isatty(input.fd)) await printNote('type the value, then press Ctrl-D on a new line');
  const isRest = wasReadBefore(input.fd);
  const value = await readWithNote(input, printNote);
  const size = sizeText(value);
  await printNote(
    isRest
      ? `value: the last ${size} of standard input, which was already partly read, as in a shell loop; ${LITERAL}`
      : `value: ${size} from standard input; ${LITERAL}`,
  );
  return value;
}

/** Handles a missing VALUE. Accepts only a pipe or an unread file. */
async function readImplicit(input: Input, printNote: PrintNote): Promise<Uint8Array> {
  const stat = statOf(input.fd);
  // Some programs connect a child's standard input through a socket.
  if (stat === undefined || !(stat.isFIFO() || stat.isFile() || stat.isSocket())) {
    const what = isatty(input.fd) ? 'a terminal' : 'not a pipe or a file';
    throw missing(`standard input is ${what}`);
  }
  if (wasReadBefore(input.fd)) throw sharedWithLoop();
  const value = await readWithNote(input, printNote);
  // If the system does not report the file offset, a short read reveals it.
  if (stat.isFile() && value.length < stat.size) throw sharedWithLoop();
  const size = sizeText(value);
  await printNote(`value: ${size} from standard input, because no VALUE was given`);
  return value;
}

function sharedWithLoop(): KvError {
  return missing(
    'standard input was already partly read, as in a shell loop; use --value="$VALUE" for a variable that may be empty, or - for the rest of the input',
  );
}

function sizeText({ length }: Uint8Array): string {
  return length === 1 ? '1 byte' : `${length} bytes`;
}

function missing(why: string): KvError {
  return badUsage(`no VALUE was given, and ${why}`, { hints: HINTS });
}

function statOf(fd: number): Stats | undefined {
  try {
    return fstatSync(fd);
  } catch {
    // Standard input is closed: there is nothing to read.
    return undefined;
  }
}

/** Whether part of the file has already been read. Only Linux reports a descriptor's offset. */
function wasReadBefore(fd: number): boolean {
  if (statOf(fd)?.isFile() !== true) return false;
  try {
    const position = /^pos:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8'))?.[1];
    return position !== undefined && position !== '0';
  } catch {
    return false;
  }
}

/** Reads all of standard input, and explains the wait if it takes long. */
async function readWithNote(input: Input, printNote: PrintNote): Promise<Uint8Array> {
  using _notice = isatty(input.fd)
    ? undefined
    : setTimeout(() => {
        // Failures of standard error are handled by the other writes to it.
        printNote('reading the value from standard input; waiting for end of input').catch(
          () => undefined,
        );
      }, NOTE_DELAY_MS);
  return await readAll(input.open(), 'standard input');
}

async function readAll(stream: AsyncIterable<Uint8Array>, what: string): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  try {
    for await (const chunk of stream) {
      chunks.push(chunk);
      length += chunk.length;
      if (length > LIMITS.valueBytesHard) break;
    }
  } catch (error) {
    throw unreadable(what, error);
  }
  return checkSize(Buffer.concat(chunks, length), what);
}

function checkSize(value: Uint8Array, what: string): Uint8Array {
  if (value.length <= LIMITS.valueBytesHard) return value;
  throw new KvError(
    'KV_VALUE_TOO_LARGE',
    `${what} is larger than ${formatSize(LIMITS.valueBytesHard)}, the maximum for any cluster`,
  );
}

function unreadable(what: string, error: unknown): KvError {
  const code = errorCode(error);
  if (code === 'ENOENT' || code === 'EISDIR' || code === 'EACCES') {
    const why = {
      ENOENT: 'no such file',
      EISDIR: 'it is a directory',
      EACCES: 'permission denied',
    };
    return badUsage(`cannot read ${what}: ${why[code]}`, { cause: error });
  }
  const message = errorMessage(error);
  return new KvError('KV_IO_FAILED', `cannot read ${what}: ${message}`, { cause: error });
}
