import type { Command } from '../state/actions.js';
import type { Binding } from './binding.js';
import { confirmationCommands, refuse } from './confirmation.js';
import { globalBindings } from './global-bindings.js';
import type { Keystroke } from './keystrokes.js';
import { tooSmall } from '../state/layout.js';
import { promptCommands } from './prompt.js';
import { quitCommand } from './quit.js';
import { sheetCommands } from './sheet.js';
import type { State } from '../state/state.js';
import { VIEW_BINDINGS } from './view-bindings.js';
import { selectedId } from '../views/registry.js';

/**
 * Maps a keystroke to commands. An open confirmation or prompt takes priority, then the view's
 * bindings, then the global ones.
 */
export function commandsFor(state: State, keystroke: Keystroke): readonly Command[] {
  if (tooSmall(state.size)) return whenTooSmall(state, keystroke);
  if (state.confirmation !== undefined) {
    return confirmationCommands(
      state.confirmation,
      keystroke,
      state.now.monoMs - state.confirmationOpenedMs,
    );
  }
  if (state.prompt !== undefined) return promptCommands(state, state.prompt, keystroke);
  if (state.sheet !== undefined) return sheetCommands(state, state.sheet, keystroke);
  const binding = bindingOf(state, keystroke);
  if (state.readOnly && binding?.changes === true)
    return [refuse('actions are off: the dashboard was opened with --read-only')];
  const command = binding?.run(state, selectionOf(state));
  return command === undefined ? [] : [command];
}

function selectionOf(state: State): ReturnType<typeof selectedId> {
  try {
    return selectedId(state);
  } catch {
    // The screen shows the same error, and the keys that leave the view must still work.
    return undefined;
  }
}

/** Allows only quit and suspend, because the user cannot see changes or prompts. */
function whenTooSmall(state: State, keystroke: Keystroke): readonly Command[] {
  if (keystroke === 'ctrl-c') return [{ effect: { type: 'quit' } }];
  if (keystroke === 'q') return [quitCommand(state)].filter((command) => 'effect' in command);
  return keystroke === 'ctrl-z' ? [{ effect: { type: 'suspend' } }] : [];
}

/** Finds the binding for a keystroke. View bindings override global ones. */
function bindingOf(state: State, keystroke: Keystroke): Binding | undefined {
  const bound = ({ keystrokes }: Binding): boolean => keystrokes.includes(keystroke);
  return VIEW_BINDINGS[state.view].find(bound) ?? globalBindings(state).find(bound);
}
