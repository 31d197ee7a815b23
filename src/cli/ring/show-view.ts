import { nodeShares } from '../../core/ring/node-shares.js';
import type { RingView } from '../../core/views/ring-views.js';
import { transitionOf, type PendingTransition } from './pending-transition.js';
import { rangesView, type RangeRow } from './ranges-view.js';
import { namespaceRing, type PendingFrame } from './ring-frame.js';
import type { RingSnapshot } from './ring-snapshot.js';

/** A node's ownership after the pending change. */
interface PlannedNode {
  readonly node: string;
  /** Undefined if the node neither joins nor leaves. */
  readonly becomes: PendingTransition | undefined;
  /** Fraction of all keys, 0..1. */
  readonly primary: number;
  readonly holds: number;
}

/** The pending change, shown next to the current ring. */
export interface PlannedRingView extends PendingFrame {
  readonly nodes: readonly PlannedNode[];
  /** Every range with its current and next owners. Empty unless all ranges were requested. */
  readonly ranges: readonly RangeRow[];
}

/** Computes the pending change for a node's ring view, if there is one. */
export function plannedRing(
  snapshot: RingSnapshot,
  { nodes, ranges }: Pick<RingView, 'nodes' | 'ranges'>,
): PlannedRingView | undefined {
  const { frame, pieces } = namespaceRing(snapshot);
  const { pending } = frame;
  if (pending === undefined) return undefined;
  const sharesOf = nodeShares(pieces);
  const present = snapshot.now.members.filter(({ state }) => state !== 'removed');
  const everything = { node: undefined, namespace: undefined, moving: false };
  return {
    ...pending,
    nodes: nodes.flatMap(({ name }) => {
      const member = present.find((one) => one.name === name);
      if (member === undefined) return [];
      const { primaryNext, holdsNext } = sharesOf(member.nodeId);
      const becomes = transitionOf(pending.changes, name);
      return { node: name, becomes, primary: primaryNext, holds: holdsNext };
    }),
    ranges: ranges.length === 0 ? [] : rangesView(snapshot, everything).ranges,
  };
}
