import { KvError } from '../../core/errors.js';
import {
  HotTally,
  type HotCountsQuery,
  type HotPeriod,
  type HotTallies,
} from '../../core/hot/hot-counts.js';
import type { UncountedNode } from '../../core/hot/hot-views.js';
import type { Member, NodeId } from '../../core/metadata/cluster-metadata.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { startedInBatches } from '../../pacing/incremental.js';
import type { ContextParts, LivenessService } from '../services.js';
import type { HotHistory } from './hot-history.js';

/** The longest that an unresponsive node can delay a round. */
const REQUEST_TIMEOUT_MS = 1_000;

export interface CollectParts extends ContextParts<'ownId' | 'clock' | 'peers'> {
  readonly liveness: Pick<LivenessService, 'stateOf'>;
  readonly history: HotHistory;
}

/** The sum of the counts of the nodes that replied. */
export interface CollectedCounts {
  readonly tallies: HotTallies;
  readonly uncounted: readonly UncountedNode[];
}

/** Asks the members for their counts, a few in each turn, and adds each reply as it arrives. */
export async function collectCounts(
  parts: CollectParts,
  members: readonly Member[],
  query: HotCountsQuery,
): Promise<CollectedCounts> {
  const tallies = new Map<number, HotTally>();
  const pacing = { clock: parts.clock, atOnce: VIEW_LIMITS.reportsAtOnce };
  const uncounted = await startedInBatches(pacing, members, async ({ nodeId, name }) => {
    const periods = await countsOf(parts, nodeId, query);
    if (typeof periods === 'string') return [{ node: name, cause: periods }];
    for (const period of periods) {
      const tally = tallies.getOrInsertComputed(period.startMs, () => new HotTally());
      tally.add(period);
    }
    return [];
  });
  return { tallies, uncounted: uncounted.flat() };
}

async function countsOf(
  { ownId, liveness, peers, history }: CollectParts,
  nodeId: NodeId,
  query: HotCountsQuery,
): Promise<readonly HotPeriod[] | 'down' | 'unreachable'> {
  if (nodeId === ownId) return history.select(query);
  if (liveness.stateOf(nodeId) === 'down') return 'down';
  const link = peers.linkTo(nodeId);
  if (link === undefined) return 'unreachable';
  try {
    const reply = await link.meta({ kind: 'hot-counts', query }, REQUEST_TIMEOUT_MS);
    return reply.kind === 'hot-counts' ? reply.periods : 'unreachable';
  } catch (error) {
    if (error instanceof KvError) return 'unreachable';
    throw error;
  }
}
