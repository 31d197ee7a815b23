import type { PendingAction } from '../operations/act.js';
import type { Command } from '../state/actions.js';
import type { Keystroke } from './keystrokes.js';

/** Input this soon after a confirmation opens is pasted or buffered text, not a response. */
export const UNREAD_MS = 200;

/** Asks the user for confirmation. */
export function requestConfirmation(confirmation: PendingAction): Command {
  return { action: { type: 'confirmation', confirmation } };
}

/** Shows why an operation is unavailable. */
export function refuse(text: string): Command {
  return { action: { type: 'notice', text, bad: true } };
}

/** Handles a keystroke during a confirmation. `y` confirms, and unrelated keys are ignored. */
export function confirmationCommands(
  confirmation: PendingAction,
  keystroke: Keystroke,
  openMs: number,
): readonly Command[] {
  const quit: Command = { effect: { type: 'quit' } };
  // ctrl-c must always be able to quit.
  if (confirmation.of === 'cluster' && keystroke === 'ctrl-c') return [quit];
  if (openMs < UNREAD_MS) return [];
  const close: Command = { action: { type: 'confirmation', confirmation: undefined } };
  switch (keystroke) {
    case 'y':
      return [
        close,
        confirmation.of === 'cluster' ? quit : { effect: { type: 'act', act: confirmation } },
      ];
    case 'n':
    case 'q':
    case 'esc':
    case 'ctrl-c':
      return [close];
    default:
      return [];
  }
}
