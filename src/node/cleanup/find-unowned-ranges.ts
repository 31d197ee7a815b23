import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { rangesOfOwner, type RangeView } from '../../core/rebalance/owner-ranges.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { RING_SIZE, SLOT_SIZE, type Token } from '../../core/ring/token.js';
import { tokenOfData } from '../../core/version/data-key.js';
import type { Pacer } from '../../pacing/pacer.js';
import {
  dataBound,
  dataOfSlots,
  decodeHead,
  takeHeads,
  type Store,
} from '../../store/api/access.js';

/** Disk lookups per throttled step. */
const LOOKUPS_PER_STEP = 16;
/** The records of a range that are counted. Tokens spread the others as evenly as these. */
const SAMPLE_RECORDS = 512;

export interface UnownedRangeSearch {
  readonly store: Pick<Store, 'scanHeads' | 'counts'>;
  readonly pace: Pacer;
  readonly ownId: NodeId;
  /** During a plan, the node owns the ranges that it gains and those that it loses. */
  readonly view: Pick<ClusterView, 'ring' | 'ownersOf'> & RangeView;
}

/** The unowned ranges of a namespace that still hold records. */
export interface Leftovers {
  readonly namespace: number;
  readonly runs: readonly SlotRun[];
  /** Both are estimates. `records` includes tombstones; `keys` does not. */
  readonly records: number;
  readonly keys: number;
}

/** A cancelled plan leaves its ranges partly filled, so each is sampled. */
interface Found {
  readonly runs: SlotRun[];
  records: number;
  keys: number;
  /** The keys that the samples have seen. */
  countedKeys: number;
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
): Promise<Leftovers> {
  const found: Found = { runs: [], records: 0, keys: 0, countedKeys: 0 };
  let token = foreignFrom(search, namespace, 0);
  while (token !== undefined && !signal.aborted) {
    const from = token;
    const page = await search.pace.work(signal, () => scanFrom(search, { namespace, from }, found));
    token = page.next;
  }
  const { runs, records, keys, countedKeys } = found;
  const kept =
    keys === countedKeys
      ? keys
      : Math.max(countedKeys, Math.min(keys, keysIfFull(search, namespace, runs)));
  return {
    namespace: namespace.id,
    runs,
    keys: kept,
    records: keys === 0 ? records : (records * kept) / keys,
  };
}

/** Bounds an estimate, which many keys with one hash tag can inflate: no range is fuller than the owned ones. */
function keysIfFull(
  { store, view, ownId }: UnownedRangeSearch,
  namespace: Namespace,
  runs: readonly SlotRun[],
): number {
  const slots = runs.reduce((sum, { from, to }) => sum + to - from, 0);
  const keys = store.counts.of(namespace.id)?.keys ?? Infinity;
  return (keys * slots) / (slots + ownedSlots(view, namespace, ownId));
}

function ownedSlots(view: RangeView, namespace: Namespace, nodeId: NodeId): number {
  const widths = rangesOfOwner(view, namespace, nodeId).map(({ start, end }) =>
    end > start ? end - start : RING_SIZE + end - start,
  );
  return widths.reduce((sum, width) => sum + width, 0) / SLOT_SIZE;
}

async function scanFrom(
  search: UnownedRangeSearch,
  { namespace, from }: { readonly namespace: Namespace; readonly from: Token },
  found: Found,
): Promise<SearchStep> {
  let token: Token | undefined = from;
  let sizeBytes = 0;
  let records = 0;
  for (let lookups = 0; lookups < LOOKUPS_PER_STEP && token !== undefined; lookups++) {
    const range = { gte: dataBound(namespace.id, token), lt: dataBound(namespace.id, RING_SIZE) };
    const [entry] = await takeHeads(search.store, { ...range, limit: 1 });
    if (entry === undefined) return { next: undefined, sizeBytes };
    sizeBytes += entry.key.length + entry.head.bytes.length;
    const at = tokenOfData(entry.key);
    if (!isOwn(search, namespace, at))
      records += await sample(search, { namespace, run: runAround(search, at) }, found);
    token = foreignFrom(search, namespace, endAfter(search, at));
    if (records >= SAMPLE_RECORDS) break;
  }
  return { next: token, sizeBytes };
}

/** Adds a range and its estimates to what was found, and returns the number of records read. */
async function sample(
  { store }: UnownedRangeSearch,
  { namespace, run }: { readonly namespace: Namespace; readonly run: SlotRun },
  found: Found,
): Promise<number> {
  const entries = await takeHeads(store, {
    limit: SAMPLE_RECORDS,
    ...dataOfSlots(namespace.id, run),
  });
  const heads = entries.map(({ key, head }) => decodeHead(key, head));
  const keys = heads.filter((head) => typeof head !== 'object' || !head.tombstone).length;
  const last = entries[SAMPLE_RECORDS - 1];
  const sampledSlots = last && (tokenOfData(last.key) + 1) / SLOT_SIZE - run.from;
  const scale = sampledSlots === undefined ? 1 : (run.to - run.from) / sampledSlots;
  add(found.runs, run);
  found.records += scale * entries.length;
  found.keys += scale * keys;
  found.countedKeys += keys;
  return entries.length;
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
