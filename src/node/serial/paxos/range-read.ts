import { KvError } from '../../../core/errors.js';
import { slotOf } from '../../../core/ring/token.js';
import { matchesKey } from '../../../core/scan/scan-filter.js';
import { pageBudget, SCAN_LIMITS } from '../../../core/scan/scan-limits.js';
import type { PagedCopy } from '../../../core/scan/scan-messages.js';
import { higherOf, isSame, type QuorumState } from '../../../core/serial/paxos-rules.js';
import type {
  KeyValue,
  PartitionPage,
  PartitionRange,
  PartitionState,
} from '../../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../../core/serial/state-format.js';
import { DATA_KEY_HEADER, encodeDataKey } from '../../../core/version/data-key.js';
import type { Version } from '../../../core/version/version.js';
import { byteText } from '../../../stdx/byte-text.js';
import { copiesOf, coveredBy, mergeCopies, type Copy, type Page } from '../../pages/merge-pages.js';
import { PageRead, type PageReadParts } from '../../pages/page-read.js';
import { endsAt, orderOf, restOf } from '../../pages/scan-order.js';
import { withShadows } from '../../pages/shadows.js';

/** The values that a range of a partition holds after one decision, complete up to `until`. */
export interface ScannedRange extends Pick<Page, 'copies' | 'until'> {
  readonly isWhole: boolean;
  /** No record that was read, dead or not, has a higher version, except those of the newest vote. */
  readonly newest: Version | undefined;
}

/** The replicas whose votes name a decision. */
export interface RangeSources {
  readonly address: PartitionAddress;
  readonly states: readonly (PartitionState | undefined)[];
  readonly quorumState: QuorumState;
  /** Asks one of them for more. Returns undefined if it has failed. */
  readonly ask: (replica: number, range: PartitionRange) => Promise<PartitionPage | undefined>;
  /** Sends one of them records in the background. */
  readonly repair: (replica: number, records: readonly KeyValue[]) => void;
  /** Whether there is time for another page. */
  readonly hasTime: () => boolean;
}

/** Room for as much as one transaction writes, and for as many stale keys. */
const BUDGET = { records: 2 * SCAN_LIMITS.partitionRecords, bytes: 4.5 * SCAN_LIMITS.pageBytes };
/** A last record that is larger could make the reply too large. */
const LAST_BYTES = SCAN_LIMITS.pageBytes;

/**
 * Reads a replica's records in a range. The caller holds the register's mutex.
 * @throws KvError if a record is unreadable
 */
export async function readRange(
  { store, heal }: Pick<PageReadParts, 'store' | 'heal'>,
  { namespace, token, partition }: PartitionAddress,
  { wantsValues, limit = Infinity, ...range }: PartitionRange,
): Promise<PartitionPage> {
  const slot = slotOf(token);
  const body = {
    kind: 'page',
    runs: [{ from: slot, to: slot + 1 }],
    tag: partition,
    content: wantsValues ? 'values' : 'heads',
    limit,
    ...range,
  } as const;
  // Writes wait for the mutex, so a long run of dead records takes several requests.
  const records = Math.min(BUDGET.records, limit + pageBudget(Infinity).records);
  const task = { namespace, body, budget: { ...BUDGET, records }, deadlineMs: Infinity };
  const { failure, ...page } = await new PageRead({ store, heal }, task).run();
  if (failure !== undefined) throw failure;
  const last = page.copies.at(-1);
  const bytes = page.copies.reduce((sum, copy) => sum + copy.bytes.length, 0);
  if (last === undefined || bytes <= BUDGET.bytes + LAST_BYTES) return page;
  const until = orderOf(body).boundBefore(last.dataKey);
  return { ...page, copies: page.copies.slice(0, -1), until };
}

/**
 * Merges a quorum's records with its newest decision. Where stale or dead records have cut a page
 * short, it asks the same replicas for more. Those later replies may show a later decision, which
 * `newest` then reveals.
 * @param first the pages that came with the votes, if the request named this range
 * @throws KvError KV_CORRUPT, KV_UNAVAILABLE
 */
