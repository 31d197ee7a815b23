import type { Action } from '../state/actions.js';
import type { SourceNode, TickSource } from '../source.js';
import type { State } from '../state/state.js';

/** What a part of the dashboard needs to make its own calls. */
export interface WatchParts<Calls extends keyof TickSource> {
  readonly source: Pick<TickSource, Calls>;
  readonly state: () => State;
  /** The viewed node. */
  readonly target: () => SourceNode | undefined;
  readonly dispatch: (action: Action) => void;
}
