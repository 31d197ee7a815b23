import { KvError } from '../../core/errors.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { forgottenMembers } from '../../core/rebalance/forgotten.js';
import type { Token } from '../../core/ring/token.js';
import type { LevelsView } from '../../core/views/level-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { Incremental } from '../../pacing/incremental.js';
import { LruCache } from '../../stdx/lru-cache.js';
import type { Steps } from '../../stdx/steps.js';
import { findUnavailable } from '../routing/explain.js';
import { ReplicaPlanCache } from '../routing/replica-plan-cache.js';
import { votersOf } from '../serial/paxos/voters.js';
import { rangeStarts } from './ranges-view.js';

/** A coordinator, and the replicas that cannot take its reads or writes. */
export interface Vantage {
  readonly coordinator: NodeId;
  readonly unavailable: readonly NodeId[];
}

const COUNTED_LEVELS = [
  ...['one', 'two', 'three', 'quorum', 'all'],
  ...['local-one', 'local-quorum', 'each-quorum'],
];

/** A status needs the levels of the viewed node, and of the nodes that a few alerts name. */
const VANTAGES_KEPT = 8;
const known = new WeakMap<ClusterView, LruCache<string, Incremental<readonly LevelsView[]>>>();

/**
 * Returns the levels that a coordinator can meet, by the same rules as its operations. Empty if
 * every replica is available.
 */
export function levelsView(
  view: ClusterView,
  vantage: Vantage,
): Incremental<readonly LevelsView[]> {
  const cache = known.getOrInsertComputed(view, () => new LruCache({ maxEntries: VANTAGES_KEPT }));
  const key = `${vantage.coordinator} ${vantage.unavailable.join()}`;
  const levels = cache.get(key) ?? new Incremental(countLevels(view, vantage));
  cache.set(key, levels);
  return levels;
}

function* countLevels(view: ClusterView, vantage: Vantage): Steps<readonly LevelsView[]> {
  if (vantage.unavailable.length === 0) return [];
  const unavailable = new Set(vantage.unavailable);
  const plans = new ReplicaPlanCache(view, vantage.coordinator);
  const samples = new Map<object, readonly Token[]>();
  const groups = new Map<string, LevelsView & { namespaces: string[] }>();
  for (const namespace of userNamespaces(view.metadata.namespaces)) {
    const owners = view.ownerMapOf(namespace);
    const tokens = samples.get(owners) ?? (yield* sampleTokens(view, namespace, unavailable));
    samples.set(owners, tokens);
    const levels = levelsIn({ plans, namespace, unavailable }, tokens);
    const key = JSON.stringify(levels);
    const group = groups.getOrInsert(key, { namespaces: [], ...levels });
    group.namespaces.push(namespace.name);
    if (tokens.length * COUNTED_LEVELS.length > VIEW_LIMITS.rowsAtOnce) yield;
  }
  return [...groups.values()];
}

/**
 * Returns one token for each kind of range. A level depends only on how many owners of each data
 * centre are available, so a large ring has few kinds.
 */
function* sampleTokens(
  view: ClusterView,
  namespace: Namespace,
  unavailable: ReadonlySet<NodeId>,
): Steps<readonly Token[]> {
  const forgotten = forgottenMembers(view.metadata);
  const kinds = new Map(
    view.metadata.members.map(({ nodeId, dc }) => [
      nodeId,
      `${dc}/${Number(unavailable.has(nodeId)) + 2 * Number(forgotten.has(nodeId))} `,
    ]),
  );
  const kindsOf = (ids: readonly NodeId[]): string =>
    ids
      .map((nodeId) => kinds.get(nodeId) ?? '')
      .sort()
      .join('');
  const placement = view.placementOf(namespace);
  const { ring, width } = placement;
  const byPosition = ring.members.map(({ nodeId }) => kinds.get(nodeId) ?? '');
  const kindAt = (start: Token): string => {
    if (view.planned !== undefined) {
      const { old, next, read } = view.ownersOf(namespace, start);
      return old === next ? kindsOf(old) : `${kindsOf(old)}|${kindsOf(next)}|${read === next}`;
    }
    const index = ring.rangeIndexOf(start);
    let kind = '';
    for (let at = 0; at < width; at++) kind += byPosition[placement.memberAt(index, at)]!;
    return kind;
  };
  const samples = new Map<string, Token>();
  let examined = 0;
  for (const start of rangeStarts(view)) {
    samples.set(kindAt(start), start);
    if (++examined % VIEW_LIMITS.rangesAtOnce === 0) yield;
  }
  const distinct = [...samples.values()].map((start): [string, Token] => {
    const { old, next, read } = view.ownersOf(namespace, start);
    return [`${kindsOf(old)}|${kindsOf(next)}|${read === next}`, start];
  });
  return [...new Map(distinct).values()];
}

interface Subject {
  readonly plans: ReplicaPlanCache;
  readonly namespace: Namespace;
  readonly unavailable: ReadonlySet<NodeId>;
}

function levelsIn(subject: Subject, tokens: readonly Token[]): Omit<LevelsView, 'namespaces'> {
  const { mode, home, defaultLevel } = subject.namespace;
  const serial = home === undefined ? ['serial'] : ['serial', 'local-serial'];
  const lists = { working: [] as string[], partial: [] as string[], failing: [] as string[] };
  for (const level of mode === 'serial' ? serial : COUNTED_LEVELS) {
    const met = tokens.map((token) => isMet(subject, level, token));
    if (met.every((one) => one === undefined)) continue;
    if (met.every((one) => one === true)) lists.working.push(level);
    else lists[met.includes(true) ? 'partial' : 'failing'].push(level);
  }
  return { defaultLevel, ...lists };
}

/** Returns undefined if the key has too few replicas for the level even when all are available. */
function isMet(
  { plans, namespace, unavailable }: Subject,
  level: string,
  token: Token,
): boolean | undefined {
  const requests =
    namespace.mode === 'serial'
      ? [votersOf(plans, { namespace: namespace.id, token })]
      : (['read', 'write'] as const).map((operation) =>
          plans.request(namespace, { operation, token, level }),
        );
  for (const request of requests) {
    if (request instanceof KvError) return undefined;
    const alive = request.plan.replicas.map(({ nodeId }) => !unavailable.has(nodeId));
    if (findUnavailable(request.requirement, alive) !== undefined) return false;
  }
  return true;
}
