import type {
  BalanceView,
  RangeView,
  RingNodeView,
  RingView,
} from '../../core/views/ring-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import type { Steps } from '../../stdx/steps.js';
import {
  agreement,
  nameOf,
  presentMembers,
  shownState,
  type ViewContext,
} from '../reports/view-context.js';
import { defaultNamespace, sharesOf } from './shares.js';

/** Returns ring ownership, its balance, and the distribution of replicas over racks and hosts. */
export function ringView(context: ViewContext, ranges: readonly RangeView[] = []): RingView {
  const { metadata, ring } = context.view;
  const shares = sharesOf(context.view);
  return {
    viewedFrom: nameOf(context, context.ownId),
    cluster: metadata.clusterName,
    hash: ring.hash,
    epoch: metadata.epoch,
    ...agreement(context),
    replicationFactor: metadata.settings.defaultReplicationFactor,
    nodes: presentMembers(context).map((member): RingNodeView => ({
      name: member.name,
      state: shownState(member, context.stateOf(member.nodeId)),
      rack: member.rack,
      dc: member.dc,
      vnodes: member.tokens.length,
      primary: shares.primary.get(member.nodeId) ?? 0,
      holds: shares.holds.get(member.nodeId) ?? 0,
      strip: shares.strips.get(member.nodeId) ?? [],
    })),
    balance: balanceOf(context),
    replicaSets: shares.replicaSets,
    ranges,
  };
}

/**
 * Returns the balance within each data centre, and within each rack if there are several. Ownership
 * can only be even within these groups.
 */
function balanceOf(context: ViewContext): readonly BalanceView[] {
  const owners = presentMembers(context).filter((member) => member.tokens.length > 0);
  const { holds } = sharesOf(context.view);
  const balances: BalanceView[] = [];
  for (const dc of unique(owners.map((member) => member.dc))) {
    const inDc = owners.filter((member) => member.dc === dc);
    const held = (members: typeof inDc): number[] =>
      members.map((member) => holds.get(member.nodeId) ?? 0);
    balances.push({ dc, rack: undefined, maxOverMean: maxOverMean(held(inDc)) });
    const racks = unique(inDc.map((member) => member.rack));
    if (racks.length < 2) continue;
    for (const rack of racks) {
      const inRack = inDc.filter((member) => member.rack === rack);
      balances.push({ dc, rack, maxOverMean: maxOverMean(held(inRack)) });
    }
  }
  return balances;
}

function maxOverMean(values: readonly number[]): number {
  const sum = values.reduce((total, value) => total + value, 0);
  return sum === 0 ? 1 : (Math.max(...values) * values.length) / sum;
}

/** Lists every range of the default namespace with its replicas. */
export function* allRanges({ view }: ViewContext): Steps<readonly RangeView[]> {
  const { ring } = view;
  const placement = view.placementOf(defaultNamespace(view));
  const ranges: RangeView[] = [];
  for (let index = 0; index < ring.size; index++) {
    if (index > 0 && index % VIEW_LIMITS.rangesAtOnce === 0) yield;
    ranges.push({
      start: ring.tokenAt(index),
      end: ring.tokenAt((index + 1) % ring.size),
      replicas: placement.replicaSetAt(index).map((id) => nameOf({ view }, id)),
    });
  }
  return ranges;
}

function unique(texts: readonly string[]): readonly string[] {
  return [...new Set(texts)].sort();
}
