import type { Action, Command, Effect } from '../state/actions.js';
import type { Keystroke } from './keystrokes.js';
import type { State } from '../state/state.js';

/** A key binding and its help text. */
export interface Binding {
  readonly keystrokes: readonly Keystroke[];
  /** The keys as shown in help. Empty if another binding's entry covers this one. */
  readonly label: string;
  /** The description in help. */
  readonly text: string;
  /** Priority and text in the footer. Absent for keys listed only in help. */
  readonly hint?: readonly [rank: number, text: string] | undefined;
  /** Whether it leads to a change of the cluster. */
  readonly changes?: boolean;
  /** Returns the command to run for the selected row. */
  run(state: State, selected: string | undefined): Command | undefined;
}

type Made = Omit<Binding, 'run'>;

export const act = (action: Action): Command => ({ action });
export const effect = (made: Effect): Command => ({ effect: made });

/** Binds a key to a fixed action. */
export const does = (made: Made, action: Action): Binding => ({ ...made, run: () => act(action) });
/** Binds a key to a fixed side effect. */
export const causes = (made: Made, wanted: Effect): Binding => ({
  ...made,
  run: () => effect(wanted),
});
