import type { EventView } from '../../core/views/event-views.js';
import type { LivenessState, NodeView, ShownState } from '../../core/views/node-views.js';
import type { Health } from '../../core/views/status-views.js';
import { formatLasting } from '../format.js';
import { span, type Role, type Span } from '../line.js';
import type { Planned } from '../planned.js';

const ROLES: Readonly<Record<ShownState, Role>> = {
  up: 'ok',
  suspect: 'warn',
  down: 'bad',
  joining: 'info',
  leaving: 'warn',
  removed: 'dim',
};

const MARKS: Readonly<Record<ShownState, string>> = {
  up: ' ',
  suspect: '?',
  down: 'x',
  joining: '+',
  leaving: '-',
  removed: '-',
};

/** One letter for the state of a node: what a plan makes of it comes first; `*` for the healthy node that was asked. */
export function stateMark(state: ShownState, viewing = false, planned?: Planned): Span {
  if (planned === 'joins') return span('+', 'info');
  if (planned === 'leaves') return span('-', state === 'down' ? 'bad' : 'warn');
  return viewing && state === 'up' ? span('*', 'accent') : span(MARKS[state], ROLES[state]);
}

/** The state in words, with how long it lasts when that matters. */
export function stateWord(state: ShownState, forMs: number): Span {
  const lasting = state === 'down' || state === 'suspect' ? ` ${formatLasting(forMs)}` : '';
  return span(state + lasting, ROLES[state]);
}

/** The letter of a member; `~` for one in maintenance, whose being down is no alarm. */
export function nodeMark({ state, membership, maintenance, viewing, report }: NodeView): Span {
  if (maintenance && membership === 'normal') return span('~', 'warn');
  if (state === 'up' && report?.ready === false) return span('!', 'warn');
  return stateMark(state, viewing);
}

/** The state of a member in words, so many ms after it was told. */
export function nodeWord({ state, forMs, maintenance, report }: NodeView, elapsedMs: number): Span {
  if (state === 'up' && report?.ready === false) return span('not ready', 'warn');
  const word = stateWord(state, forMs + elapsedMs);
  if (!maintenance) return word;
  return span(state === 'up' ? 'maintenance' : word.text, 'warn');
}

export function stateRole(state: ShownState): Role {
  return ROLES[state];
}

/** One letter for what one node sees of another. */
export function sightMark(liveness: LivenessState | undefined, up: string): Span {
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

/** One letter for how bad an event is. */
export function severityMark(severity: EventView['severity']): Span {
  if (severity === 'bad') return span('x', 'bad');
  return severity === 'warn' ? span('!', 'warn') : span(' ');
}
