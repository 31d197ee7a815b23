import type { Question } from './act.js';
import type { Command } from './actions.js';
import type { Stroke } from './keys.js';

/** Input this soon after a confirmation opens is pasted or buffered text, not a response. */
const UNREAD_MS = 200;

/** Asks the user for confirmation. */
export function askFor(question: Question): Command {
  return { action: { type: 'question', question } };
}

/** Shows why an operation is unavailable. */
export function refuse(text: string): Command {
  return { action: { type: 'notice', text, bad: true } };
}

/** Handles a keystroke during a confirmation. `y` confirms, and unrelated keys are ignored. */
export function answerCommands(
  question: Question,
  stroke: Stroke,
  openMs: number,
): readonly Command[] {
  const quit: Command = { effect: { type: 'quit' } };
  // ctrl-c must always be able to quit.
  if (question.of === 'cluster' && stroke === 'ctrl-c') return [quit];
  if (openMs < UNREAD_MS) return [];
  const close: Command = { action: { type: 'question', question: undefined } };
  switch (stroke) {
    case 'y':
      return [close, question.of === 'cluster' ? quit : { effect: { type: 'act', act: question } }];
    case 'n':
    case 'q':
    case 'esc':
    case 'ctrl-c':
      return [close];
    default:
      return [];
  }
}
