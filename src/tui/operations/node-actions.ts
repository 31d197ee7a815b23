import type { NodeView } from '../../core/views/node-views.js';
import type { StatusView } from '../../core/views/status-views.js';

/** A command of the CLI that the dashboard offers for a node. */
export interface NodeAction {
  readonly key: string;
  readonly name: string;
  /** The command's id, such as `node:drain`. */
  readonly id: string;
  readonly args: (node: string, staged: StatusView['staged']) => readonly string[];
  readonly effect: string;
  /** Whether the command shows a plan and asks by itself, or has a dry run that shows one. */
  readonly plan?: 'asks' | 'dry-run';
  /** Whether the user confirms with the node's name. */
  readonly isFinal?: boolean;
  /** Where to follow it. */
  readonly next?: string;
  readonly appliesTo: (node: NodeView, status: StatusView) => boolean;
}

const IN_JOBS = 'The Jobs view (6) shows its progress.';

export const NODE_ACTIONS: readonly NodeAction[] = [
  {
    key: 'a',
    name: 'admit',
    id: 'node:join',
    args: (_, staged) => [
      ...staged.flatMap(({ kind, node }) => (kind === 'join' ? node : [])),
      '--detach',
    ],
    effect: 'All waiting nodes join the ring and receive their data.',
    plan: 'asks',
    next: IN_JOBS,
    appliesTo: ({ name }, { staged }) =>
      staged.some(({ kind, node }) => kind === 'join' && node === name),
  },
  {
    key: 'r',
    name: 'repair',
    id: 'repair',
    args: (node) => ['--node', node, '--detach'],
    effect: 'The replicas of its ranges are synchronised.',
    plan: 'dry-run',
    next: IN_JOBS,
    appliesTo: ({ membership }) => membership !== 'joining',
  },
  {
    key: 'c',
    name: 'compact',
    id: 'compact',
    args: (node) => ['--node', node, '--detach'],
    effect: 'It drops obsolete records from its disk, and keeps serving.',
    next: 'It continues in the background. The Node view (4) shows the garbage left.',
    appliesTo: ({ report }) => report !== undefined,
  },
  {
    key: 'd',
    name: 'drain',
    id: 'node:drain',
    args: (node) => [node],
    effect: 'Its clients move to other nodes. It remains a replica.',
    next: 'The command for that check is kv node safe-to-stop.',
    appliesTo: ({ report }) => report?.drained === false,
  },
  {
    key: 'u',
    name: 'resume',
    id: 'node:resume',
    args: (node) => [node],
    effect: 'It accepts clients again.',
    appliesTo: ({ report }) => report?.drained === true,
  },
  {
    key: 'D',
    name: 'decommission',
    id: 'node:decommission',
    args: (node) => [node, '--detach'],
    effect: 'It moves its data to other nodes, and leaves for good.',
    plan: 'asks',
    isFinal: true,
    next: IN_JOBS,
    appliesTo: ({ membership, report }) => membership === 'normal' && report !== undefined,
  },
];
