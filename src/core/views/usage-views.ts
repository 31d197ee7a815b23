import { formatCount } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';

/** The live keys of a namespace. An expired key counts until it is swept. */
export interface NamespaceUsage {
  readonly name: string;
  readonly keys: number;
  /** Bytes of the keys and their values. */
  readonly bytes: number;
}

/** Omits the namespaces that are still being counted after a restart. */
export interface UsageView {
  readonly namespaces: readonly NamespaceUsage[];
}

/** Describes each namespace that has keys, largest first: `orders ~20.0k keys 3.1 MiB`. */
export function usageTexts(usage: UsageView | undefined): readonly string[] {
  return (usage?.namespaces ?? [])
    .filter(({ keys }) => keys > 0)
    .sort((a, b) => b.bytes - a.bytes)
    .map(
      ({ name, keys, bytes }) =>
        `${name} ~${formatCount(keys)} ${keys === 1 ? 'key' : 'keys'} ${formatSize(bytes)}`,
    );
}
