import type { Command } from '../state/actions.js';
import { act, effect } from './binding.js';
import { refuse, UNREAD_MS } from './confirmation.js';
import type { Keystroke } from './keystrokes.js';
import { bodyArea } from '../state/layout.js';
import { clean, span, type Line, type Role } from '../text/span.js';
import { NODE_ACTIONS } from '../operations/node-actions.js';
import type { Sheet, State } from '../state/state.js';
import type { Drawn } from '../views/view.js';
import { scrollTo } from '../widgets/scroll.js';
import { wrapped } from '../text/wrap.js';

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
  const actions = NODE_ACTIONS.filter((one) => status && node && one.appliesTo(node, status));
  if (actions.length === 0) return refuse(`no action applies to ${name} now`);
  const lines = actions.map((one) => `${one.key}  ${one.name.padEnd(14)}${one.effect}`);
  const step = { kind: 'menu', node: name, actions } as const;
  return show({ title: `actions on ${name}`, lines, top: 0, step });
}

export function drawSheet(state: State, { title, lines, top, step }: Sheet): Drawn {
  const { width, height } = bodyArea(state);
  const rows = lines.flatMap((line) => {
    const role = step.kind === 'reading' ? undefined : ROLES.find(([one]) => one.test(line))?.[1];
    return wrapped([span(' ')], span(clean(line), role), width);
  });
  const window = scrollTo({ top, visible: height - 2, total: rows.length }, undefined);
  const shown = rows.slice(window.top, window.top + window.visible);
  const more = rows.slice(window.top + shown.length);
  const warns = more.flat().some(({ role }) => role === 'warn') ? ', with warnings' : '';
  const end = more.length > 0 ? [span(` ${more.length} more lines${warns}: PgDn`, 'warn')] : [];
  return { lines: [[span(` ${clean(title)}`, 'bold')], ...shown, end], window };
}

/** Renders the footer: what the sheet waits for. */
export function sheetKeyLine({ step }: Sheet): Line {
  const back = [span(' esc', 'bold'), span(' back', 'dim')];
  switch (step.kind) {
    case 'menu':
      return [span(' press a letter to see its plan '), ...back];
    case 'asking':
      return step.name === undefined
        ? [span(' y', 'bold'), span(' confirm ', 'dim'), ...back]
        : [
            span(` to proceed, type ${clean(step.name)} and enter: `, 'warn'),
            span(clean(step.typed)),
            span(' ', 'sel'),
            ...back,
          ];
    case 'running':
      return [span(' running ...')];
    case 'planning':
      return [span(' planning ... '), ...back];
    case 'done':
    case 'failed':
      return [span(` ${step.kind} `, step.kind === 'done' ? 'ok' : 'bad'), ...back];
    case 'reading':
      return back;
  }
}

/** Handles a keystroke while a sheet is open. */
export function sheetCommands(state: State, sheet: Sheet, key: Keystroke): readonly Command[] {
  const { step } = sheet;
  // Closing would hide the outcome of a confirmed change.
  if (step.kind === 'running') return key === 'ctrl-c' ? [effect({ type: 'quit' })] : [];
  if (step.kind === 'asking') {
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
    const action = step.actions.find((one) => one.key === key);
    if (action !== undefined) return [effect({ type: 'node-action', action, node: step.node })];
  }
  const { top, visible, total } = drawSheet(state, sheet).window;
  const by = { j: 1, down: 1, k: -1, up: -1, pgdn: visible, pgup: -visible, G: total, g: -total }[
    key
  ];
  return by === undefined ? [] : [show({ ...sheet, top: top + by })];
}
