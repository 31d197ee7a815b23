import { nodeJobs } from '../../wording/job-progress.js';
import { LIMITS } from '../../core/limits.js';
import type { EventView, WatchTick } from '../../core/views/event-views.js';
import type { Action, Motion, Timed } from './actions.js';
import { withSample } from './gossip-history.js';
import { remember } from './history.js';
import { withResults, type JobFacts } from './job-facts.js';
import { reportedJobs } from './job-rows.js';
import { eventId } from './rows.js';
import {
  NEW_SCAN,
  shownFacts,
  type Facts,
  type Place,
  type Severity,
  type State,
} from './state.js';
import { trackPlan, trackJobs } from './tracks.js';
import { matrixSubjects } from '../views/gossip/Matrix.js';
import { subjectOf } from '../views/node/Node.js';
import { currentList, tabsOf } from '../views/registry.js';
import { windowOf } from '../views/view.js';

const NOTICE_MS = 5000;

/** Returns the state after an action, without mutating the previous state. */
export function reduce(before: State, { action, now }: Timed): State {
  const state: State = { ...before, now };
  switch (action.type) {
    case 'tick':
      return { ...state, facts: withTick(state.facts, action.tick, now.monoMs) };
    case 'events':
      return withEvents(state, action.events);
    case 'hot':
      return { ...state, facts: { ...state.facts, hot: action.hot } };
    case 'latency':
      return { ...state, facts: { ...state.facts, latency: action.latency } };
    case 'storage':
      return { ...state, facts: { ...state.facts, storage: action.storage } };
    case 'topology':
      return { ...state, facts: withJobs(state.facts, { topology: action.topology }) };
    case 'jobs': {
      const byNode = withResults(state.facts.jobs.byNode, action.results);
      const facts = withJobs(state.facts, { byNode });
      const tracks = trackJobs(facts.tracks, reportedJobs(facts).flatMap(nodeJobs), now.monoMs);
      return { ...state, facts: { ...facts, tracks } };
    }
    case 'link':
      return { ...state, link: action.link };
    case 'time':
      return state;
    case 'resize':
      return { ...state, size: action.size };
    case 'prompt':
      return { ...state, prompt: action.prompt };
    case 'confirmation':
      return { ...state, confirmation: action.confirmation, confirmationOpenedMs: now.monoMs };
    case 'sheet': {
      const isNew = action.sheet?.step.kind !== state.sheet?.step.kind;
      return { ...state, sheet: action.sheet, ...(isNew && { confirmationOpenedMs: now.monoMs }) };
    }
    case 'browse':
      return { ...state, browse: action.browse, ownRequestMs: now.monoMs };
    case 'interval':
      return { ...state, intervalMs: action.intervalMs };
    case 'traffic':
      return { ...state, isTrafficOn: action.isOn, ownRequestMs: now.monoMs };
    case 'freeze':
      return freeze(state);
    case 'lookup':
      return { ...state, lookup: action.lookup };
    case 'notice':
      return withNotice(state, action.text, action.bad ?? false);
    case 'severity':
      return inPlace({ ...state, severity: nextSeverity(state.severity) }, { top: 0 });
    case 'toggle':
      return { ...state, [action.what]: !state[action.what] };
    case 'view':
    case 'next-view':
    case 'last-view':
    case 'node':
    case 'next-node':
    case 'move':
    case 'matrix-column':
    case 'back':
    case 'filter':
    case 'sort-next':
    case 'sort':
    case 'sort-reverse':
    case 'scan':
    case 'follow':
      return moveAbout(state, action);
  }
}

type Still =
  | 'tick'
  | 'events'
  | 'hot'
  | 'latency'
  | 'storage'
  | 'topology'
  | 'jobs'
  | 'link'
  | 'time'
  | 'resize'
  | 'prompt'
  | 'confirmation'
  | 'interval';
type Shown =
  | 'freeze'
  | 'lookup'
  | 'notice'
  | 'severity'
  | 'toggle'
  | 'traffic'
  | 'sheet'
  | 'browse';
type Moving = Exclude<Action, { type: Still | Shown }>;

/** Applies a navigation action. */
function moveAbout(state: State, action: Moving): State {
  const place = state.places[state.view];
  switch (action.type) {
    case 'view':
      return goTo(state, action.view);
    case 'next-view':
      return goTo(state, neighbour(state, action.count));
    case 'last-view':
      return goTo(state, state.previous);
    case 'node':
      return goTo(withSubject(state, action.name), 'node');
    case 'next-node':
      return withSubject(state, nextNode(state, action.count));
    case 'move':
      return inPlace(state, moved(state, action.motion));
    case 'matrix-column':
      return { ...state, matrixLeft: column(state, action.count) };
    case 'back':
      return back(state, place);
    case 'filter':
      return inPlace(state, { filter: action.text, top: 0 });
    case 'sort-next':
      return inPlace(state, nextSort(state, place));
    case 'sort':
      return inPlace(state, { sort: action.column, reverse: startsLarge(state, action.column) });
    case 'sort-reverse':
      return inPlace(state, { reverse: !place.reverse });
    case 'scan':
      return rescan(state, action);
    case 'follow':
      return inPlace(state, { selected: undefined, index: 0, top: 0 });
  }
}

/** Lists the keys afresh. A selected key stays selected if it is found again. */
function rescan(state: State, change: Omit<Extract<Action, { type: 'scan' }>, 'type'>): State {
  const { namespace = state.browse.namespace, prefix = state.browse.prefix } = change;
  const feed = (change.follows ?? state.browse.feed !== undefined) ? {} : undefined;
  const browse = { namespace, prefix, feed, namespaces: state.browse.namespaces, ...NEW_SCAN };
  return inPlace(goTo({ ...state, browse }, 'keys'), { index: 0, top: 0 });
}

