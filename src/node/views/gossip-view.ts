import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { Member } from '../../core/metadata/cluster-metadata.js';
import {
  observersOf,
  type GossipNodeView,
  type GossipView,
  type ObserverGroup,
} from '../../core/views/gossip-views.js';
import { livenessIn } from '../../core/views/node-views.js';
import { livenessAt, packLiveness } from '../../core/views/packed-liveness.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { mapped } from '../../pacing/incremental.js';
import { byteText } from '../../stdx/byte-text.js';
import type { Steps } from '../../stdx/steps.js';
import {
  agreement,
  nameOf,
  presentMembers,
  shownState,
  type ViewContext,
} from '../reports/view-context.js';
import { brokenLinks } from './broken-links.js';

/** Distinct views that are packed in one turn of the event loop. */
const VIEWS_AT_ONCE = VIEW_LIMITS.completeMembers + 1;

/**
 * Returns this node's gossip state and every node's liveness view. A large cluster's views are
 * grouped, unless the caller wants them `complete` and they fit a message.
 */
export function* gossipView(context: ViewContext, complete: boolean): Steps<GossipView> {
  const members = presentMembers(context);
  const groups = yield* groupsOf(context, members);
  const observerCount = groups.reduce((sum, { observers }) => sum + observers.length, 0);
  const upIn = (at: number): number =>
    groups.reduce(
      (sum, { observers, liveness }) =>
        sum + (livenessAt(liveness, at) === 'up' ? observers.length : 0),
      0,
    );
  const view = {
    viewedFrom: nameOf(context, context.ownId),
    round: context.round,
    intervalMs: context.gossipIntervalMs,
    fanout: GOSSIP_LIMITS.fanout,
    suspectPhi: GOSSIP_LIMITS.suspectPhi,
    ring: { hash: context.view.ring.hash, ...agreement(context) },
    nodes: yield* mapped(members, VIEW_LIMITS.rowsAtOnce, (member, at) =>
      gossipNode(context, member, { upIn: upIn(at), askedIn: observerCount }),
    ),
    observers: [],
    brokenLinks: yield* brokenLinks(context, VIEW_LIMITS.linkGroups),
  };
  if (members.length > (complete ? VIEW_LIMITS.matrixMembers : VIEW_LIMITS.completeMembers))
    return { ...view, groups };
  const observers = observersOf({ ...view, groups }).map(({ node, sees }) => ({ node, sees }));
  return { ...view, observers };
}

function gossipNode(
  context: ViewContext,
  member: Member,
  seen: Pick<GossipNodeView, 'upIn' | 'askedIn'>,
): GossipNodeView {
  const self = member.nodeId === context.ownId;
  const liveness = context.stateOf(member.nodeId);
  const report = context.results.get(member.nodeId)?.report;
  const peerLiveness = context.livenessOf(member.nodeId);
  return {
    nodeId: member.nodeId,
    name: member.name,
    liveness,
    forMs: self ? (report?.uptimeMs ?? 0) : (peerLiveness?.forMs ?? 0),
    reason: peerLiveness?.reason ?? '',
    hasLeft: peerLiveness?.hasLeft,
    boot: peerLiveness?.boot ?? report?.boot ?? 0,
    heartbeat: peerLiveness?.heartbeat ?? 0,
    heartbeatAgeMs: self ? 0 : (peerLiveness?.heartbeatAgeMs ?? 0),
    phi: self ? undefined : peerLiveness?.phi,
    roundTripMs: self ? undefined : peerLiveness?.roundTripMs,
    clockOffsetMs: self ? report?.clockOffsetMs : peerLiveness?.clockOffsetMs,
    release: peerLiveness?.release ?? report?.release ?? member.release,
    state: shownState(member, liveness),
    self,
    ...seen,
  };
}

/** Groups the members that responded by their view, the most common view first. */
function* groupsOf(
  context: ViewContext,
  members: readonly Member[],
): Steps<readonly ObserverGroup[]> {
  const groups = new Map<string, { observers: string[]; liveness: Uint8Array }>();
  // Brief reports with equal views share their map.
  const packedByView = new Map<object, Uint8Array>();
  for (const { nodeId, name } of members) {
    const report = context.results.get(nodeId)?.report;
    if (report === undefined) continue;
    let liveness = packedByView.get(report.notUp ?? report);
    if (liveness === undefined) {
      liveness = packLiveness(members.map((other) => livenessIn(report, other.nodeId)));
      packedByView.set(report.notUp ?? report, liveness);
      if (packedByView.size % VIEWS_AT_ONCE === 0) yield;
    }
    const key = byteText(liveness);
    const group = groups.getOrInsert(key, { observers: [], liveness });
    group.observers.push(name);
  }
  return [...groups.values()].sort((a, b) => b.observers.length - a.observers.length);
}
