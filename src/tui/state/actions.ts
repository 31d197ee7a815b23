import type { TopologyView } from '../../core/rebalance/topology-views.js';
import type { EventView, WatchTick } from '../../core/views/event-views.js';
import type { Act, PendingAction } from '../operations/act.js';
import type { JobsResult } from './job-facts.js';
import type { NodeAction } from '../operations/node-actions.js';
import type {
  Browse,
  HotFacts,
  LatencyFacts,
  Link,
  Lookup,
  Moment,
  Prompt,
  Sheet,
  Size,
  StorageFacts,
  ViewName,
} from './state.js';

/** How far the selection moves: rows, pages, or to an end. */
export type Motion =
  | { readonly by: 'row' | 'page' | 'half'; readonly count: 1 | -1 }
  | { readonly by: 'end'; readonly count: 1 | -1 }
  /** Cycles through the matches. */
  | { readonly by: 'match'; readonly count: 1 | -1 };

/** A state change. */
export type Action =
  | { readonly type: 'tick'; readonly tick: WatchTick }
  | { readonly type: 'hot'; readonly hot: HotFacts }
  | { readonly type: 'latency'; readonly latency: LatencyFacts }
  | { readonly type: 'storage'; readonly storage: StorageFacts }
  | { readonly type: 'events'; readonly events: readonly EventView[] }
  | { readonly type: 'topology'; readonly topology: TopologyView }
  | { readonly type: 'jobs'; readonly results: readonly JobsResult[] }
  | { readonly type: 'link'; readonly link: Link }
  | { readonly type: 'time' }
  | { readonly type: 'resize'; readonly size: Size }
  | { readonly type: 'view'; readonly view: ViewName }
  | { readonly type: 'next-view'; readonly count: 1 | -1 }
  | { readonly type: 'last-view' }
  | { readonly type: 'node'; readonly name: string }
  | { readonly type: 'next-node'; readonly count: 1 | -1 }
  | { readonly type: 'move'; readonly motion: Motion }
  | { readonly type: 'matrix-column'; readonly count: 1 | -1 }
  | { readonly type: 'back' }
  | { readonly type: 'prompt'; readonly prompt: Prompt | undefined }
  | { readonly type: 'confirmation'; readonly confirmation: PendingAction | undefined }
  | { readonly type: 'sheet'; readonly sheet: Sheet | undefined }
  | { readonly type: 'browse'; readonly browse: Browse }
  | {
      readonly type: 'scan';
      readonly namespace?: string | undefined;
      readonly prefix?: string;
      readonly follows?: boolean;
    }
  | { readonly type: 'filter'; readonly text: string }
  | { readonly type: 'sort-next' }
  | { readonly type: 'sort'; readonly column: string }
  | { readonly type: 'sort-reverse' }
  | { readonly type: 'interval'; readonly intervalMs: number }
  | {
      readonly type: 'toggle';
      readonly what: 'header' | 'wide' | 'matrix' | 'ages' | 'peaks' | 'hour';
    }
  | { readonly type: 'traffic'; readonly isOn: boolean }
  | { readonly type: 'freeze' }
  | { readonly type: 'severity' }
  | { readonly type: 'follow' }
  | { readonly type: 'lookup'; readonly lookup: Lookup | undefined }
  | { readonly type: 'notice'; readonly text: string; readonly bad?: boolean };

/** A side effect on the terminal, files or the source. */
export type Effect =
  | { readonly type: 'quit' }
  | { readonly type: 'suspend' }
  | { readonly type: 'repaint' }
  | { readonly type: 'refetch' }
  | { readonly type: 'copy'; readonly text: string }
  | { readonly type: 'save' }
  | { readonly type: 'toggle-traffic' }
  | { readonly type: 'look-up'; readonly key: string }
  | { readonly type: 'act'; readonly act: Act }
  | { readonly type: 'node-action'; readonly action: NodeAction; readonly node: string }
  | { readonly type: 'confirm' | 'abandon' }
  | { readonly type: 'view-from'; readonly name: string }
  | { readonly type: 'set-interval'; readonly intervalMs: number };

export type Command = { readonly action: Action } | { readonly effect: Effect };

/** An action with the time it is applied, which keeps the reducer deterministic. */
export interface Timed {
  readonly action: Action;
  readonly now: Moment;
}
