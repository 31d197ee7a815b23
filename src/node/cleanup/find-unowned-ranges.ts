import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { rangesOfOwner, type RangeView } from '../../core/rebalance/owner-ranges.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { RING_SIZE, SLOT_SIZE, type Token } from '../../core/ring/token.js';
import { tokenOfData } from '../../core/version/data-key.js';
import type { Pacer } from '../../pacing/pacer.js';
import { dataBound, takeEntries, type BackgroundStore } from '../../store/api/access.js';

/** Disk lookups per throttled step. */
const LOOKUPS_PER_STEP = 16;

export interface UnownedRangeSearch {
  readonly store: Pick<BackgroundStore, 'scan'>;
  readonly pace: Pacer;
  readonly ownId: NodeId;
  /** A cluster view with no plan in progress. */
  readonly view: Pick<ClusterView, 'ring' | 'ownersOf'>;
}

/** The result of one search step. */
interface SearchStep {
  /** The token to resume from, or undefined at the end. */
  readonly next: Token | undefined;
  readonly sizeBytes: number;
}

/**
 * Finds the ranges of a namespace that hold local records but are not owned by this node, in
 * ascending order. The search skips owned and empty ranges, so a node that owns the whole ring
 * never touches the disk. Returns early when the signal is aborted.
 * @throws KvError KV_STORE_FAILED
 */
export async function findUnownedRanges(
  search: UnownedRangeSearch,
  namespace: Namespace,
  signal: AbortSignal,
): Promise<readonly SlotRun[]> {
  const found: SlotRun[] = [];
  let token = foreignFrom(search, namespace, 0);
  while (token !== undefined && !signal.aborted) {
    const from = token;
    const page = await search.pace.work(signal, () => scanFrom(search, { namespace, from }, found));
    token = page.next;
  }
  return found;
}

/** Counts the slots of a namespace that a node owns. */
export function ownedSlots(view: RangeView, namespace: Namespace, nodeId: NodeId): number {
  const widths = rangesOfOwner(view, namespace, nodeId).map(({ start, end }) =>
    end > start ? end - start : RING_SIZE + end - start,
  );
  return widths.reduce((sum, width) => sum + width, 0) / SLOT_SIZE;
}

async function scanFrom(
  search: UnownedRangeSearch,
  { namespace, from }: { readonly namespace: Namespace; readonly from: Token },
  found: SlotRun[],
): Promise<SearchStep> {
  let token: Token | undefined = from;
  let sizeBytes = 0;
  for (let lookups = 0; lookups < LOOKUPS_PER_STEP && token !== undefined; lookups++) {
    const range = { gte: dataBound(namespace.id, token), lt: dataBound(namespace.id, RING_SIZE) };
    const [entry] = await takeEntries(search.store, { ...range, limit: 1 });
    if (entry === undefined) return { next: undefined, sizeBytes };
    sizeBytes += entry.key.length + entry.value.length;
    const at = tokenOfData(entry.key);
    if (!isOwn(search, namespace, at)) add(found, runAround(search, at));
    token = foreignFrom(search, namespace, endAfter(search, at));
  }
  return { next: token, sizeBytes };
}

/**
 * Returns the first unowned token at or after `from`, or undefined if there is none before the end
 * of the ring.
 */
function foreignFrom(
  search: UnownedRangeSearch,
  namespace: Namespace,
  from: Token,
): Token | undefined {
  let token = from;
  while (token < RING_SIZE && isOwn(search, namespace, token)) token = endAfter(search, token);
  return token < RING_SIZE ? token : undefined;
}

/** A token without any owner counts as owned by this node, so that its records are not removed. */
function isOwn({ view, ownId }: UnownedRangeSearch, namespace: Namespace, token: Token): boolean {
  const owners = view.ownersOf(namespace, token).write;
  return owners.length === 0 || owners.includes(ownId);
}

/** Returns the end of the token's range, or the end of the ring if the range wraps first. */
function endAfter({ view }: UnownedRangeSearch, token: Token): number {
  const { end } = view.ring.rangeOf(token);
  return end > token ? end : RING_SIZE;
}

/** Returns the slots of the token's range, clipped at both ends of the ring. */
function runAround(search: UnownedRangeSearch, token: Token): SlotRun {
  const { start } = search.view.ring.rangeOf(token);
  const from = start <= token ? start : 0;
  return { from: from / SLOT_SIZE, to: endAfter(search, token) / SLOT_SIZE };
}

function add(found: SlotRun[], run: SlotRun): void {
  const last = found.at(-1);
  if (last?.to === run.from) found[found.length - 1] = { from: last.from, to: run.to };
  else found.push(run);
}
