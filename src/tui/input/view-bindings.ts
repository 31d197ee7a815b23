import { awayState, type TargetHints } from '../../core/views/hint-backlog.js';
import type { HintAct } from '../operations/act.js';
import type { Command } from '../state/actions.js';
import { act, does, effect, type Binding } from './binding.js';
import { requestConfirmation, refuse } from './confirmation.js';
import { confirmCancel, confirmPause } from './job-confirmation.js';
import { jobRows, type JobRow } from '../state/job-rows.js';
import { hintRows } from '../state/rows.js';
import { openActions } from './sheet.js';
import { shownFacts, type State, type ViewName } from '../state/state.js';
import { formatClock } from '../text/format.js';
import { selectedKey } from '../views/Keys.js';
import { subjectOf } from '../views/node/Node.js';

const openNode: Binding = {
  keystrokes: ['enter'],
  label: 'enter',
  text: 'show the selected node',
  hint: [2, 'enter node'],
  run: (_state, name) => (name === undefined ? undefined : act({ type: 'node', name })),
};

/** Does nothing for a removed node, which can have hints but has no node view. */
const openTarget: Binding = {
  ...openNode,
  text: 'show the node that missed writes',
  run: (state, name) => {
    const nodes = shownFacts(state).tick?.status.nodes ?? [];
    return nodes.some((node) => node.name === name) ? openNode.run(state, name) : undefined;
  },
};

const viewFrom: Binding = {
  keystrokes: ['V'],
  label: 'V',
  text: 'view the cluster from the selected node',
  hint: [10, 'V view from it'],
  run: (state, selected) => {
    const name = state.view === 'node' ? subjectOf(state)?.name : selected;
    return name === undefined ? undefined : effect({ type: 'view-from', name });
  },
};

const nodeActions: Binding = {
  keystrokes: ['a'],
  label: 'a',
  text: 'act on the node: repair, maintenance and more',
  hint: [2.5, 'a actions'],
  changes: true,
  run: (state, selected) => {
    const name = state.view === 'node' ? subjectOf(state)?.name : selected;
    return name === undefined ? undefined : openActions(state, name);
  },
};

const nextNamespace = ({ browse: { namespace, namespaces } }: State, count: 1 | -1): Command => {
  const at = (namespaces.indexOf(namespace) + count) % namespaces.length;
  return act({ type: 'scan', namespace: namespaces.at(at) });
};

const onKeys: readonly Binding[] = [
  {
    keystrokes: ['/'],
    label: '/',
    text: 'list the keys with a prefix: text, \\xNN or 0xNNNN',
    hint: [2, '/ prefix'],
    run: ({ browse }) =>
      act({ type: 'prompt', prompt: { kind: 'prefix', text: browse.prefix, before: '' } }),
  },
  {
    keystrokes: ['['],
    label: '[ ]',
    text: 'previous, next namespace',
    hint: [2.1, '[] namespace'],
    run: (state) => nextNamespace(state, -1),
  },
  { keystrokes: [']'], label: '', text: '', run: (state) => nextNamespace(state, 1) },
  {
    keystrokes: ['enter'],
    label: 'enter',
    text: 'show the value on the whole screen',
    hint: [2.2, 'enter value'],
    run: (state, id) => {
      const { detail } = state.browse;
      if (detail === undefined || detail.id !== id) return undefined;
      const title = `read at ${formatClock(detail.readAt.wallMs)}: ${selectedKey(state)?.text ?? ''}`;
      const lines = [detail.value].flat();
      return act({ type: 'sheet', sheet: { title, lines, top: 0, step: { kind: 'reading' } } });
    },
  },
  {
    keystrokes: ['f'],
    label: 'f',
    text: 'follow the keys that change, or list all again',
    hint: [3.1, 'f follow'],
    run: ({ browse }) => act({ type: 'scan', follows: browse.feed === undefined }),
  },
  {
    keystrokes: ['m'],
    label: 'm',
    text: 'scan for more keys',
    run: ({ browse }) =>
      browse.unfinished.length === 0 || browse.isLoading
        ? undefined
        : act({ type: 'browse', browse: { ...browse, isLoading: true } }),
  },
  does(
    { keystrokes: ['ctrl-r'], label: 'ctrl-r', text: 'read again', hint: [3, 'ctrl-r reload'] },
    { type: 'scan' },
  ),
];

const nextSort = does(
  {
    keystrokes: ['s'],
    label: 's S',
    text: 'sort by the next column, reverse',
    hint: [4, 's sort'],
  },
  { type: 'sort-next' },
);

/** The hints stored for the selected node. */
function selectedHints(state: State, selected: string | undefined): TargetHints | undefined {
  return hintRows(state).find(({ target }) => target === selected);
}

const onHints: readonly Binding[] = [
  {
    keystrokes: ['r'],
    label: 'r',
    text: 'replay its hints now; asks first',
    hint: [2.5, 'r replay'],
    changes: true,
    run: (state, selected) => {
      const hints = selectedHints(state, selected);
      return hints === undefined ? undefined : confirmHints(state, hints, 'replay');
    },
  },
  {
    keystrokes: ['P'],
    label: 'P',
    text: 'pause or resume its hint replay; asks first',
    hint: [2.6, 'P hold back'],
    changes: true,
    run: (state, selected) => {
      const hints = selectedHints(state, selected);
      if (hints === undefined) return undefined;
      return confirmHints(state, hints, hints.state === 'paused' ? 'resume' : 'pause');
    },
  },
];

