import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { unknownNode } from '../../core/metadata/unknown-node.js';
import {
  changesOwners,
  gainersOf,
  losersOf,
  type OwnerPiece,
  rangesIn,
} from '../../core/ring/owner-pieces.js';
import { namespaceRing, type RingFrame } from './ring-frame.js';
import type { RingSnapshot } from './ring-snapshot.js';

/** A node's role for a range. */
export type RangeKind = 'primary' | 'replica' | 'none';

/** A range, or a piece of one if the pending change splits it. */
export interface RangeRow {
  readonly start: number;
  /** Exclusive; less than or equal to `start` when the range wraps. */
  readonly end: number;
  /** Fraction of all keys, 0..1. */
  readonly share: number;
  /** Node names in preference order, primary first. */
  readonly replicas: readonly string[];
  /** The role of the requested node. */
  readonly kind: RangeKind | undefined;
  /** Ownership after the pending change, if any. */
  readonly next:
    | {
        readonly replicas: readonly string[];
        readonly kind: RangeKind | undefined;
        readonly gained: readonly string[];
        readonly lost: readonly string[];
      }
    | undefined;
}

/** A node's primary and replica range counts, and their share of the keys. */
export interface HeldRanges {
  readonly primary: number;
  readonly replica: number;
  readonly primaryShare: number;
  readonly share: number;
}

export interface RangesView {
  readonly frame: RingFrame;
  /** The requested node; undefined for all nodes. */
  readonly node: string | undefined;
  readonly held: HeldRanges | undefined;
  readonly heldNext: HeldRanges | undefined;
  /** Number of ranges in the whole ring. */
  readonly total: number;
  /** Number of ranges in the whole ring that change owners. */
  readonly moving: number;
  readonly ranges: readonly RangeRow[];
}

export interface RangesQuery {
  readonly node: string | undefined;
  readonly namespace: string | undefined;
  /** Include only ranges that change owners. */
  readonly moving: boolean;
}

/**
 * Lists the ranges of one node or all, with current and next owners.
 * @throws KvError KV_USAGE for an unknown node, KV_NAMESPACE_UNKNOWN
 */
export function rangesView(snapshot: RingSnapshot, query: RangesQuery): RangesView {
  const { frame, pieces, nameOf } = namespaceRing(snapshot, query.namespace);
  const nodeId = query.node === undefined ? undefined : presentId(snapshot, query.node);
  const isWanted = (piece: OwnerPiece): boolean =>
    (nodeId === undefined || piece.now.includes(nodeId) || piece.next.includes(nodeId)) &&
    (!query.moving || changesOwners(piece));
  const isPending = frame.pending !== undefined;
  return {
    frame,
    node: nodeId === undefined ? undefined : nameOf(nodeId),
    held: nodeId === undefined ? undefined : heldBy(nodeId, pieces, 'now'),
    heldNext: nodeId === undefined || !isPending ? undefined : heldBy(nodeId, pieces, 'next'),
    total: rangesIn(pieces),
    moving: rangesIn(pieces.filter(changesOwners)),
    ranges: pieces.filter(isWanted).map((piece): RangeRow => {
      const names = (ids: readonly NodeId[]): readonly string[] => ids.map(nameOf);
      const { start, end, share, now, next } = piece;
      return {
        start,
        end,
        share,
        replicas: names(now),
        kind: nodeId === undefined ? undefined : kindOf(nodeId, now),
        next: isPending
          ? {
              replicas: names(next),
              kind: nodeId === undefined ? undefined : kindOf(nodeId, next),
              gained: names(gainersOf(piece)),
              lost: names(losersOf(piece)),
            }
          : undefined,
      };
    }),
  };
}

/** Resolves a member's name or id to its id. @throws KvError KV_USAGE */
export function presentId({ now }: Pick<RingSnapshot, 'now'>, name: string): NodeId {
  const present = now.members.filter(({ state }) => state !== 'removed');
  const found = present.find((one) => one.name === name || one.nodeId === name);
  if (found !== undefined) return found.nodeId;
  throw unknownNode(
    name,
    present.map((one) => one.name),
  );
}

function kindOf(nodeId: NodeId, owners: readonly NodeId[]): RangeKind {
  if (owners[0] === nodeId) return 'primary';
  return owners.includes(nodeId) ? 'replica' : 'none';
}

function heldBy(nodeId: NodeId, pieces: readonly OwnerPiece[], when: 'now' | 'next'): HeldRanges {
  const range = when === 'now' ? 'range' : 'nextRange';
  const of = (kind: RangeKind): readonly OwnerPiece[] =>
    pieces.filter((piece) => kindOf(nodeId, piece[when]) === kind);
  const shareOf = (some: readonly OwnerPiece[]): number =>
    some.reduce((sum, { share }) => sum + share, 0);
  const primary = of('primary');
  const replica = of('replica');
  return {
    primary: rangesIn(primary, range),
    replica: rangesIn(replica, range),
    primaryShare: shareOf(primary),
    share: shareOf(primary) + shareOf(replica),
  };
}
