import { formatSize } from '../../stdx/size.js';
import { KvError } from '../errors.js';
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
  /** Empty for all namespaces. */
  readonly namespaces: readonly string[];
  readonly bytesPerSecond: number;
}

/** @throws KvError KV_USAGE */
export function checkBackupSpec({ dir, to, namespaces, bytesPerSecond }: BackupSpec): void {
  checkPath(dir);
  if (to !== undefined) checkPath(to);
  if (to === dir) throw new KvError('KV_USAGE', `--to must name another directory than ${dir}`);
  if (!namespaces.every((name) => isName(name)) || new Set(namespaces).size < namespaces.length)
    throw new KvError('KV_USAGE', '--namespace takes one name; repeat it for each namespace');
  const { min, max } = BACKUP_LIMITS.bytesPerSecond;
  if (!Number.isInteger(bytesPerSecond) || bytesPerSecond < min || bytesPerSecond > max)
    throw new KvError(
      'KV_USAGE',
      `--rate must be ${formatSize(min)} to ${formatSize(max)} per second`,
    );
}

function checkPath(path: string): void {
  const { pathLength } = BACKUP_LIMITS;
  if (path.length > pathLength)
    throw new KvError('KV_USAGE', `a backup path has at most ${pathLength} characters`);
  if (/\p{Cc}/u.test(path))
    throw new KvError('KV_USAGE', 'a backup path cannot contain control characters');
  if (!path.startsWith('/'))
    throw new KvError('KV_USAGE', `${JSON.stringify(path)} is not an absolute path`);
}

export const readBackupSpec: Read<BackupSpec> = objectOf({
  dir: text,
  to: orUndefined(text),
  namespaces: listOf(text),
  bytesPerSecond: count,
});
