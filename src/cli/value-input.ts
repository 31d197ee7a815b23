import { createReadStream, fstatSync, readFileSync, type Stats } from 'node:fs';
import { isatty } from 'node:tty';
import { KvError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { formatSize } from '../stdx/size.js';
import { argumentBytes } from './keys.js';

/** Where `put` is told to find its value; at most one of them. */
export interface ValueSource {
  readonly argument: string | undefined;
  /** `--value`: stored as it is, even when it is `-`. */
  readonly literal?: string | undefined;
  readonly file: string | undefined;
}

/** Standard input, as far as it matters here. */
export interface Input {
  /** Descriptor, to tell a pipe or a file from a terminal or /dev/null. */
  readonly fd: number;
  /** Called only to read: an open pipe is non-blocking for every process that shares it. */
  readonly open: () => AsyncIterable<Uint8Array>;
}

/** Receives a line for the user. */
type Tell = (line: string) => Promise<void>;

/** After this time without input, a note says that the command reads standard input. */
const PATIENCE_MS = 1000;
const HINTS = ['kv help put'];
const LITERAL = 'to store a literal -, use --value=-';

/**
 * The bytes to be written, exactly as they are in the argument, the file or standard input. What comes from standard input is
 * announced with its length: in a shell loop it is the rest of the list that the loop reads.
 * @throws KvError KV_USAGE when there is no value, KV_VALUE_TOO_LARGE, KV_IO_FAILED
 */
export async function readValue(
  source: ValueSource,
  input: Input,
  tell: Tell,
): Promise<Uint8Array> {
  const { argument, file } = source;
  const given = [argument, source.literal, file].filter((one) => one !== undefined);
  if (given.length > 1)
    throw new KvError('KV_USAGE', 'give only one of VALUE, --value and --file', { hints: HINTS });
  if (file !== undefined) return await readAll(createReadStream(file), `the file ${file}`);
  const text = source.literal ?? (argument === '-' ? undefined : argument);
  if (text !== undefined) {
    const value = argumentBytes(text, 'give the value with --file or on standard input');
    return checkSize(value, 'VALUE');
  }
  return argument === '-' ? await readAsked(input, tell) : await readUnasked(input, tell);
}

/** `-` was given: standard input is read, whatever it is. */
async function readAsked(input: Input, tell: Tell): Promise<Uint8Array> {
  if (isatty(input.fd)) await tell('type the value, then Ctrl-D on a line of its own');
  const isRest = wasReadBefore(input.fd);
  const value = await readPatiently(input, tell);
  const size = sizeText(value);
  await tell(
    isRest
      ? `value: the last ${size} of standard input, which was read before, as in a shell loop; ${LITERAL}`
      : `value: ${size} from standard input; ${LITERAL}`,
  );
  return value;
}

/** No VALUE was given: only a pipe, or a file from its beginning, can be meant. */
async function readUnasked(input: Input, tell: Tell): Promise<Uint8Array> {
  const stat = statOf(input.fd);
  // Sockets are how some programs connect the standard input of their children.
  if (stat === undefined || !(stat.isFIFO() || stat.isFile() || stat.isSocket())) {
    const what = isatty(input.fd) ? 'a terminal' : 'no pipe and no file';
    throw missing(`standard input is ${what}`);
  }
  if (wasReadBefore(input.fd)) throw sharedWithLoop();
  const value = await readPatiently(input, tell);
  // Where the system does not tell the position in a file, its size does.
  if (stat.isFile() && value.length < stat.size) throw sharedWithLoop();
  const size = sizeText(value);
  await tell(`value: ${size} from standard input, as no VALUE was given`);
  return value;
}

function sharedWithLoop(): KvError {
  return missing(
    'standard input was read before, as in a shell loop; use --value="$VALUE" for a variable that may be empty, or - for the rest of the input',
  );
}

function sizeText({ length }: Uint8Array): string {
  return length === 1 ? '1 byte' : `${length} bytes`;
}

function missing(why: string): KvError {
  return new KvError('KV_USAGE', `no VALUE is given, and ${why}`, { hints: HINTS });
}

function statOf(fd: number): Stats | undefined {
  try {
    return fstatSync(fd);
  } catch {
    // Standard input is closed: there is nothing to read.
    return undefined;
  }
}

/** Whether somebody has read a part of this file; only Linux tells the position of a descriptor. */
function wasReadBefore(fd: number): boolean {
  if (statOf(fd)?.isFile() !== true) return false;
  try {
    const position = /^pos:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8'))?.[1];
    return position !== undefined && position !== '0';
  } catch {
    return false;
  }
}

/** All of standard input; a user who did not mean it learns why the command waits. */
async function readPatiently(input: Input, tell: Tell): Promise<Uint8Array> {
  const notice = isatty(input.fd)
    ? undefined
    : setTimeout(() => {
        // An error of standard error ends the program where it is written to.
        tell('reading the value from standard input, until it ends').catch(() => undefined);
      }, PATIENCE_MS);
  try {
    return await readAll(input.open(), 'standard input');
  } finally {
    clearTimeout(notice);
  }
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
    `${what} has more than ${formatSize(LIMITS.valueBytesHard)}, the most that any cluster takes`,
  );
}

function unreadable(what: string, error: unknown): KvError {
  const code = error instanceof Error && 'code' in error ? error.code : undefined;
  if (code === 'ENOENT' || code === 'EISDIR' || code === 'EACCES') {
    const why = { ENOENT: 'there is none', EISDIR: 'it is a directory', EACCES: 'not permitted' };
    return new KvError('KV_USAGE', `cannot read ${what}: ${why[code]}`, { cause: error });
  }
  const message = error instanceof Error ? error.message : String(error);
  return new KvError('KV_IO_FAILED', `cannot read ${what}: ${message}`, { cause: error });
}
