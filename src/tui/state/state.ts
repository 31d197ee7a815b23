import type { HotQuery, HotView } from '../../core/hot/hot-views.js';
import type { LatencyView } from '../../core/latency/latency-views.js';
import type { EventView, WatchTick } from '../../core/views/event-views.js';
import type { OwnersView } from '../../core/views/ring-views.js';
import type { StorageView } from '../../core/views/storage-views.js';
import type { PendingAction } from '../operations/act.js';
import type { GossipSample } from './gossip-history.js';
import { NO_HISTORY, type History } from './history.js';
import { NO_JOBS, type JobFacts } from './job-facts.js';
import type { Offer } from '../operations/node-actions.js';
import type { ListedKey } from '../source.js';
import { NO_TRACKS, type Tracks } from './tracks.js';

/** The views in tab order. Their shortcut keys are 1 to 9, then 0. */
export const TABBED_VIEWS = [
  'overview',
  'ring',
  'gossip',
  'node',
  'hints',
  'jobs',
  'events',
  'hot',
  'routers',
  'keys',
] as const;

export type ViewName = (typeof TABBED_VIEWS)[number] | 'latency' | 'help';

/** A reading of the monotonic clock, for durations, and the wall clock, for the time of day. */
export interface Moment {
  readonly monoMs: number;
  readonly wallMs: number;
}

export interface Size {
  readonly columns: number;
  readonly rows: number;
}

/** The latest cluster data and when it arrived. */
export interface Facts {
  readonly tick: WatchTick | undefined;
  readonly receivedMs: number;
  readonly history: History;
  readonly gossip: readonly GossipSample[];
  /** Progress history of plans and repairs. */
  readonly tracks: Tracks;
  readonly jobs: JobFacts;
  /** Absent until the Hot view has been open. */
  readonly hot?: HotFacts | undefined;
  /** Absent until the Latency view has been open. */
  readonly latency?: LatencyFacts | undefined;
  /** Absent until the Node view has been open. */
  readonly storage?: StorageFacts | undefined;
  /** Newest last, at most LIMITS.events. */
  readonly events: readonly EventView[];
}

/** The latest request for the busiest keys, and its reply or error. */
export interface HotFacts {
  readonly query: HotQuery;
  readonly view: HotView | undefined;
  readonly error: string | undefined;
}

/** The latest diagnosis. A string is an error. */
export interface LatencyFacts {
  readonly isHour: boolean;
  readonly view: LatencyView | string;
}

/** The latest report on one node's store. A string is an error. */
export interface StorageFacts {
  readonly node: string;
  readonly view: StorageView | string;
}

/** Connection state of the tick stream, shown in the banner. */
export type Link =
  | { readonly kind: 'connecting'; readonly node: string | undefined; readonly sinceMs: number }
  | { readonly kind: 'live'; readonly node: string }
  | {
      readonly kind: 'lost';
      /** Undefined when no node was ever reached. */
      readonly node: string | undefined;
      readonly sinceMs: number;
      readonly reason: string;
      readonly trying: string | undefined;
    };

/** The selection, scroll position, filter and sort order of one view. */
export interface Place {
  /** Id of the selected row. Undefined selects whichever row is first. */
  readonly selected: string | undefined;
  /** Last known index of the selected row, used if the row disappears. */
  readonly index: number;
  readonly top: number;
  readonly filter: string;
  readonly sort: string | undefined;
  readonly reverse: boolean;
}

/** A text input that captures all keys while it is open. */
export interface Prompt {
  readonly kind: 'filter' | 'command' | 'key' | 'prefix';
  readonly text: string;
  /** The text to restore on esc. */
  readonly before: string;
}

/** The result of a key lookup. */
export interface Lookup {
  readonly key: string;
  readonly owners: OwnersView | undefined;
  readonly error: string | undefined;
}

export interface KeyRow extends ListedKey {
  readonly id: string;
  readonly text: string;
  /** Whether a read found the key deleted or expired after it was listed. */
  readonly isGone?: boolean;
}

/** A scan for one prefix, and where it continues. */
export interface KeyScan {
  readonly prefix: Uint8Array;
  readonly cursor?: string | undefined;
}

/** What the Keys view has asked for and found. */
export interface Browse {
  readonly namespace: string;
  readonly prefix: string;
  readonly namespaces: readonly string[];
  readonly rows: readonly KeyRow[];
  readonly isLoading: boolean;
  readonly progress: number;
  /** The scans that have stopped early. */
  readonly unfinished: readonly KeyScan[];
  /** When the keys were last listed, and when that was last tried. */
  readonly listedAt?: Moment;
  readonly triedAt?: Moment;
  /** Whether one batch listed all keys, which makes listing them again cheap. */
  readonly isWhole?: boolean;
  readonly error?: string | undefined;
  /** Set while the rows are the keys that change, newest first. */
  readonly feed?:
    | { readonly cursor?: string | undefined; readonly hasSkipped?: boolean }
    | undefined;
  /** The replicas and the value of one row. A string is an error. */
  readonly detail?: {
    readonly id: string;
    readonly owners: OwnersView | string;
    readonly value: readonly string[] | string;
    readonly readAt: Moment;
  };
}

export const NEW_SCAN = { rows: [], isLoading: true, progress: 0, unfinished: [] };

/** A page of text that covers the view and captures all keys. */
export interface Sheet {
  readonly title: string;
  readonly lines: readonly string[];
  readonly top: number;
  readonly step:
    | { readonly kind: 'menu'; readonly node: string; readonly offers: readonly Offer[] }
    /** Without a name to type, `y` confirms. */
    | { readonly kind: 'asking'; readonly name: string | undefined; readonly typed: string }
    | { readonly kind: 'planning' | 'running' | 'done' | 'failed' | 'reading' };
}