function selectedJob(state: State, selected: string | undefined): JobRow | undefined {
  return jobRows(state).find(({ id }) => id === selected);
}

const onJobs: readonly Binding[] = [
  {
    ...openNode,
    text: 'show the node that drives the job',
    run: (state, selected) => {
      const name = selectedJob(state, selected)?.node ?? '';
      return name === '' ? undefined : openNode.run(state, name);
    },
  },
  {
    // P matches the hints view.
    keystrokes: ['z', 'P'],
    label: 'z',
    text: 'pause or resume the plan; asks first; also P',
    hint: [2.5, 'z pause/resume'],
    changes: true,
    run: (state, selected) => {
      const job = selectedJob(state, selected);
      return job === undefined ? undefined : confirmPause(job);
    },
  },
  {
    keystrokes: ['C'],
    label: 'C',
    text: 'cancel the job; asks first',
    hint: [2.6, 'C cancel'],
    changes: true,
    run: (state, selected) => {
      const job = selectedJob(state, selected);
      return job === undefined ? undefined : confirmCancel(job);
    },
  },
];

const sorting: readonly Binding[] = [
  nextSort,
  does({ keystrokes: ['S', 'r'], label: '', text: '' }, { type: 'sort-reverse' }),
];

/** Per-view bindings, which override the global ones. */
export const VIEW_BINDINGS: Readonly<Record<ViewName, readonly Binding[]>> = {
  overview: [openNode, nodeActions, viewFrom, ...sorting],
  ring: [
    {
      keystrokes: ['g'],
      label: 'g',
      text: "look up a key's owners",
      hint: [1.5, 'g find a key'],
      run: () => act({ type: 'prompt', prompt: { kind: 'key', text: '', before: '' } }),
    },
    openNode,
    nodeActions,
    viewFrom,
    ...sorting,
  ],
  gossip: [
    openNode,
    nodeActions,
    does(
      { keystrokes: ['M'], label: 'M', text: 'toggle liveness matrix', hint: [5, 'M matrix'] },
      { type: 'toggle', what: 'matrix' },
    ),
    viewFrom,
    does(
      { keystrokes: ['l', 'right'], label: 'h l', text: 'scroll matrix columns' },
      { type: 'matrix-column', count: 1 },
    ),
    does({ keystrokes: ['h', 'left'], label: '', text: '' }, { type: 'matrix-column', count: -1 }),
    ...sorting,
  ],
  hints: [
    openTarget,
    ...onHints,
    nextSort,
    does({ keystrokes: ['S'], label: '', text: '' }, { type: 'sort-reverse' }),
  ],
  jobs: [
    ...onJobs,
    nextSort,
    does({ keystrokes: ['S'], label: '', text: '' }, { type: 'sort-reverse' }),
  ],
  node: [
    does(
      {
        keystrokes: ['['],
        label: '[ ]',
        text: 'previous, next node',
        hint: [2, '[] other node'],
      },
      { type: 'next-node', count: -1 },
    ),
    does({ keystrokes: [']'], label: '', text: '' }, { type: 'next-node', count: 1 }),
    { ...openNode, hint: undefined },
    nodeActions,
    viewFrom,
    ...sorting,
  ],
  events: [
    does(
      { keystrokes: ['f'], label: 'f', text: 'follow the newest event', hint: [2, 'f follow'] },
      { type: 'follow' },
    ),
    does(
      {
        keystrokes: ['v'],
        label: 'v',
        text: 'cycle the minimum severity',
        hint: [4, 'v severity'],
      },
      { type: 'severity' },
    ),
    does(
      { keystrokes: ['t'], label: 't', text: 'show time of day or age', hint: [5, 't times'] },
      { type: 'toggle', what: 'ages' },
    ),
    does(
      {
        keystrokes: ['w'],
        label: 'w',
        text: 'full text of the selected event',
        hint: [6, 'w full text'],
      },
      { type: 'toggle', what: 'wide' },
    ),
  ],
  hot: [
    does(
      {
        keystrokes: ['t'],
        label: 't',
        text: 'show the last 10 seconds, or the peaks of the last hour',
        hint: [2, 't now/peaks'],
      },
      { type: 'toggle', what: 'peaks' },
    ),
    ...sorting,
  ],
  latency: [
    openNode,
    does(
      {
        keystrokes: ['t'],
        label: 't',
        text: 'show the last 10 seconds, or the last hour',
        hint: [2, 't now/hour'],
      },
      { type: 'toggle', what: 'hour' },
    ),
    nodeActions,
    viewFrom,
    ...sorting,
  ],
  routers: sorting,
  keys: [...onKeys, ...sorting],
  help: [],
};

/** Prompts to confirm a hint operation, or explains why it would have no effect. */
function confirmHints(state: State, hints: TargetHints, action: HintAct['action']): Command {
  const { target } = hints;
  const noEffect = action === 'replay' ? replayFails(state, hints) : undefined;
  return noEffect === undefined
    ? requestConfirmation({ of: 'hints', action, target })
    : refuse(noEffect);
}

function replayFails(state: State, hints: TargetHints): string | undefined {
  const { target } = hints;
  if (hints.state === 'paused') return `the hints for ${target} are paused: P resumes them`;
  const away = awayState(shownFacts(state).tick?.status ?? { nodes: [] }, hints);
  return away === '' ? undefined : `${target} is ${away}: hints replay when it is up`;
}
