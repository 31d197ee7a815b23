import { slotOf } from '../../../core/ring/token.js';
import { matchesKey } from '../../../core/scan/scan-filter.js';
import { SCAN_LIMITS } from '../../../core/scan/scan-limits.js';
import type { QuorumState } from '../../../core/serial/paxos-rules.js';
import type {
  PartitionPage,
  PartitionRange,
  PartitionState,
} from '../../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../../core/serial/state-format.js';
import { DATA_KEY_HEADER } from '../../../core/version/data-key.js';
import { assert } from '../../../stdx/assert.js';
import { copiesOf, coveredBy, mergeCopies, type Page } from '../../pages/merge-pages.js';
import { PageRead, type PageReadParts } from '../../pages/page-read.js';
import { orderOf } from '../../pages/scan-order.js';
import { verifyRecords } from './state-store.js';

/** The records that a scan reads in a partition after one decision, complete up to `until`. */
export type ScannedRange = Pick<Page, 'copies' | 'until'>;

interface Replies {
  readonly address: PartitionAddress;
  readonly states: readonly (PartitionState | undefined)[];
  readonly quorumState: QuorumState;
}

/** Room for as much as one transaction writes, and for as many deleted keys. */
const BUDGET = { records: 2 * SCAN_LIMITS.partitionRecords, bytes: 4.5 * SCAN_LIMITS.pageBytes };
/** A last record that is larger could make the reply too large. */
const LAST_BYTES = SCAN_LIMITS.pageBytes;

/**
 * Reads a replica's records in a range. The caller holds the register's mutex, so the read skips the hash
 * tree, which may take long. The scan has already checked the range against it.
 * @throws KvError if a record is unreadable
 */
export async function readRange(
  { store, heal }: Pick<PageReadParts, 'store' | 'heal'>,
  { namespace, token, partition }: PartitionAddress,
  { gte, lt, reverse, prefix, wantsValues }: PartitionRange,
): Promise<PartitionPage> {
  const slot = slotOf(token);
  const body = {
    kind: 'page',
    runs: [{ from: slot, to: slot + 1 }],
    gte,
    lt,
    reverse,
    prefix,
    tag: partition,
    content: wantsValues ? 'values' : 'heads',
    limit: Infinity,
  } as const;
  const task = { namespace, body, budget: BUDGET, deadlineMs: Infinity };
  const { copies, until, failure } = await new PageRead({ store, heal }, task).run();
  if (failure !== undefined) throw failure;
  const last = copies.at(-1);
  const bytes = copies.reduce((sum, copy) => sum + copy.bytes.length, 0);
  if (last === undefined || bytes <= BUDGET.bytes + LAST_BYTES) return { copies, until };
  return { copies: copies.slice(0, -1), until: orderOf(body).boundBefore(last.dataKey) };
}

/** Merges a quorum's records with its newest decision. @throws KvError KV_CORRUPT */
export function mergeRange(
  { address, states, quorumState }: Replies,
  range: PartitionRange,
): ScannedRange {
  const pages = states.filter((state) => state !== undefined).map(({ page }) => page);
  assert(
    pages.every((page) => page !== undefined),
    'a voter that is asked for a range sends its page',
  );
  const order = orderOf(range);
  const until = coveredBy(pages, range);
  const filter = { prefix: range.prefix, tag: address.partition };
  const open = verifyRecords(address, quorumState.proposal?.records ?? [])
    .filter(
      ({ dataKey }) => !order.covers(order.startOf(range), dataKey) && order.covers(until, dataKey),
    )
    .filter(({ dataKey }) => matchesKey(filter, dataKey.subarray(DATA_KEY_HEADER)))
    .sort((a, b) => order.compare(a.dataKey, b.dataKey));
  const stored = pages.map((page) => copiesOf(page, until, order));
  return { copies: mergeCopies([open, ...stored], order), until };
}
