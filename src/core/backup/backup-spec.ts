import { formatSize } from '../../stdx/size.js';
import { badUsage } from '../errors.js';
import { count, listOf, objectOf, orUndefined, text, type Read } from '../metadata/json-reader.js';
import { isName } from '../metadata/names.js';

export const BACKUP_LIMITS = {
  pathLength: 800,
  /** The copy rate of one node. */
  bytesPerSecond: { default: 64 * 1024 ** 2, min: 64 * 1024, max: 16 * 1024 ** 3 },
  everyMs: { min: 60_000, max: 366 * 86_400_000 },
  keep: { default: 7, max: 1000 },
} as const;

/** What to back up, and where. Each node resolves the paths on its own host. */
export interface BackupSpec {
  /** Receives hard links, or copies where linking is impossible. */
  readonly dir: string;
  /** Receives copies as well. */
  readonly to?: string | undefined;
  /** Those that can be restored; empty for all. The files always hold the data of all. */
  readonly namespaces: readonly string[];
  readonly bytesPerSecond: number;
  /** If set, a node refuses the backup unless its own S3 endpoint is the same. */
  readonly s3Endpoint?: string | undefined;
  /** The fingerprint of the key that every node encrypts with. The node that begins a backup sets it. */
  readonly keyId?: string | undefined;
}

export const S3_SCHEME = 's3://';

export function isBucket(dir: string): boolean {
  return dir.startsWith(S3_SCHEME);
}

export function usesBucket({ dir, to = '' }: Pick<BackupSpec, 'dir' | 'to'>): boolean {
  return isBucket(dir) || isBucket(to);
}

/** @throws KvError KV_USAGE */
export function checkBackupSpec(spec: BackupSpec): void {
  const { dir, to, namespaces, bytesPerSecond, s3Endpoint, keyId } = spec;
  if (s3Endpoint !== undefined && !usesBucket(spec))
    throw badUsage('--s3-endpoint needs a target such as s3://bucket/prefix');
  if (keyId !== undefined && !/^[0-9a-f]{8}$/.test(keyId))
    throw badUsage("a key's fingerprint has eight hex digits");
  checkPath(dir);
  if (to !== undefined) checkPath(to);
  if (to === dir) throw badUsage(`--to must name another directory than ${dir}`);
  if (!namespaces.every((name) => isName(name)) || new Set(namespaces).size < namespaces.length)
    throw badUsage('--namespace takes one name; repeat it for each namespace');
  const { min, max } = BACKUP_LIMITS.bytesPerSecond;
  if (!Number.isInteger(bytesPerSecond) || bytesPerSecond < min || bytesPerSecond > max)
    throw badUsage(`--rate must be ${formatSize(min)} to ${formatSize(max)} per second`);
}

/**
 * Refuses a backup of some namespaces unless the caller accepts that it holds the others' data too.
 * @throws KvError KV_USAGE
 */
export function refuseOtherData({ namespaces }: BackupSpec, isAccepted: boolean | undefined): void {
  if (namespaces.length === 0 || isAccepted === true) return;
  throw badUsage(
    "a backup's files hold the data of all namespaces, whatever -n names: leave out -n, export one namespace alone, or add --with-other-data",
    { hints: [`kv export -n ${namespaces[0]} -o FILE`] },
  );
}

/**
 * Refuses a URL with a port or credentials. The error does not repeat the URL, which may hold a
 * secret.
 * @throws KvError KV_USAGE
 */
export function refuseCredentials(path: string): void {
  if (!/^\w{2,}:\/+[^/]*[:@]/.test(path)) return;
  throw badUsage(
    'use s3://BUCKET/PREFIX: the server goes in --s3-endpoint, and credentials in AWS_* variables',
  );
}

function checkPath(path: string): void {
  refuseCredentials(path);
  const { pathLength } = BACKUP_LIMITS;
  if (path.length > pathLength)
    throw badUsage(`a backup path has at most ${pathLength} characters`);
  if (/\p{Cc}/u.test(path)) throw badUsage('a backup path cannot contain control characters');
  if (!path.startsWith('/') && !isBucket(path))
    throw badUsage(`${JSON.stringify(path)} is not an absolute path`);
}

export const readBackupSpec: Read<BackupSpec> = objectOf({
  dir: text,
  to: orUndefined(text),
  namespaces: listOf(text),
  bytesPerSecond: count,
  s3Endpoint: orUndefined(text),
  keyId: orUndefined(text),
});