function withTick(facts: Facts, tick: WatchTick, monoMs: number): Facts {
  return {
    tick,
    receivedMs: monoMs,
    history: remember(facts.history, tick.status),
    gossip: withSample(facts.gossip, tick, monoMs),
    tracks: trackPlan(facts.tracks, tick.status, monoMs),
    jobs: facts.jobs,
    hot: facts.hot,
    latency: facts.latency,
    storage: facts.storage,
    events: merge(facts.events, tick.events),
  };
}

function withEvents(state: State, events: readonly EventView[]): State {
  return { ...state, facts: { ...state.facts, events: merge(state.facts.events, events) } };
}

function withJobs(facts: Facts, change: Partial<JobFacts>): Facts {
  return { ...facts, jobs: { ...facts.jobs, ...change } };
}

/** Merges events in time order, dropping duplicates and the oldest beyond the limit. */
function merge(old: readonly EventView[], fresh: readonly EventView[]): readonly EventView[] {
  if (fresh.length === 0) return old;
  const known = new Set(old.map(eventId));
  const added = fresh.filter((event) => !known.has(eventId(event)));
  if (added.length === 0) return old;
  const all = [...old, ...added].sort((a, b) => a.atMs - b.atMs);
  return all.slice(-LIMITS.events);
}

function freeze(state: State): State {
  const frozen = state.frozen === undefined ? { facts: state.facts, at: state.now } : undefined;
  return { ...state, frozen };
}

function withNotice(state: State, text: string, bad: boolean): State {
  return { ...state, notice: { text, bad, untilMs: state.now.monoMs + NOTICE_MS } };
}

function nextSeverity(severity: Severity): Severity {
  return ({ info: 'warn', warn: 'bad', bad: 'info' } as const)[severity];
}

function inPlace(state: State, change: Partial<Place>): State {
  const place = { ...state.places[state.view], ...change };
  return { ...state, places: { ...state.places, [state.view]: place } };
}

function goTo(state: State, view: State['view']): State {
  if (view === state.view) return view === 'help' ? goTo(state, state.origins.help) : state;
  const { origins } = state;
  const from = { ...state, view, previous: state.view };
  if (view === 'help') return { ...from, origins: { ...origins, help: state.view } };
  if (view !== 'node' || state.view === 'help') return from;
  return { ...from, origins: { ...origins, node: state.view } };
}

function withSubject(state: State, name: string | undefined): State {
  const places = { ...state.places, node: { ...state.places.node, top: 0, selected: undefined } };
  return { ...state, node: name, places };
}

function neighbour(state: State, count: 1 | -1): State['view'] {
  const tabs = tabsOf(state);
  const at = tabs.findIndex(({ view }) => view === state.view);
  if (at === -1) return state.origins.help;
  return tabs[(at + count + tabs.length) % tabs.length]!.view;
}

function nextNode(state: State, count: 1 | -1): string | undefined {
  const nodes = shownFacts(state).tick?.status.nodes ?? [];
  const at = nodes.findIndex(({ name }) => name === subjectOf(state)?.name);
  return at === -1 ? undefined : nodes[(at + count + nodes.length) % nodes.length]?.name;
}

function column({ matrixLeft, ...state }: State, count: 1 | -1): number {
  const last = Math.max(0, matrixSubjects({ matrixLeft, ...state }).length - 1);
  return Math.max(0, Math.min(last, matrixLeft + count));
}

function moved(state: State, motion: Motion): Partial<Place> {
  const place = state.places[state.view];
  const { ids, table } = currentList(state);
  const from = table.selected;
  if (from === undefined) return {};
  const { visible } = table.window;
  const to = destination(motion, { from, visible, total: ids.length });
  const next: Place = { ...place, selected: ids[to], index: to };
  return { ...next, top: windowOf(next, ids, visible).top };
}

function destination(
  { by, count }: Motion,
  list: { readonly from: number; readonly visible: number; readonly total: number },
): number {
  const { from, visible, total } = list;
  if (by === 'match') return (from + count + total) % total;
  const step = { row: 1, half: Math.max(1, Math.floor(visible / 2)), page: visible, end: total }[
    by
  ];
  return Math.max(0, Math.min(total - 1, from + count * step));
}

/** Undoes one thing per esc: the key lookup, the filter, the sort order, then the view. */
function back(state: State, place: Place): State {
  if (state.view === 'ring' && state.lookup !== undefined) return { ...state, lookup: undefined };
  if (place.filter !== '') return inPlace(state, { filter: '', top: 0 });
  if (state.view === 'keys' && state.browse.prefix !== '') return rescan(state, { prefix: '' });
  if (state.view === 'gossip' && state.matrix) return { ...state, matrix: false };
  if (place.sort !== undefined || place.reverse) {
    return inPlace(state, { sort: undefined, reverse: false });
  }
  if (state.view === 'node' || state.view === 'help') return goTo(state, state.origins[state.view]);
  return state;
}

function startsLarge(state: State, id: string): boolean {
  const found = currentList(state).sorts.find((sort) => sort.id === id);
  return found?.descending ?? false;
}

/** Cycles through the sortable columns, then back to the default order. */
function nextSort(state: State, { sort }: Place): Partial<Place> {
  const { sorts } = currentList(state);
  const at = sorts.findIndex(({ id }) => id === sort);
  const next = sorts[at + 1];
  return { sort: next?.id, reverse: next?.descending ?? false, top: 0 };
}
