import { percent } from '../../core/rebalance/plan-text.js';
import type { LivenessState, NodeView, ShownState } from '../../core/views/node-views.js';
import { formatElapsed } from '../../stdx/figures.js';
import { unreachable } from '../../stdx/unreachable.js';
import type { Paint, Role } from '../output/colour.js';

/** The order in which state counts are listed. */
const ORDER: readonly ShownState[] = ['up', 'suspect', 'down', 'joining', 'leaving', 'removed'];

/** Returns a one-character marker that shows the state without colour. Blank for `up`. */
export function stateMark(state: ShownState): string {
  switch (state) {
    case 'up':
      return ' ';
    case 'suspect':
      return '?';
    case 'down':
    case 'removed':
      return 'x';
    case 'joining':
      return '+';
    case 'leaving':
      return '-';
    default:
      return unreachable(state);
  }
}

/**
 * Returns a one-character marker for an observer's view of a peer. Blank if the observer did not
 * reply.
 */
export function livenessMark(liveness: LivenessState | undefined): string {
  if (liveness === undefined) return ' ';
  return liveness === 'up' ? '.' : stateMark(liveness);
}

export function stateRole(state: ShownState): Role | undefined {
  switch (state) {
    case 'up':
      return 'ok';
    case 'suspect':
    case 'joining':
    case 'leaving':
      return 'warn';
    case 'down':
    case 'removed':
      return 'bad';
    default:
      return unreachable(state);
  }
}

/** Formats a state, with its duration where relevant: `up`, `down 3m12s`. */
export function stateText(state: ShownState, forMs: number): string {
  return state === 'down' || state === 'suspect' ? `${state} ${formatElapsed(forMs)}` : state;
}

/**
 * Returns a node's marker: `!` if it is up but not ready or not responding, `*` if it provided the
 * view.
 */
export function nodeMark(node: NodeView): string {
  if (node.maintenance && node.membership === 'normal') return '~';
  if (node.state !== 'up') return stateMark(node.state);
  if (!isHealthy(node)) return '!';
  return node.viewing ? '*' : ' ';
}

/** Returns the text of a node's STATE cell. */
export function nodeStateText(node: NodeView): string {
  if (node.state === 'up' && node.report?.ready === false) return 'not ready';
  if (node.state === 'up' && node.maintenance) return 'maintenance';
  const moved = node.state === 'joining' ? node.report?.planReport : undefined;
  if (moved !== undefined && moved.ranges > 0)
    return `${node.state} ${percent(moved.rangesDone / moved.ranges)}`;
  return stateText(node.state, node.forMs);
}

export function nodeRole(node: NodeView): Role | undefined {
  if (node.maintenance) return 'warn';
  return node.state === 'up' && !isHealthy(node) ? 'warn' : stateRole(node.state);
}

/** `3 nodes: 2 up, 1 down`. */
export function countStates(
  nodes: readonly { readonly state: ShownState }[],
  paint: Paint,
): string {
  const counts = ORDER.flatMap((state) => {
    const count = nodes.filter((node) => node.state === state).length;
    if (count === 0) return [];
    const text = `${count} ${state}`;
    const role = state === 'up' ? undefined : stateRole(state);
    return [role === undefined ? text : paint(role, text)];
  });
  return `${nodes.length} ${nodes.length === 1 ? 'node' : 'nodes'}: ${counts.join(', ')}`;
}

function isHealthy(node: NodeView): boolean {
  return node.report?.ready !== false && node.error === undefined;
}
