import { formatCount } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';

/** The live keys of a namespace. An expired key counts until it is swept. */
export interface NamespaceUsage {
  readonly name: string;
  readonly keys: number;
  /** Bytes of the keys and their values. */
  readonly bytes: number;
  /** What its change feed takes, on all nodes together in a cluster's view. Absent if it is off. */
  readonly feedBytes?: number | undefined;
  /** Absent while they are being counted. */
  readonly tombstones?: TombstoneUsage | undefined;
}

/** Tombstones by their cause, and the disk space that they take in the log and the index. */
export interface TombstoneUsage {
  readonly expired: number;
  readonly deletes: number;
  readonly bytes: number;
}

/** `207 MiB: 880k expired values, 12 deletes` */
export function tombstonesText({ expired, deletes, bytes }: TombstoneUsage): string {
  const of = (count: number, noun: string): string =>
    `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`;
  return `${formatSize(bytes)}: ${of(expired, 'expired value')}, ${of(deletes, 'delete')}`;
}

/** Omits the namespaces that are still being counted after a restart. */
export interface UsageView {
  readonly namespaces: readonly NamespaceUsage[];
}

/** Describes each namespace that has keys, largest first: `orders ~20.0k keys 3.1 MiB`. */
export function usageTexts(usage: UsageView | undefined): readonly string[] {
  return (usage?.namespaces ?? [])
    .filter(({ keys, feedBytes = 0 }) => keys + feedBytes > 0)
    .sort((a, b) => b.bytes - a.bytes)
    .map(
      ({ name, keys, bytes, feedBytes }) =>
        `${name} ~${formatCount(keys)} ${keys === 1 ? 'key' : 'keys'} ${formatSize(bytes)}${feedBytes === undefined ? '' : ` (changes ${formatSize(feedBytes)})`}`,
    );
}
