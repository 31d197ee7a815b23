import type { Command } from './actions.js';
import type { Binding } from './binding.js';
import { globalBindings } from './global-bindings.js';
import type { Stroke } from './keys.js';
import { tooSmall } from './layout.js';
import { promptCommands } from './prompt.js';
import { answerCommands } from './question.js';
import { quitCommand } from './quit.js';
import type { State } from './state.js';
import { VIEW_BINDINGS } from './view-bindings.js';
import { selectedId } from './views/registry.js';

/**
 * Maps a keystroke to commands. An open confirmation or prompt takes priority, then the view's
 * bindings, then the global ones.
 */
export function commandsFor(state: State, stroke: Stroke): readonly Command[] {
  if (tooSmall(state.size)) return whenTooSmall(state, stroke);
  if (state.question !== undefined) {
    return answerCommands(state.question, stroke, state.now.monoMs - state.askedMs);
  }
  if (state.prompt !== undefined) return promptCommands(state, state.prompt, stroke);
  const command = bindingOf(state, stroke)?.run(state, selectedId(state));
  return command === undefined ? [] : [command];
}

/** Allows only quit and suspend, because the user cannot see changes or prompts. */
function whenTooSmall(state: State, stroke: Stroke): readonly Command[] {
  if (stroke === 'ctrl-c') return [{ effect: { type: 'quit' } }];
  if (stroke === 'q') return [quitCommand(state)].filter((command) => 'effect' in command);
  return stroke === 'ctrl-z' ? [{ effect: { type: 'suspend' } }] : [];
}

/** Finds the binding for a keystroke. View bindings override global ones. */
function bindingOf(state: State, stroke: Stroke): Binding | undefined {
  const bound = ({ strokes }: Binding): boolean => strokes.includes(stroke);
  return VIEW_BINDINGS[state.view].find(bound) ?? globalBindings(state).find(bound);
}
