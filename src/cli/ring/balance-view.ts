import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { ringMembers } from '../../core/metadata/replication.js';
import { nodeShares } from '../../core/ring/node-shares.js';
import type { OwnerPiece } from '../../core/ring/owner-pieces.js';
import { imbalanceOf } from '../../core/ring/ownership.js';
import type { LayoutMember, RingLayout } from '../../core/ring/ring-layout.js';
import type { ShownState } from '../../core/views/node-views.js';
import { compareNames } from '../../stdx/compare-names.js';
import { transitionOf, type PendingTransition } from './pending-transition.js';
import { namespaceRing, type RingFrame } from './ring-frame.js';
import type { RingSnapshot } from './ring-snapshot.js';

/** A node's share of all keys (0..1), and its ratio to the mean of its group. */
interface OwnedShare {
  readonly vnodes: number;
  readonly primary: number;
  readonly holds: number;
  /** Undefined if the node owns no ranges. */
  readonly overMean: number | undefined;
}

export interface BalanceNode extends OwnedShare {
  readonly node: string;
  readonly state: ShownState;
  /** The node's pending transition, if any. */
  readonly becomes: PendingTransition | undefined;
  readonly dc: string;
  readonly rack: string;
  /** Bytes stored; undefined if not reported. */
  readonly loadBytes: number | undefined;
  /** Undefined if there is no next ring to compare with. */
  readonly next: (OwnedShare & { readonly gains: number; readonly loses: number }) | undefined;
}

/** The balance of a group of nodes. Shares include replicas. */
export interface Evenness {
  readonly nodes: number;
  readonly mean: number;
  readonly most: number;
  readonly maxOverMean: number;
}

/** A data centre, or one of its racks if it has several. Shares can be even only within a rack. */
export interface BalanceGroup {
  readonly dc: string;
  readonly rack: string | undefined;
  readonly now: Evenness;
  readonly next: Evenness | undefined;
}

export interface Balance {
  readonly nodes: readonly BalanceNode[];
  readonly groups: readonly BalanceGroup[];
}

/**
 * Computes a namespace's balance, now and after the pending change.
 * @throws KvError KV_NAMESPACE_UNKNOWN
 */
export function balanceView(
  snapshot: RingSnapshot,
  namespace: string | undefined,
): Balance & { readonly frame: RingFrame } {
  const { frame, pieces } = namespaceRing(snapshot, namespace);
  const { now, pending, stateOf, loadOf } = snapshot;
  const becomes: BalanceParts['becomes'] = (name) => transitionOf(pending?.changes ?? [], name);
  return {
    frame,
    ...balanceOf({ pieces, now, next: pending?.layout, stateOf, becomes, loadOf }),
  };
}

/** The current and next rings, with the state of their nodes. */
export interface BalanceParts {
  readonly pieces: readonly OwnerPiece[];
  readonly now: RingLayout;
  readonly next: RingLayout | undefined;
  readonly stateOf: (nodeId: NodeId) => ShownState;
  /** Looks up a pending transition by node name. */
  readonly becomes: (name: string) => PendingTransition | undefined;
  readonly loadOf: (nodeId: NodeId) => number | undefined;
}

/** Computes the balance of the current and next rings. */
export function balanceOf(parts: BalanceParts): Balance {
  const { now, next } = parts;
  const members = [...now.members, ...(next?.members ?? [])].filter(
    (member, i, all) =>
      member.state !== 'removed' && all.findIndex((one) => one.nodeId === member.nodeId) === i,
  );
  const sorted = members.toSorted((a, b) => compareNames(a.name, b.name));
  const sharesOf = nodeShares(parts.pieces);
  const holdsNow = (id: NodeId): number => sharesOf(id).holds;
  const holdsNext = (id: NodeId): number => sharesOf(id).holdsNext;
  const groups = groupsOf(sorted, [sideOf(now, holdsNow), next && sideOf(next, holdsNext)]);
  const nodes = sorted.map(({ nodeId, name, dc, rack }): BalanceNode => {
    const { gains, loses, ...shares } = sharesOf(nodeId);
    const { mean, meanNext } = meansFor({ dc, rack }, groups);
    const vnodes = vnodesOf(now, nodeId);
    const vnodesNext = next === undefined ? 0 : vnodesOf(next, nodeId);
    return {
      node: name,
      state: parts.stateOf(nodeId),
      becomes: parts.becomes(name),
      dc,
      rack,
      vnodes,
      primary: shares.primary,
      holds: shares.holds,
      overMean: overMean(shares.holds, vnodes === 0 ? undefined : mean),
      loadBytes: parts.loadOf(nodeId),
      next: next && {
        vnodes: vnodesNext,
        primary: shares.primaryNext,
        holds: shares.holdsNext,
        overMean: overMean(shares.holdsNext, vnodesNext === 0 ? undefined : meanNext),
        gains,
        loses,
      },
    };
  });
  return { nodes, groups };
}

function overMean(holds: number, mean: number | undefined): number | undefined {
  return mean === undefined || mean === 0 ? undefined : holds / mean;
}

/** The nodes of one ring and their shares. */
interface Side {
  readonly members: readonly LayoutMember[];
  readonly holds: (nodeId: NodeId) => number;
}

function sideOf(layout: RingLayout, holds: Side['holds']): Side {
  return { members: ringMembers(layout).filter(({ tokens }) => tokens.length > 0), holds };
}

function groupsOf(
  members: readonly LayoutMember[],
  [now, next]: readonly [Side, Side | undefined],
): readonly BalanceGroup[] {
  const group = (dc: string, rack: string | undefined): BalanceGroup => {
    const isIn = (one: LayoutMember): boolean =>
      one.dc === dc && (rack === undefined || one.rack === rack);
    return {
      dc,
      rack,
      now: evennessOf(now, isIn),
      next: next && evennessOf(next, isIn),
    };
  };
  return unique(members.map(({ dc }) => dc)).flatMap((dc) => {
    const racks = unique(members.filter((one) => one.dc === dc).map(({ rack }) => rack));
    return [
      group(dc, undefined),
      ...(racks.length < 2 ? [] : racks.map((rack) => group(dc, rack))),
    ];
  });
}

function evennessOf({ members, holds }: Side, isIn: (member: LayoutMember) => boolean): Evenness {
  const held = members.filter(isIn).map(({ nodeId }) => holds(nodeId));
  const sum = held.reduce((total, share) => total + share, 0);
  return {
    nodes: held.length,
    mean: held.length === 0 ? 0 : sum / held.length,
    most: Math.max(0, ...held),
    maxOverMean: held.length === 0 ? 1 : imbalanceOf(held),
  };
}

/** Returns the rack's mean, or the data centre's if it has only one rack. */
function meansFor(
  { dc, rack }: Pick<LayoutMember, 'dc' | 'rack'>,
  groups: readonly BalanceGroup[],
): { readonly mean: number | undefined; readonly meanNext: number | undefined } {
  const inDc = groups.filter((one) => one.dc === dc);
  const group = inDc.find((one) => one.rack === rack) ?? inDc[0];
  return { mean: group?.now.mean, meanNext: group?.next?.mean };
}

function vnodesOf({ members }: RingLayout, nodeId: NodeId): number {
  return members.find((one) => one.nodeId === nodeId)?.tokens.length ?? 0;
}

function unique(texts: readonly string[]): readonly string[] {
  return [...new Set(texts)].sort();
}
