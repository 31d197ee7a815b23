import type { EventView } from '../../core/views/event-views.js';
import {
  shownWord,
  type LivenessState,
  type NodeView,
  type ShownState,
  type ShownWord,
} from '../../core/views/node-views.js';
import type { Health } from '../../core/views/status-views.js';
import { formatElapsed } from '../../stdx/figures.js';
import { span, type Role, type Span } from '../text/span.js';
import type { Planned } from '../state/planned.js';

const ROLES: Readonly<Record<ShownWord, Role>> = {
  up: 'ok',
  suspect: 'warn',
  down: 'bad',
  joining: 'info',
  leaving: 'warn',
  removed: 'dim',
  unreachable: 'bad',
  'link refused': 'bad',
};

const MARKS: Readonly<Record<ShownState, string>> = {
  up: ' ',
  suspect: '?',
  down: 'x',
  joining: '+',
  leaving: '-',
  removed: '-',
};

/**
 * The marker for a node's state. A planned join or leave takes priority, and `*` marks the viewed
 * node when it is up.
 */
export function stateMark(state: ShownState, viewing = false, planned?: Planned): Span {
  if (planned === 'joins') return span('+', 'info');
  if (planned === 'leaves') return span('-', state === 'down' ? 'bad' : 'warn');
  return viewing && state === 'up' ? span('*', 'accent') : span(MARKS[state], ROLES[state]);
}

/** The state as text, with its duration if the node is suspect or down. */
export function stateSpan(state: ShownState, forMs: number): Span {
  const lasting = state === 'down' || state === 'suspect' ? ` ${formatElapsed(forMs)}` : '';
  return span(state + lasting, ROLES[state]);
}

/** The marker for a member. `~` means maintenance, when downtime is expected. */
export function nodeMark(node: NodeView): Span {
  const { state, membership, maintenance, viewing, report } = node;
  if (maintenance && membership === 'normal') return span('~', 'warn');
  if (shownWord(node) !== state) return span('!', 'bad');
  if (state === 'up' && report?.ready === false) return span('!', 'warn');
  return stateMark(state, viewing);
}

/** A member's state as text, `elapsedMs` after it was reported. */
export function nodeStateSpan(node: NodeView, elapsedMs: number): Span {
  const { state, forMs, maintenance, report } = node;
  if (shownWord(node) !== state) return span(shownWord(node), 'bad');
  if (state === 'up' && report?.ready === false) return span('not ready', 'warn');
  if (state === 'up' && report?.warmingUp === true && !maintenance)
    return span('warming up', 'warn');
  const word = stateSpan(state, forMs + elapsedMs);
  if (!maintenance) return word;
  return span(state === 'up' ? 'maintenance' : word.text, 'warn');
}

export function stateRole(state: ShownWord): Role {
  return ROLES[state];
}

/** The marker for one node's liveness view of another. */
export function livenessMark(liveness: LivenessState | undefined, up: string): Span {
  if (liveness === undefined) return span(' ');
  return liveness === 'up' ? span(up, 'ok') : stateMark(liveness);
}

const HEALTH_ROLES: Readonly<Record<Health, Role>> = {
  HEALTHY: 'ok',
  DEGRADED: 'warn',
  CRITICAL: 'alarm',
  UNKNOWN: 'dim',
};

export function healthSpan(health: Health): Span {
  return span(health, HEALTH_ROLES[health]);
}

/** The marker for an event's severity. */
export function severityMark(severity: EventView['severity']): Span {
  if (severity === 'bad') return span('x', 'bad');
  return severity === 'warn' ? span('!', 'warn') : span(' ');
}