export async function gatherRange(
  sources: RangeSources,
  range: PartitionRange,
  first: readonly (PartitionPage | undefined)[],
): Promise<ScannedRange> {
  const order = orderOf(range);
  const { limit = BUDGET.records } = range;
  const copies: Copy[] = [];
  let bytes = 0;
  const isFull = (): boolean => copies.length >= limit || bytes >= BUDGET.bytes;
  for (let page = await readPage(sources, range, first), { newest } = page; ;) {
    for (const copy of page.copies) {
      if (copy.record.tombstone) continue;
      const size = copy.dataKey.length + (range.wantsValues ? copy.record.encodedBytes : 0);
      if (isFull() || bytes + size > BUDGET.bytes + LAST_BYTES)
        return { copies, until: order.boundBefore(copy.dataKey), isWhole: false, newest };
      copies.push(copy);
      bytes += size;
    }
    const { until } = page;
    const isWhole = endsAt(range, until);
    if (isWhole || isFull() || !sources.hasTime()) return { copies, until, isWhole, newest };
    page = await readPage(sources, restOf(range, until));
    if (page.newest !== undefined) newest = higherOf(page.newest, newest);
  }
}

/** Returns the winning records of one page from each replica. Some of them may be tombstones. */
async function readPage(
  sources: RangeSources,
  range: PartitionRange,
  first: readonly (PartitionPage | undefined)[] = [],
): Promise<Omit<ScannedRange, 'isWhole'>> {
  const { states, ask } = sources;
  const replicas = [...states.keys()].filter((replica) => states[replica] !== undefined);
  const replies = await Promise.all(replicas.map(async (one) => first[one] ?? ask(one, range)));
  const open = proposedIn(sources, range);
  const pages =
    replies.every((reply) => reply !== undefined) &&
    (await withShadows(new Map(replicas.map((replica, at) => [replica, replies[at]!])), {
      range,
      replicasOf: () => replicas,
      lookUp: (replica, keys) => ask(replica, { ...range, keys }),
      newest: open,
    }));
  if (!pages) throw new KvError('KV_UNAVAILABLE', 'a replica failed while it read a range of keys');
  const order = orderOf(range);
  const until = coveredBy([...pages.values()], range);
  const lists = [...pages.values()].map((page) => copiesOf(page, until, order));
  const decided = copiesOf({ copies: open }, until, order);
  const copies = mergeCopies([decided, ...lists], order);
  // The commit of an open proposal is on its way.
  const winners = decided.length === 0 ? copies : [...new Set(copies).difference(new Set(decided))];
  for (const [at, list] of lists.entries())
    sources.repair(replicas[at]!, missedDeletes(list, winners));
  let newest: Version | undefined;
  for (const { omitted } of pages.values()) if (omitted) newest = higherOf(omitted, newest);
  for (const { record } of copies)
    if (!isSame(record.version, sources.quorumState.version))
      newest = higherOf(record.version, newest);
  return { copies, until, newest };
}

/** Returns the tombstones of a replica's stale values. Without them, each ballot would read those again. */
function missedDeletes(own: readonly Copy[], winners: readonly Copy[]): readonly KeyValue[] {
  const deleted = new Map<string, Uint8Array>();
  for (const { dataKey, record } of winners)
    if (record.tombstone && 'encoded' in record) deleted.set(byteText(dataKey), record.encoded);
  if (deleted.size === 0) return [];
  return own.flatMap(({ dataKey, record }) => {
    const value = record.tombstone ? undefined : deleted.get(byteText(dataKey));
    return value === undefined ? [] : { key: dataKey.subarray(DATA_KEY_HEADER), value };
  });
}

/** Returns the records of the newest decision, which a replica may have only in its vote. */
function proposedIn({ address, quorumState }: RangeSources, range: PartitionRange): PagedCopy[] {
  const order = orderOf(range);
  return (quorumState.proposal?.records ?? [])
    .filter(({ key }) => matchesKey({ prefix: range.prefix, tag: address.partition }, key))
    .map(({ key, value }) => ({
      dataKey: encodeDataKey({ ...address, key }),
      bytes: value,
      length: value.length,
    }))
    .filter(({ dataKey }) => !order.covers(order.startOf(range), dataKey))
    .sort((a, b) => order.compare(a.dataKey, b.dataKey));
}