interface Notice {
  readonly text: string;
  readonly bad: boolean;
  readonly untilMs: number;
}

export type Severity = EventView['severity'];

/** Everything needed to render a frame. */
export interface State {
  /** The flags that suggested commands need to reach this cluster. */
  readonly connection: readonly string[];
  readonly now: Moment;
  readonly size: Size;
  readonly facts: Facts;
  /** The snapshot shown while the display is paused. */
  readonly frozen: { readonly facts: Facts; readonly at: Moment } | undefined;
  readonly link: Link;
  readonly view: ViewName;
  readonly previous: ViewName;
  /** The view that esc returns to from the node and help views. */
  readonly origins: { readonly node: ViewName; readonly help: ViewName };
  readonly places: Readonly<Record<ViewName, Place>>;
  /** The node shown in the Node view. */
  readonly node: string | undefined;
  readonly intervalMs: number;
  /** Whether the caller stops the cluster when the dashboard closes. */
  readonly stopsCluster: boolean;
  /** Undefined if this dashboard cannot send sample traffic. */
  readonly isTrafficOn?: boolean | undefined;
  /** When the dashboard last read keys or sent sample traffic, as any client does. */
  readonly ownRequestMs?: number | undefined;
  readonly prompt: Prompt | undefined;
  /** The operation awaiting confirmation. It captures all keys. */
  readonly confirmation: PendingAction | undefined;
  /** When the last confirmation opened. */
  readonly confirmationOpenedMs: number;
  readonly sheet: Sheet | undefined;
  readonly readOnly: boolean;
  readonly browse: Browse;
  readonly lookup: Lookup | undefined;
  readonly notice: Notice | undefined;
  readonly header: boolean;
  readonly wide: boolean;
  readonly matrix: boolean;
  /** First visible column of the matrix. */
  readonly matrixLeft: number;
  readonly ages: boolean;
  /** Whether the Hot view shows the peaks of the last hour. */
  readonly peaks: boolean;
  /** Whether the Latency view shows the last hour. */
  readonly hour: boolean;
  readonly severity: Severity;
}

/** A filter that starts with this selects the nodes of exactly one host. */
export const HOST_FILTER = 'host=';

const START: Place = {
  selected: undefined,
  index: 0,
  top: 0,
  filter: '',
  sort: undefined,
  reverse: false,
};

/** Returns the state before the first tick. */
export function initialState(
  now: Moment,
  options: {
    readonly size: Size;
    readonly intervalMs: number;
    readonly view: ViewName;
    readonly stopsCluster?: boolean | undefined;
    readonly connection?: readonly string[] | undefined;
    readonly readOnly?: boolean | undefined;
    readonly namespace?: string | undefined;
    /** The host to which the lists of nodes are filtered. */
    readonly host?: string | undefined;
  },
): State {
  const nodes =
    options.host === undefined ? START : { ...START, filter: HOST_FILTER + options.host };
  return {
    connection: options.connection ?? [],
    now,
    size: options.size,
    facts: {
      tick: undefined,
      receivedMs: now.monoMs,
      history: NO_HISTORY,
      gossip: [],
      tracks: NO_TRACKS,
      jobs: NO_JOBS,
      events: [],
    },
    frozen: undefined,
    link: { kind: 'connecting', node: undefined, sinceMs: now.monoMs },
    view: options.view,
    previous: 'overview',
    origins: { node: 'overview', help: 'overview' },
    places: {
      overview: nodes,
      ring: nodes,
      gossip: nodes,
      node: START,
      hints: START,
      jobs: START,
      events: START,
      hot: START,
      latency: START,
      routers: START,
      keys: START,
      help: START,
    },
    node: undefined,
    intervalMs: options.intervalMs,
    stopsCluster: options.stopsCluster ?? false,
    prompt: undefined,
    confirmation: undefined,
    confirmationOpenedMs: now.monoMs,
    sheet: undefined,
    readOnly: options.readOnly ?? false,
    browse: { namespace: options.namespace ?? 'default', prefix: '', namespaces: [], ...NEW_SCAN },
    lookup: undefined,
    notice: undefined,
    header: true,
    wide: false,
    matrix: false,
    matrixLeft: 0,
    ages: false,
    peaks: false,
    hour: false,
    severity: 'info',
  };
}

/** Returns the displayed data: live, or the snapshot while paused. */
export function shownFacts(state: State): Facts {
  return state.frozen?.facts ?? state.facts;
}

/** Age of the displayed data. */
export function factsAgeMs(state: State): number {
  const at = state.frozen?.at ?? state.now;
  return Math.max(0, at.monoMs - shownFacts(state).receivedMs);
}

/** Whether the data is out of date because the viewed node is lost or silent. */
export function isStale(state: State): boolean {
  if (state.frozen !== undefined || state.facts.tick === undefined) return false;
  return state.link.kind === 'lost' || factsAgeMs(state) > quietMs(state.intervalMs);
}

/** The age at which data is stale. It allows for one missed tick, but not two. */
function quietMs(intervalMs: number): number {
  return Math.max(2500, 2.5 * intervalMs);
}

/** How long a stream may be silent before its node counts as lost. */
export function silenceMs(intervalMs: number): number {
  return Math.max(4000, 3 * intervalMs + 1000);
}

/** Time since the last tick, used to extrapolate ages. Zero for stale data. */
export function elapsedMs(state: State): number {
  const ageMs = factsAgeMs(state);
  return isStale(state) || ageMs > quietMs(state.intervalMs) ? 0 : ageMs;
}
