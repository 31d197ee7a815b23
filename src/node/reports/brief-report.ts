import type { BriefRequest, MetaReply, ReportedLinks } from '../../core/messages.js';
import type { Member, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { HintReport } from '../../core/views/hint-views.js';
import type { NodeReport } from '../../core/views/node-views.js';
import { packLiveness } from '../../core/views/packed-liveness.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';
import type { LivenessService, MetadataService } from '../services.js';
import type { RouterTable } from './router-table.js';

export type ReportReply = Extract<MetaReply, { readonly kind: 'report' }>;

export interface ReportReplyParts {
  readonly metadata: Pick<MetadataService, 'current'>;
  readonly liveness: Pick<LivenessService, 'stateOf' | 'linkFailure'>;
  /** Builds this node's report, with the liveness of these nodes or of all. */
  readonly report: (listed?: readonly NodeId[]) => NodeReport;
  readonly routers?: Pick<RouterTable, 'recent'> | undefined;
}

/**
 * Answers a request for this node's report. The size of a brief one does not depend on how many
 * peers are down, except for two bits of liveness per member, and two for each cause of broken links.
 */
export function reportReply(parts: ReportReplyParts, brief: BriefRequest | undefined): ReportReply {
  const members = parts.metadata.current()?.metadata.members;
  const routers = parts.routers?.recent() ?? [];
  const common = { kind: 'report', ...(routers.length > 0 && { routers }) } as const;
  if (brief === undefined || members === undefined)
    return { ...common, report: parts.report(), brokenLinks: linksOf(parts, members ?? []) };
  const states = members.map(({ nodeId, state }) =>
    state === 'removed' ? 'up' : parts.liveness.stateOf(nodeId),
  );
  const inState = (state: string): readonly NodeId[] =>
    members.filter((_, at) => states[at] === state).map(({ nodeId }) => nodeId);
  const notUp = [...inState('suspect'), ...inState('down')];
  // The packed liveness lists members by position. A requester with another member list cannot
  // decode it, so it gets every peer that is not up by id.
  const isSameList = membersHash(members) === brief.membersHash;
  const listed = isSameList ? notUp.slice(0, VIEW_LIMITS.briefPeersNotUp) : notUp;
  const report = parts.report([...new Set([...brief.about, ...listed])]);
  return {
    ...common,
    report: withFewHints(report, brief.about),
    liveness: isSameList ? packLiveness(states) : undefined,
    brokenLinks: linksOf(parts, members).map((links) =>
      isSameList ? packLinks(links, members) : links,
    ),
  };
}

/** Returns the peers that are running but cannot be dialled, grouped by the cause. */
export function linksOf(
  { liveness }: ReportReplyParts,
  members: readonly Member[],
): ReportedLinks[] {
  const byCause = new Map<string, ReportedLinks & { forMs: number; nodeIds: NodeId[] }>();
  for (const { nodeId } of members) {
    const failure = liveness.linkFailure(nodeId);
    if (failure?.isLasting !== true) continue;
    const { cause, detail, forMs } = failure;
    const links = byCause.getOrInsert(cause, { cause, detail, forMs, nodeIds: [] });
    links.forMs = Math.max(links.forMs, forMs);
    links.nodeIds.push(nodeId);
  }
  return [...byCause.values()];
}

function packLinks(links: ReportedLinks, members: readonly Member[]): ReportedLinks {
  const failing = new Set(links.nodeIds);
  const states = members.map(({ nodeId }) => (failing.has(nodeId) ? 'down' : 'up'));
  return { ...links, nodeIds: [], members: packLiveness(states) };
}

/** Shortens a report that lists many peers, as that of a node with another member list does. */
export function briefReport(report: NodeReport, about: readonly NodeId[]): NodeReport {
  const { sightings } = report;
  const others = sightings.filter((one) => one.liveness !== 'up' && !about.includes(one.nodeId));
  const queried = sightings.filter(({ nodeId }) => about.includes(nodeId));
  const listed = [...queried, ...others.slice(0, VIEW_LIMITS.briefPeersNotUp)];
  return { ...withFewHints(report, about), sightings: listed };
}

/** Keeps the hints for `about`, then paused ones, then the largest. It counts the others. */
function withFewHints(report: NodeReport, about: readonly NodeId[]): NodeReport {
  if (report.unlisted !== undefined) return report;
  const rank = ({ target, state }: HintReport): number =>
    about.includes(target) ? 0 : state === 'paused' ? 1 : 2;
  const hints = report.hints.toSorted((a, b) => rank(a) - rank(b) || b.bytes - a.bytes);
  const rest = hints.splice(Math.max(about.length, VIEW_LIMITS.briefHintTargets));
  const unlisted = {
    hintTargets: rest.length,
    hints: rest.reduce((sum, { count }) => sum + count, 0),
    hintBytes: rest.reduce((sum, { bytes }) => sum + bytes, 0),
  };
  return { ...report, hints, unlisted };
}

const hashes = new WeakMap<readonly Member[], number>();

/** Returns a fingerprint of the members' ids and their order. */
export function membersHash(members: readonly Member[]): number {
  return hashes.getOrInsertComputed(members, () =>
    crc32c(utf8Encode(members.map((one) => one.nodeId).join())),
  );
}
