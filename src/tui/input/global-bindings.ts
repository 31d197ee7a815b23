import type { Action } from '../state/actions.js';
import { act, causes, does, effect, type Binding } from './binding.js';
import type { Keystroke } from './keystrokes.js';
import { quitBinding } from './quit.js';
import { eventId } from '../state/rows.js';
import { TABBED_VIEWS, type State } from '../state/state.js';
import { hotRowText } from '../views/Hot.js';
import { selectedKey } from '../views/Keys.js';
import { routerRowText } from '../views/Routers.js';

const INTERVAL_STEP_MS = 250;

const move = (
  made: Pick<Binding, 'keystrokes' | 'label' | 'text' | 'hint'>,
  motion: Extract<Action, { type: 'move' }>['motion'],
): Binding => does(made, { type: 'move', motion });

const interval = (label: string, keystrokes: readonly Keystroke[], step: number): Binding => ({
  keystrokes,
  label,
  text: 'longer, shorter refresh interval',
  run: ({ intervalMs }) =>
    effect({ type: 'set-interval', intervalMs: Math.max(INTERVAL_STEP_MS, intervalMs + step) }),
});

const moving: readonly Binding[] = [
  move(
    {
      keystrokes: ['j', 'down'],
      label: 'j k',
      text: 'down, up; also arrow keys',
      hint: [1, 'j/k move'],
    },
    { by: 'row', count: 1 },
  ),
  move({ keystrokes: ['k', 'up'], label: '', text: '' }, { by: 'row', count: -1 }),
  move(
    { keystrokes: ['ctrl-d'], label: 'ctrl-d ctrl-u', text: 'half a page down, up' },
    { by: 'half', count: 1 },
  ),
  move({ keystrokes: ['ctrl-u'], label: '', text: '' }, { by: 'half', count: -1 }),
  move(
    { keystrokes: ['pgdn'], label: 'PgDn PgUp', text: 'page down, up' },
    { by: 'page', count: 1 },
  ),
  move({ keystrokes: ['pgup'], label: '', text: '' }, { by: 'page', count: -1 }),
  move(
    { keystrokes: ['g', 'home'], label: 'g G', text: 'first row, last row; also Home, End' },
    { by: 'end', count: -1 },
  ),
  move({ keystrokes: ['G', 'end'], label: '', text: '' }, { by: 'end', count: 1 }),
];

const searching: readonly Binding[] = [
  {
    keystrokes: ['/'],
    label: '/',
    text: 'filter rows by text',
    hint: [3, '/ filter'],
    run: ({ places, view }) => {
      const { filter } = places[view];
      return act({ type: 'prompt', prompt: { kind: 'filter', text: filter, before: filter } });
    },
  },
  move(
    { keystrokes: ['n'], label: 'n N', text: 'next, previous match' },
    { by: 'match', count: 1 },
  ),
  move({ keystrokes: ['N'], label: '', text: '' }, { by: 'match', count: -1 }),
  {
    keystrokes: [':'],
    label: ':',
    text: 'type a command',
    hint: [8, ': command'],
    run: () => act({ type: 'prompt', prompt: { kind: 'command', text: '', before: '' } }),
  },
];

const switching: readonly Binding[] = [
  ...TABBED_VIEWS.map((view, i) => {
    const label = i === 0 ? '1 to 9, 0' : '';
    return does(
      { keystrokes: [String((i + 1) % 10)], label, text: 'open the view with that number' },
      { type: 'view', view },
    );
  }),
  does(
    { keystrokes: ['%'], label: '%', text: 'open the Latency view' },
    { type: 'view', view: 'latency' },
  ),
  does(
    { keystrokes: ['tab'], label: 'tab shift-tab', text: 'next, previous view' },
    { type: 'next-view', count: 1 },
  ),
  does({ keystrokes: ['shift-tab'], label: '', text: '' }, { type: 'next-view', count: -1 }),
  does({ keystrokes: ['-'], label: '-', text: 'return to the last view' }, { type: 'last-view' }),
  does(
    { keystrokes: ['esc'], label: 'esc', text: 'back: key, filter, sort, view' },
    { type: 'back' },
  ),
];

const display: readonly Binding[] = [
  does(
    {
      keystrokes: ['p', 'space'],
      label: 'p',
      text: 'pause, resume; also space',
      hint: [7, 'p pause'],
    },
    { type: 'freeze' },
  ),
  interval('+ _', ['+', '='], INTERVAL_STEP_MS),
  // `-` returns to the last view, as in k9s, so use `_`, the same key with shift.
  interval('', ['_'], -INTERVAL_STEP_MS),
  does(
    { keystrokes: ['w'], label: 'w', text: 'wide table: hide the side pane or the charts' },
    { type: 'toggle', what: 'wide' },
  ),
  does(
    { keystrokes: ['e'], label: 'e', text: 'toggle the header' },
    { type: 'toggle', what: 'header' },
  ),
];

const actions: readonly Binding[] = [
  {
    keystrokes: ['c'],
    label: 'c',
    text: 'copy the row to the clipboard (OSC 52)',
    run: (state, id) => {
      if (id === undefined) return undefined;
      return effect({ type: 'copy', text: rowText(state, id) });
    },
  },
  causes(
    { keystrokes: ['ctrl-s'], label: 'ctrl-s', text: 'save a JSON and text snapshot' },
    { type: 'save' },
  ),
  causes({ keystrokes: ['ctrl-r'], label: 'ctrl-r', text: 'refresh now' }, { type: 'refetch' }),
  causes(
    { keystrokes: ['ctrl-l'], label: 'ctrl-l', text: 'redraw the screen' },
    { type: 'repaint' },
  ),
  causes({ keystrokes: ['ctrl-z'], label: 'ctrl-z', text: 'suspend' }, { type: 'suspend' }),
  does(
    { keystrokes: ['?'], label: '?', text: 'toggle help', hint: [9, '? help'] },
    { type: 'view', view: 'help' },
  ),
  causes({ keystrokes: ['ctrl-c'], label: '', text: '' }, { type: 'quit' }),
];

/** Keys that work in every view. */
export function globalBindings(state: State): readonly Binding[] {
  const fixed = [...moving, ...searching, ...switching, ...display, ...actions];
  return [...trafficBindings(state), ...fixed, quitBinding(state)];
}

function trafficBindings({ isTrafficOn, view }: State): readonly Binding[] {
  if (isTrafficOn === undefined) return [];
  const rank = view === 'overview' ? 0 : 11;
  const hint = [rank, `L ${isTrafficOn ? 'stop' : 'start'} traffic`] as const;
  const made = { keystrokes: ['L'], label: 'L', text: 'start, stop light sample traffic', hint };
  return [causes(made, { type: 'toggle-traffic' })];
}

function rowText(state: State, id: string): string {
  if (state.view === 'keys') return selectedKey(state)?.text ?? id;
  if (state.view === 'hot') return hotRowText(state, id);
  if (state.view === 'routers') return routerRowText(state, id);
  return state.view === 'events' ? eventText(state, id) : id;
}

function eventText(state: State, id: string): string {
  const event = state.facts.events.find((candidate) => id === eventId(candidate));
  return event === undefined
    ? id
    : `${new Date(event.atMs).toISOString()} ${event.node} ${event.message}`;
}
