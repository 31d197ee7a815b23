import { formatSize } from '../../stdx/size.js';

/** What holds disk space besides the records, and how each is called in text. */
export const PINNED_KINDS = {
  backup: 'backups',
  'running-backup': 'a running backup',
  history: 'history for the next backup',
  hints: 'hints',
  audit: 'audit files',
  salvage: 'salvaged files',
  ballast: 'ballast',
} as const;

/** Space on a node's data disk that kv holds, but that deleting keys does not free. */
export interface PinnedSpace {
  /** A key of `PINNED_KINDS`, unless the node is newer than the reader. */
  readonly kind: string;
  /** The file or directory, as a path on the node. Empty if there is no single one. */
  readonly path: string;
  /** What removing it would free now. */
  readonly bytes: number;
  /** Further bytes that a backup shares with the record log. Deleting keys does not free them. */
  readonly sharedBytes: number;
}

/** Sums the space, or that of one kind. */
export function pinnedBytes(pinned: readonly PinnedSpace[], kind?: string): number {
  return pinned.reduce((sum, one) => sum + ((kind ?? one.kind) === one.kind ? one.bytes : 0), 0);
}

/** Describes each entry, such as `backups in /b 340 MiB (and 8.0 MiB shared with the log)`. */
export function pinnedTexts(pinned: readonly PinnedSpace[]): readonly string[] {
  const titles: Readonly<Record<string, string | undefined>> = PINNED_KINDS;
  return pinned.map(({ kind, path, bytes, sharedBytes }) => {
    const where = path === '' || kind === 'ballast' || kind === 'audit' ? '' : ` in ${path}`;
    const shared = sharedBytes === 0 ? '' : ` (and ${formatSize(sharedBytes)} shared with the log)`;
    return `${titles[kind] ?? kind}${where} ${formatSize(bytes)}${shared}`;
  });
}
