import type { EventView, WatchTick } from '../../core/views/event-views.js';
import {
  observersOf,
  silentObservers,
  type GossipNodeView,
  type ObserverView,
} from '../../core/views/gossip-views.js';
import { hintsByTarget, type TargetHints } from '../../core/views/hint-backlog.js';
import { byHost } from '../../core/views/locations.js';
import { isUnusual, type NodeView } from '../../core/views/node-views.js';
import type { RingNodeView } from '../../core/views/ring-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { clean } from '../text/span.js';
import { HOST_FILTER, shownFacts, type Severity, type State, type ViewName } from './state.js';

/** True when the filter is empty, occurs in one of the texts, or starts with `!` and occurs in none. */
export function matches(filter: string, texts: readonly (string | undefined)[]): boolean {
  const inverse = filter.startsWith('!');
  const wanted = (inverse ? filter.slice(1) : filter).toLowerCase();
  if (wanted === '') return true;
  return texts.some((text) => text?.toLowerCase().includes(wanted)) !== inverse;
}

/** Identifies an event uniquely across nodes and restarts. */
export function eventId({ node, sequence, atMs }: EventView): string {
  return `${node}/${sequence}/${atMs}`;
}

const RANK: Readonly<Record<Severity, number>> = { info: 0, warn: 1, bad: 2 };

/** A tick's rows in their default order, which is by host if nodes share hosts. */
interface NodeRows {
  readonly byName: ReadonlyMap<string, NodeView>;
  readonly status: readonly NodeView[];
  readonly ring: readonly RingNodeView[];
  readonly gossip: readonly GossipNodeView[];
  readonly observers: readonly ObserverView[];
}

const NO_ROWS: NodeRows = { byName: new Map(), status: [], ring: [], gossip: [], observers: [] };
const rowsByTick = new WeakMap<WatchTick, NodeRows>();

/** Returns the unfiltered rows. Those of a large cluster start with the unusual nodes. */
export function nodeRows(state: State): NodeRows {
  const { tick } = shownFacts(state);
  if (tick === undefined) return NO_ROWS;
  return rowsByTick.getOrInsertComputed(tick, () => rowsOf(tick));
}

function rowsOf({ status, ring, gossip }: WatchTick): NodeRows {
  const first = <Row>(rows: readonly Row[], isFirst: (row: Row) => boolean): readonly Row[] =>
    rows.length > VIEW_LIMITS.readableRows
      ? [...rows.filter(isFirst), ...rows.filter((row) => !isFirst(row))]
      : rows;
  const disagreeing = new Set(gossip.groups?.slice(1).flatMap(({ observers }) => observers));
  const silent = new Set(silentObservers(gossip));
  const responded = first(observersOf(gossip), ({ node }) => !silent.has(node));
  return {
    byName: new Map(status.nodes.map((node) => [node.name, node])),
    status: first(byHost(status.nodes), isUnusual),
    ring: first(ring.nodes, ({ state }) => state !== 'up'),
    gossip: first(gossip.nodes, ({ upIn, askedIn }) => upIn < askedIn),
    observers: first(responded, ({ node }) => disagreeing.has(node)),
  };
}

/** Returns the filter of a view that has a row per node. It takes the node's name first. */
export function nodeFilter(state: State, view: ViewName): (texts: readonly string[]) => boolean {
  const { filter } = state.places[view];
  if (!filter.startsWith(HOST_FILTER)) return (texts) => matches(filter, texts);
  const wanted = filter.slice(HOST_FILTER.length);
  const { byName } = nodeRows(state);
  return ([name = '']) => {
    const node = byName.get(name);
    return node !== undefined && (node.host === wanted || `${node.dc}/${node.host}` === wanted);
  };
}

export function overviewRows(state: State): readonly NodeView[] {
  const keeps = nodeFilter(state, 'overview');
  return nodeRows(state).status.filter((node) =>
    keeps([node.name, node.state, node.rack, node.dc, node.address, node.host]),
  );
}

export function ringRows(state: State): readonly RingNodeView[] {
  const keeps = nodeFilter(state, 'ring');
  return nodeRows(state).ring.filter((node) => keeps([node.name, node.state, node.rack, node.dc]));
}

export function gossipRows(state: State): readonly GossipNodeView[] {
  const keeps = nodeFilter(state, 'gossip');
  return nodeRows(state).gossip.filter((node) => keeps([node.name, node.state, node.release]));
}

/** Rows of the liveness matrix. */
export function observerRows(state: State): readonly ObserverView[] {
  const keeps = nodeFilter(state, 'gossip');
  return nodeRows(state).observers.filter(({ node }) => keeps([node]));
}

/** The stored hints for each node that missed writes. */
export function hintRows(state: State): readonly TargetHints[] {
  const { filter } = state.places.hints;
  const nodes = shownFacts(state).tick?.status.nodes ?? [];
  return hintsByTarget({ nodes }).filter(({ target, targetState, state: replay, holders }) =>
    matches(filter, [target, targetState, replay, ...holders.map(({ node }) => node)]),
  );
}

/** Nodes notice the same change of liveness within this time. */
const SAME_VERDICT_MS = 15_000;
const distinctEvents = new WeakMap<readonly EventView[], readonly EventView[]>();

/** Returns the events, oldest first. What several nodes logged about the cluster appears once. */
export function shownEvents(state: State): readonly EventView[] {
  const { events } = shownFacts(state);
  const latest = new Map<string, { readonly untilMs: number; readonly nodes: Set<string> }>();
  const isNew = (event: EventView): boolean => {
    const { kind, message, node, atMs, subject, reason } = event;
    if (kind !== 'gossip' && kind !== 'metadata') return true;
    // After `n2 down:`, each node gives its own figures.
    const topic = kind === 'gossip' ? [subject, reason].join() : message;
    const first = latest.get(topic);
    const isRepeat = first !== undefined && atMs <= first.untilMs && !first.nodes.has(node);
    const untilMs = kind === 'gossip' ? atMs + SAME_VERDICT_MS : Infinity;
    if (isRepeat) first.nodes.add(node);
    else latest.set(topic, { untilMs, nodes: new Set([node]) });
    return !isRepeat;
  };
  return distinctEvents.getOrInsertComputed(events, () => events.filter(isNew));
}

/** Events of at least the chosen severity, newest first. */
export function eventRows(state: State): readonly EventView[] {
  const { filter } = state.places.events;
  const min = RANK[state.severity];
  return shownEvents(state)
    .filter(
      (event) =>
        RANK[event.severity] >= min &&
        matches(filter, [event.node, event.kind, event.severity, clean(event.message)]),
    )
    .reverse();
}

/** Counts missing events from gaps in each node's sequence numbers, which reset on restart. */
export function missedEvents(events: readonly EventView[]): number {
  const last = new Map<string, number>();
  let missed = 0;
  for (const { node, sequence } of events) {
    const before = last.get(node);
    if (before !== undefined && sequence > before + 1) missed += sequence - before - 1;
    last.set(node, sequence);
  }
  return missed;
}
