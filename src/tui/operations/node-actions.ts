import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { NodeView } from '../../core/views/node-views.js';
import type { StatusView } from '../../core/views/status-views.js';

/** A command of the CLI that the dashboard offers for a node. */
export interface NodeAction {
  readonly key: string;
  readonly name: string;
  /** The command's id, such as `node:drain`. */
  readonly id: string;
  readonly args: (node: string, status: StatusView) => readonly string[];
  readonly effect: string;
  /** Whether the command shows a plan and asks by itself, or has a dry run that shows one. */
  readonly plan?: 'asks' | 'dry-run';
  /** Whether the user confirms with the node's name. */
  readonly isFinal?: boolean;
  /** Where to follow it. */
  readonly next?: string;
  readonly appliesTo: (node: NodeView, status: StatusView) => boolean;
  /** Says why the command would be refused now, although it applies to the node. */
  readonly obstacle?: (node: NodeView, status: StatusView) => string | false;
}

/** An action that applies to a node. It can be chosen unless it has an obstacle. */
export interface Offer {
  readonly action: NodeAction;
  readonly obstacle: string | false;
}

/** Returns the actions that apply to a node, those that can work first. */
export function offersFor(node: NodeView, status: StatusView): readonly Offer[] {
  return NODE_ACTIONS.filter(({ appliesTo }) => appliesTo(node, status))
    .map((action) => ({ action, obstacle: action.obstacle?.(node, status) ?? false }))
    .sort((a, b) => Number(a.obstacle !== false) - Number(b.obstacle !== false));
}

function waitingNodes({ staged }: StatusView): readonly string[] {
  return staged.flatMap(({ kind, node }) => (kind === 'join' ? node : []));
}

/** Finds a waiting node to replace a dead one: of its name, else in its rack or data centre. */
function successorOf(name: string, status: StatusView): string | undefined {
  const { nodes } = status;
  if (nodes.some(({ report }) => report?.claims?.nodes.some((one) => one.name === name)))
    return name;
  const dead = nodes.find((one) => one.name === name);
  const waiting = waitingNodes(status);
  const near = nodes.filter((one) => one.dc === dead?.dc && waiting.includes(one.name));
  return (near.find(({ rack }) => rack === dead?.rack) ?? near[0])?.name;
}

function runningPlan({ plan }: StatusView): string | false {
  return plan !== undefined && `plan ${jobOf(plan)} must finish first`;
}

function lostReplica({ dc }: NodeView, { nodes, replicationFactor }: StatusView): string | false {
  const members = nodes.filter((one) => one.dc === dc && one.membership === 'normal').length;
  return members <= replicationFactor && 'too few nodes would remain; add one first';
}

const isDead = ({ membership, liveness }: NodeView): boolean =>
  membership === 'normal' && liveness === 'down';

const IN_JOBS = 'The Jobs view (6) shows its progress.';

const NODE_ACTIONS: readonly NodeAction[] = [
  {
    key: 'a',
    name: 'admit',
    id: 'node:join',
    args: (_, status) => [...waitingNodes(status), '--detach'],
    effect: 'All waiting nodes join the ring and receive their data.',
    plan: 'asks',
    next: IN_JOBS,
    appliesTo: ({ name }, status) => waitingNodes(status).includes(name),
    obstacle: (_, status) => runningPlan(status),
  },
  {
    key: 'r',
    name: 'repair',
    id: 'repair',
    args: (node) => ['--node', node, '--detach'],
    effect: 'The replicas of its ranges are synchronised.',
    plan: 'dry-run',
    next: IN_JOBS,
    appliesTo: ({ membership, report }) => membership !== 'joining' && report !== undefined,
  },
  {
    key: 'c',
    name: 'compact',
    id: 'compact',
    args: (node) => ['--node', node, '--detach'],
    effect: 'It drops obsolete records from its disk, and keeps serving.',
    next: `${IN_JOBS} The Node view (4) shows the garbage left.`,
    appliesTo: ({ report }) => report !== undefined,
  },
  {
    key: 'd',
    name: 'drain',
    id: 'node:drain',
    args: (node) => [node],
    effect: 'Its clients move to other nodes. It remains a replica.',
    next: 'The command for that check is kv node safe-to-stop.',
    appliesTo: ({ report, maintenance }) => report?.drained === false && !maintenance,
    obstacle: (node, { nodes }) =>
      !nodes.some((one) => one !== node && one.report?.ready === true) &&
      'no other node accepts clients',
  },
  {
    key: 'u',
    name: 'resume',
    id: 'node:resume',
    args: (node) => [node],
    effect: 'It accepts clients again.',
    appliesTo: ({ report, maintenance }) => report?.drained === true && !maintenance,
  },
  {
    key: 'm',
    name: 'maintenance on',
    id: 'node:maintenance',
    args: (node) => [node, 'on'],
    effect: 'It takes no clients, and its downtime raises no alarm.',
    appliesTo: ({ membership, maintenance }) => membership === 'normal' && !maintenance,
  },
  {
    key: 'm',
    name: 'maintenance off',
    id: 'node:maintenance',
    args: (node) => [node, 'off'],
    effect: 'It takes clients again, and its downtime raises an alarm.',
    appliesTo: ({ maintenance }) => maintenance,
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
    obstacle: (node, status) => runningPlan(status) || lostReplica(node, status),
  },
  {
    key: 'X',
    name: 'remove',
    id: 'node:remove',
    args: (node) => [node, '--detach'],
    effect: 'Other nodes rebuild its replicas. It can never return.',
    plan: 'asks',
    isFinal: true,
    next: IN_JOBS,
    appliesTo: isDead,
    obstacle: lostReplica,
  },
  {
    key: 'R',
    name: 'replace',
    id: 'node:replace',
    args: (node, status) => [node, '--with', successorOf(node, status) ?? node, '--detach'],
    effect: 'A waiting node takes over its ranges. It can never return.',
    plan: 'asks',
    isFinal: true,
    next: IN_JOBS,
    appliesTo: isDead,
    obstacle: ({ name }, status) =>
      successorOf(name, status) === undefined && 'no node is waiting; start a new one with --join',
  },
];
