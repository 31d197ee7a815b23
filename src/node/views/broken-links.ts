import type { ReportedLinks } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { isRefusal, type BrokenLinks } from '../../core/views/link-failures.js';
import type { Steps } from '../../stdx/steps.js';
import { presentMembers, type ViewContext } from '../reports/view-context.js';

/** One node's links that fail for one cause. */
interface FailingLinks extends Pick<ReportedLinks, 'cause' | 'detail' | 'forMs'> {
  readonly from: NodeId;
  readonly dc: string;
  readonly to: readonly NodeId[];
}

/** Links that are examined in one turn of the event loop. */
const LINKS_AT_ONCE = 32_768;

/** Ways to group links, from the exact one to the coarsest. */
const GROUPINGS: readonly ((links: FailingLinks) => string)[] = [
  ({ cause, to }) => `${cause} ${to.join()}`,
  ({ cause, dc }) => `${cause} ${dc}`,
  ({ cause }) => cause,
];

/**
 * Groups the nodes that cannot dial the same peers for the same cause, largest group first. If
 * that makes more than `maxGroups`, it merges them by data centre, and then by cause alone.
 */
export function* brokenLinks(context: ViewContext, maxGroups: number): Steps<BrokenLinks[]> {
  const all = yield* reportedLinks(context);
  let groups = new Map<string, FailingLinks[]>();
  for (const keyOf of GROUPINGS) {
    groups = new Map();
    for (const links of all) {
      groups.getOrInsert(keyOf(links), []).push(links);
      if (groups.size > maxGroups && keyOf !== GROUPINGS.at(-1)) break;
    }
    if (groups.size <= maxGroups) break;
  }
  const merged: BrokenLinks[] = [];
  for (const group of groups.values()) merged.push(yield* merge(context, group));
  return merged.sort((a, b) => b.count - a.count);
}

/** A network fault counts only towards a node that is not down, which has an alert of its own. */
function* reportedLinks(context: ViewContext): Steps<readonly FailingLinks[]> {
  const members = presentMembers(context);
  const present = new Set(members.map(({ nodeId }) => nodeId));
  const alive = new Set([...present].filter((nodeId) => context.stateOf(nodeId) !== 'down'));
  const all: FailingLinks[] = [];
  let work = 0;
  for (const { nodeId: from, dc } of members)
    for (const { nodeIds, ...failure } of context.results.get(from)?.brokenLinks ?? []) {
      const counted = isRefusal(failure) ? present : alive;
      const to = nodeIds.filter((nodeId) => counted.has(nodeId));
      if (to.length > 0) all.push({ from, dc, to, ...failure });
      work += nodeIds.length;
      if (work < LINKS_AT_ONCE) continue;
      work = 0;
      yield;
    }
  return all;
}

function* merge(context: ViewContext, group: readonly FailingLinks[]): Steps<BrokenLinks> {
  const to = new Set<NodeId>();
  let count = 0;
  let work = 0;
  for (const links of group) {
    for (const nodeId of links.to) to.add(nodeId);
    count += links.to.length;
    work += links.to.length;
    if (work < LINKS_AT_ONCE) continue;
    work = 0;
    yield;
  }
  const namesOf = (ids: ReadonlySet<NodeId>): readonly string[] =>
    presentMembers(context)
      .filter(({ nodeId }) => ids.has(nodeId))
      .map(({ name }) => name);
  const { cause, detail } = group[0]!;
  return {
    from: namesOf(new Set(group.map(({ from }) => from))),
    to: namesOf(to),
    count,
    cause,
    detail,
    forMs: Math.max(...group.map(({ forMs }) => forMs)),
  };
}
