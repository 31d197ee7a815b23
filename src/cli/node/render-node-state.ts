import { percent } from '../../wording/plan-text.js';
import {
  countByWord,
  shownWord,
  type LivenessState,
  type NodeView,
  type ShownState,
  type ShownWord,
} from '../../core/views/node-views.js';
import { formatElapsed } from '../../stdx/figures.js';
import type { Paint, Role } from '../output/colour.js';

/** Returns a one-character marker that shows the state without colour. Blank for `up`. */
export function stateMark(state: ShownState): string {
  return { up: ' ', suspect: '?', down: 'x', removed: 'x', joining: '+', leaving: '-' }[state];
}

/**
 * Returns a one-character marker for an observer's view of a peer. Blank if the observer did not
 * reply.
 */
export function livenessMark(liveness: LivenessState | undefined): string {
  if (liveness === undefined) return ' ';
  return liveness === 'up' ? '.' : stateMark(liveness);
}

const ROLES: Readonly<Record<ShownWord, Role>> = {
  ...{ up: 'ok', suspect: 'warn', joining: 'warn', leaving: 'warn' },
  ...{ down: 'bad', removed: 'bad', unreachable: 'bad', 'link refused': 'bad' },
};

export function stateRole(state: ShownWord): Role | undefined {
  return ROLES[state];
}

/** Formats a state, with its duration where relevant: `up`, `down 3m12s`. */
export function stateText(state: ShownState, forMs: number): string {
  return state === 'down' || state === 'suspect' ? `${state} ${formatElapsed(forMs)}` : state;
}

/**
 * Returns a node's marker: `!` if it is up but drained, not ready, warming up or not responding,
 * `*` if it provided the view.
 */
export function nodeMark(node: NodeView): string {
  if (node.maintenance && node.membership === 'normal') return '~';
  if (shownWord(node) !== node.state) return '!';
  if (node.state !== 'up') return stateMark(node.state);
  if (!isHealthy(node)) return '!';
  return node.viewing ? '*' : ' ';
}

/** Returns the text of a node's STATE cell. */
export function nodeStateText(node: NodeView): string {
  if (shownWord(node) !== node.state) return shownWord(node);
  if (node.state === 'up' && node.report?.drained === true && !node.maintenance) return 'drained';
  if (node.state === 'up' && node.report?.ready === false) return 'not ready';
  if (node.state === 'up' && node.maintenance) return 'maintenance';
  if (node.state === 'up' && node.report?.warmingUp === true) return 'warming up';
  const moved = node.state === 'joining' ? node.report?.planReport : undefined;
  if (moved !== undefined && moved.ranges > 0)
    return `${node.state} ${percent(moved.progress?.share ?? moved.rangesDone / moved.ranges)}`;
  return stateText(node.state, node.forMs);
}

export function nodeRole(node: NodeView): Role | undefined {
  if (node.maintenance) return 'warn';
  const word = shownWord(node);
  return word === 'up' && !isHealthy(node) ? 'warn' : stateRole(word);
}

/** `3 nodes: 2 up, 1 down`. */
export function countStates(nodes: readonly NodeView[], paint: Paint): string {
  const counts = countByWord(nodes).map(([word, count]) => {
    const role = word === 'up' ? undefined : stateRole(word);
    return role === undefined ? `${count} ${word}` : paint(role, `${count} ${word}`);
  });
  return `${nodes.length} ${nodes.length === 1 ? 'node' : 'nodes'}: ${counts.join(', ')}`;
}

function isHealthy(node: NodeView): boolean {
  if (node.report?.warmingUp === true) return false;
  return node.report?.ready !== false && node.report?.drained !== true && node.error === undefined;
}
