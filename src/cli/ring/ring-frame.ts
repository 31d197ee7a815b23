import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import { effectiveReplication } from '../../core/metadata/replication.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { PlannedChangeView, PlanView } from '../../core/rebalance/topology-views.js';
import { ownerPieces, type OwnerPiece } from '../../core/ring/owner-pieces.js';
import {
  type LayoutNamespace,
  placedRing,
  ringOf,
  type RingLayout,
} from '../../core/ring/ring-layout.js';
import type { RingSnapshot } from './ring-snapshot.js';

/** Replica count per data centre. */
export type Copies = Readonly<Record<string, number>>;

/** The staged or running change, included in every ring result. */
export interface PendingFrame {
  /** Id of the running plan; undefined if the change is only staged. */
  readonly job: string | undefined;
  readonly step: PlanView['step'] | undefined;
  readonly paused: boolean;
  readonly changes: readonly PlannedChangeView[];
  /** Hash of the resulting ring. */
  readonly hash: string;
  readonly vnodes: number;
  readonly copies: Copies;
}

/** Identifies a ring and a namespace. */
export interface RingFrame {
  readonly viewedFrom: string;
  readonly epoch: number;
  readonly hash: string;
  readonly nodes: number;
  readonly vnodes: number;
  readonly namespace: string;
  readonly copies: Copies;
  readonly pending: PendingFrame | undefined;
}

/** A namespace's ring, now and after the pending change. */
export interface NamespaceRing {
  readonly frame: RingFrame;
  readonly pieces: readonly OwnerPiece[];
  readonly nameOf: (nodeId: NodeId) => string;
}

/** @throws KvError KV_NAMESPACE_UNKNOWN */
export function namespaceRing(snapshot: RingSnapshot, name = 'default'): NamespaceRing {
  const { now, pending } = snapshot;
  const namespace = namespaceNamed(now.namespaces, name);
  return {
    frame: { ...frameOf(snapshot, namespace), pending: pendingFrame(snapshot, namespace) },
    pieces: ownerPieces(
      placedRing(now, namespace),
      pending && placedRing(pending.layout, namespaceIn(pending.layout, namespace)),
    ),
    nameOf: nameIn(now),
  };
}

/** Returns a lookup from node id to name. An unknown node keeps its id. */
export function nameIn({ members }: Pick<RingLayout, 'members'>): (nodeId: NodeId) => string {
  const names = new Map(members.map(({ nodeId, name }) => [nodeId, name]));
  return (nodeId) => names.get(nodeId) ?? nodeId;
}

/** Finds the namespace in another layout, where its replication may differ. */
export function namespaceIn(
  { namespaces }: Pick<RingLayout, 'namespaces'>,
  namespace: LayoutNamespace,
): LayoutNamespace {
  return namespaces.find(({ id }) => id === namespace.id) ?? namespace;
}

function frameOf(
  { viewedFrom, epoch, now }: RingSnapshot,
  namespace: LayoutNamespace,
): Omit<RingFrame, 'pending'> {
  const ring = ringOf(now);
  return {
    viewedFrom,
    epoch,
    hash: ring.hash,
    nodes: ring.members.length,
    vnodes: ring.size,
    namespace: namespace.name,
    copies: effectiveReplication(now, namespace),
  };
}

function pendingFrame(
  { pending }: RingSnapshot,
  namespace: LayoutNamespace,
): PendingFrame | undefined {
  if (pending === undefined) return undefined;
  const { plan, changes, layout } = pending;
  const { hash, size } = ringOf(layout);
  return {
    job: plan && jobOf(plan),
    step: plan?.step,
    paused: plan?.paused === true,
    changes,
    hash,
    vnodes: size,
    copies: effectiveReplication(layout, namespaceIn(layout, namespace)),
  };
}
