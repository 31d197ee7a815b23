import { KvError } from '../../core/errors.js';
import {
  countId,
  HotTally,
  LATEST_PERIOD,
  peaksIn,
  periodsOf,
  tagIdOf,
  weightOf,
  type HotPeak,
  type HotTallies,
} from '../../core/hot/hot-counts.js';
import { HOT_LIMITS } from '../../core/hot/hot-limits.js';
import {
  hotQueryRefusal,
  type HotKeyReport,
  type HotKeyView,
  type HotQuery,
  type HotView,
} from '../../core/hot/hot-views.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import { tokenOf } from '../../core/ring/token.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import type { Metrics } from '../../env/metrics.js';
import { murmur3_x86_32 } from '../../stdx/murmur3.js';
import { joinedView } from '../joined-view.js';
import { isLargeCluster } from '../reports/cluster-reports.js';
import { nameOf, presentMembers } from '../reports/view-context.js';
import type { ContextParts, MetadataService } from '../services.js';
import { collectCounts, type CollectParts } from './collect-counts.js';
import { HotHistory } from './hot-history.js';
import { HotKeyWatch } from './hot-key-watch.js';

const PERIOD_SECONDS = HOT_LIMITS.periodMs / 1000;
/** Different queries that a node collects at the same time. */
const QUERIES_AT_ONCE = 8;
/** Finished views that a node of a large cluster keeps. */
const VIEWS_KEPT = 8;
/** A hash tag gets no row of its own if one of its keys has this much of its load. */
const DOMINANT_SHARE = 0.8;

export interface HotKeysParts
  extends ContextParts<'log' | 'metrics'>, Omit<CollectParts, 'history'> {
  readonly metadata: Pick<MetadataService, 'current'>;
}

/** Finds the busiest keys of the cluster, by adding up what each coordinator has counted. */
export class HotKeys {
  readonly history: HotHistory;
  readonly #parts: HotKeysParts & CollectParts;
  readonly #watch: HotKeyWatch;
  /** Callers with equal queries share one. */
  readonly #running = new Map<string, Promise<HotView>>();
  /** Oldest first. */
  readonly #kept = new Map<string, { readonly view: HotView; readonly untilMs: number }>();

  constructor(parts: HotKeysParts) {
    const onWindow = (): void => {
      this.#watch.check();
    };
    this.history = new HotHistory({ ...parts, onWindow });
    this.#parts = { ...parts, history: this.history };
    this.#watch = new HotKeyWatch(this.#parts);
    registerMetrics(parts.metrics, this.history);
  }

  /** The key that raises `KV_HOT_KEY`, if this node knows one. */
  report(): HotKeyReport | undefined {
    return this.#watch.report();
  }

