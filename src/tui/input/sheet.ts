import type { Command } from '../state/actions.js';
import { act, effect } from './binding.js';
import { refuse, UNREAD_MS } from './confirmation.js';
import type { Keystroke } from './keystrokes.js';
import { bodyArea } from '../state/layout.js';
import { clean, span, type Role, type Span } from '../text/span.js';
import { offersFor } from '../operations/node-actions.js';
import type { Sheet, State } from '../state/state.js';
import { scrollTo, type Window } from '../widgets/scroll.js';
import { wrap } from '../text/wrap.js';

const ROLES: readonly (readonly [RegExp, Role])[] = [
  [/^\$ /, 'accent'],
  [/^Error:|^(checks)? +FAIL /, 'bad'],
  [/^warning:|^(checks)? +WARN /, 'warn'],
];

const show = (sheet: Sheet | undefined): Command => act({ type: 'sheet', sheet });

/** Opens the menu of the actions that apply to a node now, even if the display is paused. */
export function openActions(state: State, name: string): Command {
  const status = state.facts.tick?.status;
  const node = status?.nodes.find((one) => one.name === name);
  const offers = status && node ? offersFor(node, status) : [];
  if (offers.length === 0) return refuse(`no action applies to ${name} now`);
  const step = { kind: 'menu', node: name, offers } as const;
  return show({ title: `actions on ${name}`, lines: [], top: 0, step });
}

/** Returns the rows of a sheet that are on the screen, and those below it. */
export function pageOf(
  state: State,
  { lines, top, step }: Sheet,
): { readonly window: Window; readonly shown: readonly Span[]; readonly below: readonly Span[] } {
  const { width, height } = bodyArea(state);
  const rows = lines.flatMap((line) => {
    const role = step.kind === 'reading' ? undefined : ROLES.find(([one]) => one.test(line))?.[1];
    return (line === '' ? [''] : wrap(clean(line), width - 1)).map((text) => span(text, role));
  });
  const window = scrollTo({ top, visible: height - 2, total: rows.length }, undefined);
  const end = window.top + window.visible;
  return { window, shown: rows.slice(window.top, end), below: rows.slice(end) };
}

/** Handles a keystroke while a sheet is open. */
export function sheetCommands(state: State, sheet: Sheet, key: Keystroke): readonly Command[] {
  const { step } = sheet;
  // Closing would hide the outcome of a confirmed change.
  if (step.kind === 'running') return key === 'ctrl-c' ? [effect({ type: 'quit' })] : [];
  const { window, below } = pageOf(state, sheet);
  // A plan ends with its checks, and nobody should agree without seeing them.
  if (step.kind === 'asking' && below.length === 0) {
    const { name, typed } = step;
    const isRead = state.now.monoMs - state.confirmationOpenedMs >= UNREAD_MS;
    const agrees = name === undefined ? key === 'y' && isRead : key === 'enter' && typed === name;
    if (agrees) return [show({ ...sheet, step: { kind: 'running' } }), effect({ type: 'confirm' })];
    const text = key === 'backspace' ? typed.slice(0, -1) : typed + key;
    if (name !== undefined && (key.length === 1 || key === 'backspace'))
      return [show({ ...sheet, step: { ...step, typed: text.slice(0, name.length + 8) } })];
  }
  const close = [effect({ type: 'abandon' }), show(undefined)];
  if (['esc', 'ctrl-c', 'q', 'n'].includes(key)) return close;
  if (step.kind === 'done' && key === '6') return [...close, act({ type: 'view', view: 'jobs' })];
  if (step.kind === 'menu') {
    const action = step.offers.find((one) => one.action.key === key && !one.obstacle)?.action;
    if (action !== undefined) return [effect({ type: 'node-action', action, node: step.node })];
  }
  const { top, visible, total } = window;
  const by = { j: 1, down: 1, k: -1, up: -1, pgdn: visible, pgup: -visible, G: total, g: -total }[
    key
  ];
  return by === undefined ? [] : [show({ ...sheet, top: top + by })];
}
