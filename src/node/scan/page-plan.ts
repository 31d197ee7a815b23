import { KvError } from '../../core/errors.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import type { RingPieces } from '../../core/ring/ring-pieces.js';
import { SLOT_COUNT, SLOT_SIZE, slotOf } from '../../core/ring/token.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import { findUnavailable, tooFewReplies, unavailable } from '../routing/explain.js';
import type { PlannedRequest, ReplicaPlanCache } from '../routing/replica-plan-cache.js';
import type { ReplicaRouter } from '../routing/replica-router.js';
import { votersOf } from '../serial/paxos/voters.js';

export interface PagePlanOptions {
  readonly plans: ReplicaPlanCache;
  readonly router: ReplicaRouter;
  readonly namespace: Namespace;
  readonly level: string;
  /** The nodes that could not serve this page, and why. */
  readonly failed: ReadonlyMap<NodeId, KvError>;
}

type RunsByNode = ReadonlyMap<NodeId, readonly SlotRun[]>;

/** The runs to ask of each node, so that every slot below `endSlot` meets the level. */
export interface PagePlan {
  readonly runs: RunsByNode;
  /** The parts of those runs that have a nearer replica, so that digests are enough. */
  readonly digestRuns: RunsByNode;
  readonly endSlot: number;
}

type Quorums = Pick<PlannedRequest, 'plan' | 'requirement' | 'preferred'>;

/**
 * Chooses replicas for as many leading ranges as one request to each node can cover.
 * @throws KvError if the first range cannot meet the level
 */
export function planPage(options: PagePlanOptions, wanted: SlotRun): PagePlan {
  const ranges = options.plans.view.ownerMapOf(options.namespace).pieces();
  const runs = new Map<NodeId, SlotRun[]>();
  const digestRuns = new Map<NodeId, SlotRun[]>();
  let from = wanted.from;
  while (from < wanted.to) {
    const chosen = chooseReplicas(options, from * SLOT_SIZE);
    if (chosen instanceof KvError) {
      if (from === wanted.from) throw chosen;
      break;
    }
    if (from > wanted.from && !(hasRoom(runs, chosen) && hasRoom(digestRuns, chosen.slice(1))))
      break;
    const to = Math.min(wanted.to, endOfRange(ranges, from));
    for (const nodeId of chosen) {
      append(runs.getOrInsert(nodeId, []), { from, to });
      if (nodeId !== chosen[0]) append(digestRuns.getOrInsert(nodeId, []), { from, to });
    }
    from = to;
  }
  return { runs, digestRuns, endSlot: from };
}

function append(runs: SlotRun[], { from, to }: SlotRun): void {
  const adjacent = runs.at(-1)?.to === from ? runs.pop() : undefined;
  runs.push({ from: adjacent?.from ?? from, to });
}

function hasRoom(runs: RunsByNode, chosen: readonly NodeId[]): boolean {
  const added = chosen.filter((nodeId) => !runs.has(nodeId)).length;
  if (added > 0 && runs.size + added > SCAN_LIMITS.nodes) return false;
  return chosen.every((nodeId) => (runs.get(nodeId)?.length ?? 0) < SCAN_LIMITS.runs);
}

/** Returns the first slot after `slot` at which a range starts, or the end of the ring. */
export function endOfRange(ranges: RingPieces, slot: number): number {
  const end = slotOf(ranges.at(ranges.indexOf(slot * SLOT_SIZE)).end);
  return end > slot ? end : SLOT_COUNT;
}

/** Returns the replicas of a token, and which of them a read needs. */
export function quorumsOf(
  { plans, namespace, level }: Pick<PagePlanOptions, 'plans' | 'namespace' | 'level'>,
  token: number,
): Quorums | KvError {
  return namespace.mode === 'serial'
    ? votersOf(plans, { namespace: namespace.id, token })
    : plans.request(namespace, { operation: 'read', token, level });
}

/** Picks the nearest replicas that meet the requirement of a read of this token, nearest first. */
function chooseReplicas(options: PagePlanOptions, token: number): readonly NodeId[] | KvError {
  const { router, failed } = options;
  const quorums = quorumsOf(options, token);
  if (quorums instanceof KvError) return quorums;
  const { plan, requirement, preferred } = quorums;
  const alive = router.aliveOf(plan);
  const down = findUnavailable(requirement, alive);
  if (down !== undefined) return unavailable('read', down, router.replicaLiveness(plan));
  const usable = plan.replicas.map(({ nodeId }, at) => alive[at]! && !failed.has(nodeId));
  const short = findUnavailable(requirement, usable);
  if (short !== undefined) return tooFewReplies({ what: 'scan', router, failed }, plan, short);
  const ranked = router.orderOf({ plan, alive: usable, preferred }, 'page');
  const chosen = requirement.groups.flatMap(({ members, needed }) =>
    ranked.filter((replica) => members.includes(replica)).slice(0, needed),
  );
  return ranked
    .filter((replica) => chosen.includes(replica))
    .map((replica) => plan.replicas[replica]!.nodeId);
}
