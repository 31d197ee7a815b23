import { closeSync, existsSync, fstatSync, openSync, readSync, type Stats } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { KvError } from '../core/errors.js';
import { asError } from '../stdx/as-error.js';
import { decodeText } from '../stdx/decode-text.js';
import { shellQuote } from '../stdx/shell-words.js';

const FILE_BYTES = 1024 * 1024;

/** What each pipe delivered, by its path. A pipe can be read only once, but a node needs its keys again. */
const piped = new Map<string, string>();

/**
 * Reads a private key or a password, like `readTextFile`.
 * @throws KvError KV_CONFIG_INVALID, with the `chmod` to type if others have access to the file
 */
export function readSecretFile(path: string): string {
  return readText(path, (stats) => {
    if (!isExposed(stats) || isCredential(path, stats)) return;
    const mode = (stats.mode & 0o777).toString(8);
    const remedy = existsSync(join(dirname(path), '..data'))
      ? "give the Secret's volume defaultMode: 0440, and the pod an fsGroup"
      : `chmod 600 ${shellQuote(path)}`;
    throw invalid(`other users have access to ${path} (mode ${mode}). Restrict it: ${remedy}`);
  });
}

/** Like `readSecretFile`, but it reads a pipe again: each command of a shell has its own password. */
export function readSecretOnce(path: string): string {
  const text = readSecretFile(path);
  piped.delete(path);
  return text;
}

/**
 * Reads a small UTF-8 or UTF-16 file, without its byte order mark and with Unix line ends.
 * @throws KvError KV_CONFIG_INVALID
 */
export function readTextFile(path: string): string {
  return readText(path, () => undefined);
}

/** Whether other users have access to a file, so that it must not hold a secret. */
export function isExposed(stats: Stats): boolean {
  // Windows has no permission bits, and a pipe or terminal stores nothing.
  if (process.getgroups === undefined || !stats.isFile()) return false;
  return !isPrivate(stats, process.getgroups());
}

/**
 * Whether only the owner has access. One of `groups` may also read a file that root owns, because
 * Kubernetes mounts secrets that way. So may root's own group: systemd's `LoadCredential=` admits the
 * service's user with an access control list, whose mask shows as the group's bits.
 */
export function isPrivate(
  { mode, uid, gid }: Pick<Stats, 'mode' | 'uid' | 'gid'>,
  groups: readonly number[],
): boolean {
  const forbidden = uid === 0 && (gid === 0 || groups.includes(gid)) ? 0o037 : 0o077;
  return (mode & forbidden) === 0;
}

/** systemd keeps everybody else out of this folder, whoever owns the files in a user namespace. */
function isCredential(path: string, { mode }: Stats): boolean {
  const folder = process.env['CREDENTIALS_DIRECTORY'] ?? '';
  return folder !== '' && dirname(resolve(path)) === resolve(folder) && (mode & 0o037) === 0;
}

function readText(path: string, check: (stats: Stats) => void): string {
  const known = piped.get(path);
  if (known !== undefined) return known;
  let bytes: Uint8Array;
  const source = { isPipe: false };
  try {
    bytes = readAtMost(path, FILE_BYTES + 1, (stats) => {
      source.isPipe = stats.isFIFO() || stats.isSocket();
      check(stats);
    });
  } catch (error) {
    if (error instanceof KvError) throw error;
    const { message } = asError(error);
    throw invalid(`cannot read ${path}: ${/^E\w+: ([^,]+)/.exec(message)?.[1] ?? message}`, error);
  }
  if (bytes.length > FILE_BYTES) throw invalid(`${path} is larger than 1 MiB; check the path`);
  const { text, isExact } = decodeText(bytes);
  if (!isExact || text.includes('\0'))
    throw invalid(
      `${path} is not UTF-8 text; save text as UTF-8, and certificates and keys as PEM`,
    );
  const lines = text.replaceAll(/\r\n?/g, '\n');
  if (source.isPipe && lines !== '') piped.set(path, lines);
  return lines;
}

/** Reads up to `max` bytes. `check` sees the open file, which cannot be swapped afterwards. */
export function readAtMost(path: string, max: number, check?: (stats: Stats) => void): Uint8Array {
  // Programs such as Node.js give their children a socket as standard input, which Linux cannot open again.
  const isInput = path === '/dev/stdin' && fstatSync(0).isSocket();
  const file = isInput ? 0 : openSync(path, 'r');
  try {
    check?.(fstatSync(file));
    const bytes = new Uint8Array(max);
    let length = 0;
    while (length < max) {
      const count = readSync(file, bytes, length, max - length, null);
      if (count === 0) break;
      length += count;
    }
    return bytes.subarray(0, length);
  } finally {
    if (!isInput) closeSync(file);
  }
}

function invalid(message: string, cause?: unknown): KvError {
  return new KvError('KV_CONFIG_INVALID', message, { cause });
}