  /**
   * Returns the busiest keys, none of them hidden.
   * @throws KvError KV_USAGE, KV_NAMESPACE_UNKNOWN, KV_NOT_READY, KV_OVERLOADED
   */
  async view(query: HotQuery): Promise<HotView> {
    const refusal = hotQueryRefusal(query);
    if (refusal !== undefined) throw refusal;
    // A later epoch may have given a namespace's name, and so its readers, to another namespace.
    const { epoch } = joinedView(this.#parts.metadata).metadata;
    const id = JSON.stringify([epoch, query.sinceMs, query.limit, query.namespace]);
    const kept = this.#kept.get(id);
    if (kept !== undefined && this.#parts.clock.monotonicMs() < kept.untilMs) return kept.view;
    const shared = this.#running.get(id);
    if (shared !== undefined) return await shared;
    if (this.#running.size >= QUERIES_AT_ONCE)
      throw new KvError('KV_OVERLOADED', 'the node is collecting too many lists of hot keys');
    const collected = this.#collect(query).finally(() => this.#running.delete(id));
    this.#running.set(id, collected);
    const view = await collected;
    this.#keep(id, view);
    return view;
  }

  /** Holds callers that poll a large cluster to the request rate of a status watch. */
  #keep(id: string, view: HotView): void {
    const { clock, metadata } = this.#parts;
    const members = presentMembers({ view: joinedView(metadata) });
    if (!isLargeCluster(members)) return;
    const keptMs = (1000 * members.length) / VIEW_LIMITS.watchReportsPerSecond;
    this.#kept.delete(id);
    this.#kept.set(id, { view, untilMs: clock.monotonicMs() + keptMs });
    for (const old of [...this.#kept.keys()].slice(0, -VIEWS_KEPT)) this.#kept.delete(old);
  }

  async #collect({
    sinceMs,
    namespace: name,
    limit = HOT_LIMITS.defaultRows,
  }: HotQuery): Promise<HotView> {
    const parts = this.#parts;
    const before = joinedView(parts.metadata);
    const members = presentMembers({ view: before });
    const namespace =
      name === undefined ? name : namespaceNamed(before.metadata.namespaces, name).id;
    // A key and its tag may make one row, and a node's order may differ from the cluster's.
    const query = {
      sinceMs,
      namespace,
      limit: 2 * Math.max(limit, HOT_LIMITS.defaultRows),
      wanted: [],
    };
    let { tallies, uncounted } = await collectCounts(parts, members, query);
    // Nodes peak at different times, so all are asked for the one period that leads for each key.
    const wanted =
      sinceMs === undefined ? [] : periodsOf(candidatesIn(tallies, query.limit), tallies);
    if (wanted.length > 0) {
      const skipped = new Set(uncounted.map(({ node }) => node));
      const replied = members.filter((member) => !skipped.has(member.name));
      const exact = await collectCounts(parts, replied, { ...query, wanted });
      tallies = exact.tallies;
      uncounted = [...uncounted, ...exact.uncounted];
    }
    const view = joinedView(parts.metadata);
    return {
      viewedFrom: nameOf({ view }, parts.ownId),
      atMs: parts.clock.wallMs(),
      keys: listedPeaks(tallies)
        .slice(0, query.limit)
        .flatMap((peak) => rowOf(view, peak, tallies))
        .slice(0, limit),
      nodes: members.length - uncounted.length,
      uncounted,
    };
  }
}

/**
 * Returns the leading period of the keys whose peaks on all nodes have the highest sum. Ranking by
 * one period would miss a steady key, because each node reports it in a different one.
 */
function candidatesIn(tallies: HotTallies, limit: number): HotPeak[] {
  const sums = new HotTally();
  for (const tally of tallies.values()) sums.merge(tally);
  sums.trim(limit);
  return peaksIn(tallies).filter(({ count }) => sums.counts.has(countId(count)));
}

/** Returns the peaks that are high enough, without the tags that would only repeat a key. */
function listedPeaks(tallies: HotTallies): HotPeak[] {
  const peaks = peaksIn(tallies);
  const minLoad = HOT_LIMITS.listedPerSecond * PERIOD_SECONDS;
  const listed = peaks.filter(({ count }) => weightOf(count) >= minLoad);
  const busiestKeys = new Map<string, number>();
  for (const { count } of listed) {
    const tagId = tagIdOf(count);
    if (tagId !== undefined)
      busiestKeys.set(tagId, Math.max(count.load, busiestKeys.get(tagId) ?? 0));
  }
  return listed.filter(
    ({ count }) =>
      !count.isTag || (busiestKeys.get(countId(count)) ?? 0) < DOMINANT_SHARE * count.load,
  );
}

/** Returns no row for a namespace that has been dropped. */
function rowOf(view: ClusterView, { startMs, count }: HotPeak, tallies: HotTallies): HotKeyView[] {
  const namespace = view.metadata.namespaces.find(({ id }) => id === count.namespace);
  if (namespace === undefined) return [];
  const { key, isTag, reads, writes } = count;
  const token = isTag ? murmur3_x86_32(key, 0) : tokenOf(key);
  const row = {
    namespace: namespace.name,
    key,
    isTag,
    readsPerSecond: reads / PERIOD_SECONDS,
    writesPerSecond: writes / PERIOD_SECONDS,
    limitedPerSecond: count.limited / PERIOD_SECONDS,
    loadPerSecond: count.load / PERIOD_SECONDS,
    waiters: count.waitMs / HOT_LIMITS.periodMs,
    share: (reads + writes) / Math.max(1, tallies.get(startMs)?.operations ?? 0),
    replicas: view.ownersOf(namespace, token).write.map((nodeId) => nameOf({ view }, nodeId)),
    peakAtMs: startMs === LATEST_PERIOD ? undefined : startMs,
  };
  return [row];
}

function registerMetrics(metrics: Metrics, history: HotHistory): void {
  const keys = () => history.lastSecond().filter(({ isTag }) => !isTag);
  metrics.gaugeFrom(
    { name: 'kv_hot_keys', help: 'Keys that were hot on this coordinator in the last second.' },
    () => keys().filter(({ load }) => load >= HOT_LIMITS.hotPerSecond).length,
  );
  metrics.gaugeFrom(
    {
      name: 'kv_hot_key_operations_per_second',
      help: 'Operations of the busiest key or hash tag on this coordinator in the last second.',
    },
    () => Math.max(0, ...history.lastSecond().map(({ reads, writes }) => reads + writes)),
  );
  metrics.gaugeFrom(
    {
      name: 'kv_hot_key_waiters',
      help: "Calls that waited in this node's line for its most contended key, as an average of the last second.",
    },
    () => Math.max(0, ...keys().map(({ waitMs }) => waitMs / HOT_LIMITS.windowMs)),
  );
}
