import type { Member, NodeAddresses, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import type { RecoveryReport } from '../../core/repair/repair-views.js';
import {
  shownStateOf,
  type LivenessState,
  type ShownState,
  type PeerLivenessView,
} from '../../core/views/node-views.js';
import { sortedByName } from '../../stdx/compare-names.js';
import type { OtherNode } from '../identity/other-clusters.js';
import type { LivenessService, PeerLinkFailure } from '../services.js';
import type { ReportResults } from './cluster-reports.js';

/** The input shared by all views of one snapshot, which keeps them consistent. */
export interface ViewContext {
  readonly view: ClusterView;
  readonly ownId: NodeId;
  readonly results: ReportResults;
  /** Nodes of other clusters that this node has been in contact with. */
  readonly otherClusters: readonly OtherNode[];
  readonly atMs: number;
  readonly round: number;
  readonly gossipIntervalMs: number;
  readonly stateOf: (nodeId: NodeId) => LivenessState;
  readonly livenessOf: (nodeId: NodeId) => PeerLivenessView | undefined;
  readonly linkFailure: (nodeId: NodeId) => PeerLinkFailure | undefined;
  readonly addressesOf: (nodeId: NodeId) => NodeAddresses | undefined;
  readonly abstains?: (nodeId: NodeId) => boolean;
  /** What the nodes gossip about their disks. It is present if their reports were not requested. */
  readonly disks?: { hasFailed(nodeId: NodeId): boolean; isFull(nodeId: NodeId): boolean };
}

/** Adds the liveness lookups to a snapshot. */
export function viewContext(
  parts: Pick<ViewContext, 'view' | 'ownId' | 'results' | 'otherClusters' | 'atMs'>,
  liveness: LivenessService,
): ViewContext {
  // The views are built over several turns of the event loop, and must agree on liveness.
  const states = new Map(
    presentMembers(parts).map(({ nodeId }) => [nodeId, liveness.stateOf(nodeId)]),
  );
  const failures = new Map([...states.keys()].map((id) => [id, liveness.linkFailure(id)]));
  return {
    ...parts,
    round: liveness.round(),
    gossipIntervalMs: liveness.intervalMs(),
    stateOf: (id) => (id === parts.ownId ? 'up' : (states.get(id) ?? liveness.stateOf(id))),
    livenessOf: (id) => liveness.livenessOf(id),
    linkFailure: (id) => failures.get(id),
    abstains: (id) => liveness.abstains?.(id) === true,
    addressesOf: (id) => liveness.addressesOf(id),
  };
}

const presentByList = new WeakMap<readonly Member[], ReadonlyMap<NodeId, Member>>();

/** Returns the members that have not been removed by id, in the order of their names. */
function presentById({ metadata: { members } }: ClusterView): ReadonlyMap<NodeId, Member> {
  let present = presentByList.get(members);
  if (present === undefined) {
    const sorted = sortedByName(
      members.filter(({ state }) => state !== 'removed'),
      ({ name }) => name,
    );
    present = new Map(sorted.map((member) => [member.nodeId, member]));
    presentByList.set(members, present);
  }
  return present;
}

/** Returns the members that have not been removed, sorted by name. */
export function presentMembers({ view }: Pick<ViewContext, 'view'>): readonly Member[] {
  return [...presentById(view).values()];
}

export function nameOf({ view }: Pick<ViewContext, 'view'>, nodeId: NodeId): string {
  const member =
    presentById(view).get(nodeId) ?? view.metadata.members.find((one) => one.nodeId === nodeId);
  return member?.name ?? nodeId;
}

export function shownState(member: Member, liveness: LivenessState): ShownState {
  return shownStateOf(member.state, liveness);
}

/**
 * Whether a node counts as an available replica: it is not down, this node can dial it, and it has
 * not reported that it is not ready or has lost data.
 */
export function isServing(context: ViewContext, nodeId: NodeId): boolean {
  const { disks } = context;
  if (context.stateOf(nodeId) === 'down' || disks?.hasFailed(nodeId) === true) return false;
  const report = context.results.get(nodeId)?.report;
  const failure = context.linkFailure(nodeId);
  // A link failure that is not lasting counts only if the node's report is missing too. A node that
  // has reported has just returned, and its link is about to reconnect.
  const isSilent = report === undefined && disks === undefined;
  if (failure !== undefined && (failure.isLasting || isSilent)) return false;
  return report?.ready !== false && !lacksRanges(report?.recovery);
}

/**
 * Whether a recovering node must not count as a replica. Its report does not say which ranges it
 * lacks, so it counts for none until it has them all. A dropped frame usually affects few keys, so
 * such a node counts again once its first range is back.
 */
function lacksRanges(recovery: RecoveryReport | undefined): boolean {
  if (recovery === undefined || recovery.back === recovery.ranges) return false;
  return recovery.droppedFrame !== true || recovery.back === 0;
}

/** Whether a node is serving and has not reported a full disk. */
function takesWrites(context: ViewContext, nodeId: NodeId): boolean {
  const refused = context.results.get(nodeId)?.report?.writesRefused ?? '';
  return isServing(context, nodeId) && refused === '' && context.disks?.isFull(nodeId) !== true;
}

/** Returns the members that cannot take a write, together with the given ones. */
export function unavailableNodes(context: ViewContext, also: readonly NodeId[] = []): NodeId[] {
  const given = new Set(also);
  return presentMembers(context)
    .map(({ nodeId }) => nodeId)
    .filter((nodeId) => given.has(nodeId) || !takesWrites(context, nodeId));
}

/** Counts the nodes that responded, and how many of them have this node's ring and epoch. */
export function agreement(context: ViewContext): { agreed: number; asked: number } {
  const reports = [...context.results.values()].flatMap((result) => result.report ?? []);
  const { ring, metadata } = context.view;
  const agreed = reports.filter(
    (report) => report.ringHash === ring.hash && report.epoch === metadata.epoch,
  );
  return { agreed: agreed.length, asked: reports.length };
}
