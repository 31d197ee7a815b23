import type { KvClient } from '../../client/client.js';
import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import { partialCopiesOf } from '../../core/feed/mirror-marks.js';
import { countIn } from '../../core/metadata/replication.js';
import type { NamespacesView, NamespaceView } from '../../core/views/namespace-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import type { NamespaceUsage } from '../../core/views/usage-views.js';
import { formatSize } from '../../stdx/size.js';
import type { Warning } from '../output/envelope.js';

/** A namespace with its approximate size, unless no node has counted it. */
export interface SizedNamespace extends NamespaceView, Partial<Omit<NamespaceUsage, 'name'>> {
  /** Present while a mirror has left it between two moments of its source. */
  readonly partialCopy?: { readonly markedAtMs: number } | undefined;
}

export interface SizedNamespaces extends NamespacesView {
  readonly namespaces: readonly SizedNamespace[];
}

/** Fetches the namespaces, and their sizes from the cluster's status. @throws KvError */
export async function sizedNamespaces(client: KvClient): Promise<SizedNamespaces> {
  const view = await client.namespaces();
  const { usage, nodes } = await client.status();
  const sizes = new Map(usage?.namespaces.map((one) => [one.name, one]));
  const partial = partialCopiesOf(nodes.map(({ report }) => report));
  const namespaces = view.namespaces.map((one) => {
    const markedAtMs = partial.get(one.name);
    const partialCopy = markedAtMs === undefined ? undefined : { markedAtMs };
    return { ...one, ...sizes.get(one.name), partialCopy };
  });
  return { ...view, namespaces };
}

/** Warns of a change feed whose size some node has no room for, and names the fullest such node. */
export function feedSizeWarnings(
  { name, copies, changesBytes = 0 }: Pick<NamespaceView, 'name' | 'copies' | 'changesBytes'>,
  { nodes }: Pick<StatusView, 'nodes'>,
): readonly Warning[] {
  const rooms = nodes.flatMap(({ name: node, dc, report }) => {
    if (report?.diskFreeBytes === undefined || countIn(copies, dc) === 0) return [];
    const own = report.usage?.namespaces.find((one) => one.name === name);
    const bytes = (report.diskFreeBytes + (own?.feedBytes ?? 0)) * FEED_LIMITS.freeShare;
    return { node, bytes: Math.max(bytes, FEED_LIMITS.smallBytes) };
  });
  const [least] = rooms.sort((a, b) => a.bytes - b.bytes);
  if (least === undefined || changesBytes <= least.bytes) return [];
  const message = `${least.node} will keep at most ${formatSize(least.bytes)} of changes, not ${formatSize(changesBytes)}, because a feed takes at most a tenth of the free space: lower --changes-size, or add disk space`;
  return [{ code: 'KV_CHANGES_SIZE', message }];
}
