/**
 * The points at which the simulator can force an unlikely branch, and their effects. A slow disk,
 * late timer or lost message could have the same effects. They may cost time but never break a
 * guarantee.
 */
export const BUGGIFY_POINTS = {
  'store.short-batch': 'the writer batches one mutation although more are queued',
  'store.delayed-flush': 'the writer waits before it writes and syncs a batch',
  'grid.early-page': 'a batch writes a hash tree page before it is due',
  'grid.forgotten-page': 'hash tree pages are evicted although the cache has room',
  'clock.early-reserve': 'the clock ceiling is raised early',
  'clock.late-reserve': 'the clock ceiling is not raised when due',
  'coordinator.early-silence': 'a read treats replicas as silent almost immediately',
  'coordinator.late-spread':
    'a read waits before it writes back the winner or propagates its clock',
  'coordinator.late-heal': 'healing a corrupt record is delayed',
  'gossip.skipped-round': 'a gossip round contacts no peers',
  'gossip.small-message': 'a gossip message carries only a few digests and deltas',
  'gossip.early-probe': 'nodes are probed although they are not suspect',
  'metadata.slow-persist': 'a vote or an entry waits before it is written and synced',
  'metadata.impatient-proposer': 'a ballot times out almost immediately',
  'metadata.eager-upkeep': 'a voter does log upkeep ahead of higher-ranked voters',
  'metadata.short-pull': 'a pull applies only one of the entries it received',
  'metadata.forgetful-broadcaster': 'a decided entry is not sent to a member',
  'hints.small-batch': 'a replay sends one hint although more are queued',
  'hints.late-forget': 'delivered hints are not deleted, and are delivered again',
  'store.rebuilt-index': 'startup discards an intact index and rebuilds it from the record log',
  'transaction.late-step': 'a step of a transaction across partitions is delayed',
  'transaction.repeated-step': 'such a step runs a second time, a little later',
} as const;

export type BuggifyPoint = keyof typeof BUGGIFY_POINTS;

/**
 * Whether to take the unlikely branch this time. Always false in production; seeded in the
 * simulator.
 */
export type Buggify = (point: BuggifyPoint) => boolean;
