import { formatDuration } from '../../stdx/duration.js';
import { memoize } from '../../stdx/memoize.js';
import { formatSize } from '../../stdx/size.js';
import { badUsage } from '../errors.js';
import { canonicalJson } from '../metadata/canonical-json.js';
import type {
  ChangeOf,
  ClusterMetadata,
  Member,
  Namespace,
  NamespaceSpec,
  ReplicaLayout,
} from '../metadata/cluster-metadata.js';
import { memberOf } from '../metadata/member-of.js';
import { countIn, effectiveReplication, ringMembers } from '../metadata/replication.js';
import { majority } from '../metadata/voters.js';
import { isCountedByCentre } from '../rebalance/owner-quorums.js';
import { FEED_LIMITS } from './feed-limits.js';

/** The ids of the feeds that are on, by the ids of their namespaces. */
export const feedIds = memoize(
  (namespaces: readonly Namespace[]): ReadonlyMap<number, number> =>
    new Map(namespaces.flatMap(({ id, feed }) => (feed === undefined ? [] : [[id, feed.id]]))),
);

/** @throws KvError KV_USAGE */
export function checkFeedSettings({ name, changesMs, changesBytes }: NamespaceSpec): void {
  const { retentionMs, sizeBytes } = FEED_LIMITS;
  if (changesMs === undefined && changesBytes !== undefined)
    throw badUsage(`the change feed of ${name} is off, so it has no size: set --changes too`);
  if (changesMs !== undefined && (changesMs < retentionMs.min || changesMs > retentionMs.max))
    throw badUsage(`changes cannot be kept for ${formatDuration(changesMs)}: use 1s to 365d`);
  if (changesBytes !== undefined && changesBytes < sizeBytes.min)
    throw badUsage(`a change feed needs at least ${formatSize(sizeBytes.min)} on each node`);
}

/** Starts and ends the feeds that an entry turned on or off, and records each change of layout. */
export function followFeeds(before: ClusterMetadata, state: ClusterMetadata): ClusterMetadata {
  const isUnchanged = before.members === state.members && before.namespaces === state.namespaces;
  if (isUnchanged || state.namespaces.every((one) => (one.changesMs ?? one.feed) === undefined))
    return state;
  const hasNewRacks = state.members.some(
    ({ nodeId, rack }) => (memberOf(before, nodeId)?.rack ?? rack) !== rack,
  );
  const cancelled = before.members
    .filter((one) => one.state === 'joining' && memberOf(state, one.nodeId)?.state === 'removed')
    .map(({ joinedEpoch }) => joinedEpoch);
  const namespaces = state.namespaces.map((one): Namespace => {
    const { feed: known, ...rest } = one;
    if (one.changesMs === undefined) return known === undefined ? one : rest;
    const earlier = before.namespaces.find(({ id }) => id === one.id);
    if (known === undefined || earlier === undefined)
      return { ...rest, feed: { id: state.epoch, layouts: [], handovers: [], cancelled: [] } };
    const kept = [...known.cancelled.slice(-FEED_LIMITS.handovers), ...cancelled];
    const feed = { ...known, cancelled: kept };
    const old = layoutOf(before, earlier);
    if (!hasNewRacks && canonicalJson(old) === canonicalJson(layoutOf(state, one)))
      return cancelled.length === 0 ? one : { ...rest, feed };
    let layouts = [...feed.layouts, { ...old, until: state.epoch }];
    // Members keep only their latest rack, so it says nothing about earlier replicas.
    if (hasNewRacks) layouts = layouts.map((layout) => ({ ...layout, apart: 'node' }));
    if (layouts.length > FEED_LIMITS.layouts)
      layouts = [{ ...UNKNOWN, until: layouts[1]!.until }, ...layouts.slice(2)];
    return { ...rest, feed: { ...feed, layouts } };
  });
  return { ...state, namespaces };
}

/** Stands for layouts that are no longer kept: any one node may have been a quorum. */
const UNKNOWN: ReplicaLayout = { copies: {}, isLocal: true, apart: 'node' };

/** Records that a leaving member has given its notes to the next owners. */
export function recordHandover(
  state: ClusterMetadata,
  { feed: id, member, chain, number }: ChangeOf<'hand-over-notes'>,
): ClusterMetadata {
  const leaving = state.members.filter((one) => one.state === 'leaving').length;
  const namespaces = state.namespaces.map((one) => {
    if (one.feed?.id !== id) return one;
    const all = [...one.feed.handovers, { member, chain, number }];
    const handovers = all.slice(-(FEED_LIMITS.handovers + leaving));
    return { ...one, feed: { ...one.feed, handovers } };
  });
  return { ...state, namespaces };
}

/** Lists the namespaces whose notes a leaving member has yet to hand over. */
export function awaitedHandovers(
  { namespaces }: ClusterMetadata,
  { joinedEpoch }: Member,
): readonly Namespace[] {
  return namespaces.filter(({ feed }) =>
    feed?.handovers.every(({ member }) => member !== joinedEpoch),
  );
}

/**
 * Whether these members alone may have acknowledged a write at a quorum, at any time since `epoch`.
 * It counts racks and hosts instead of ranges, so it needs no ring, not even a past one. With 128
 * tokens for each node, two members that may share a range almost always do.
 */
export function mayFormQuorum(
  members: readonly Member[],
  scope: { readonly state: ClusterMetadata; readonly namespace: Namespace; readonly epoch: number },
): boolean {
  const { state, namespace, epoch } = scope;
  if (members.length === 0) return false;
  const past = namespace.feed?.layouts.filter(({ until }) => until > epoch) ?? [];
  return [layoutOf(state, namespace), ...past].some(({ copies, isLocal, apart }) => {
    const dcs = Object.keys(copies).filter((dc) => countIn(copies, dc) > 0);
    const heldIn = (dc: string): number =>
      Math.min(countIn(copies, dc), placesIn(members, dc, apart));
    const sum = (of: (dc: string) => number): number => dcs.reduce((all, dc) => all + of(dc), 0);
    if (dcs.length === 0) return true;
    if (isLocal) return dcs.some((dc) => heldIn(dc) >= majority(countIn(copies, dc)));
    return sum(heldIn) >= majority(sum((dc) => countIn(copies, dc)));
  });
}

function layoutOf(state: ClusterMetadata, namespace: Namespace): ReplicaLayout {
  const copies = effectiveReplication(state, namespace);
  const members = ringMembers(state);
  const isEnough = (count: (own: readonly Member[]) => number): boolean =>
    Object.entries(copies).every(
      ([dc, replicas]) => count(members.filter((one) => one.dc === dc)) >= replicas,
    );
  const hasRacks = isEnough((own) => new Set(own.map(({ rack }) => rack)).size);
  const hasHosts = isEnough((own) => new Set(own.map(({ host }) => host)).size);
  return {
    copies,
    isLocal: isCountedByCentre(namespace) || namespace.home !== undefined,
    apart: hasRacks ? 'rack' : hasHosts ? 'host' : 'node',
  };
}

/** Counts the racks, hosts or nodes of a data centre that the members are in. */
function placesIn(members: readonly Member[], dc: string, apart: ReplicaLayout['apart']): number {
  const placeOf = ({ rack, host, nodeId }: Member): string =>
    apart === 'node' ? nodeId : apart === 'host' ? `${rack} ${host}` : rack;
  return new Set(members.filter((one) => one.dc === dc).map(placeOf)).size;
}
