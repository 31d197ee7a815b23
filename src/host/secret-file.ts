import { closeSync, existsSync, fstatSync, openSync, readSync, type Stats } from 'node:fs';
import { dirname, join } from 'node:path';
import { KvError } from '../core/errors.js';
import { asError } from '../stdx/as-error.js';
import { decodeText } from '../stdx/decode-text.js';
import { shellQuote } from '../stdx/shell-words.js';

const FILE_BYTES = 1024 * 1024;

/**
 * Reads a private key or a password, like `readTextFile`.
 * @throws KvError KV_CONFIG_INVALID, with the `chmod` to type if others have access to the file
 */
export function readSecretFile(path: string): string {
  return readText(path, (stats) => {
    if (!isExposed(stats)) return;
    const mode = (stats.mode & 0o777).toString(8);
    const remedy = existsSync(join(dirname(path), '..data'))
      ? "give the Secret's volume defaultMode: 0440, and the pod an fsGroup"
      : `chmod 600 ${shellQuote(path)}`;
    throw invalid(`other users have access to ${path} (mode ${mode}). Restrict it: ${remedy}`);
  });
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
 * Kubernetes mounts secrets that way.
 */
export function isPrivate(
  { mode, uid, gid }: Pick<Stats, 'mode' | 'uid' | 'gid'>,
  groups: readonly number[],
): boolean {
  const forbidden = uid === 0 && groups.includes(gid) ? 0o037 : 0o077;
  return (mode & forbidden) === 0;
}

function readText(path: string, check: (stats: Stats) => void): string {
  let bytes: Uint8Array;
  try {
    bytes = readAtMost(path, FILE_BYTES + 1, check);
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
  return text.replaceAll(/\r\n?/g, '\n');
}

/** Reads up to `max` bytes. `check` sees the open file, which cannot be swapped afterwards. */
export function readAtMost(path: string, max: number, check?: (stats: Stats) => void): Uint8Array {
  const file = openSync(path, 'r');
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
    closeSync(file);
  }
}

function invalid(message: string, cause?: unknown): KvError {
  return new KvError('KV_CONFIG_INVALID', message, { cause });
}
