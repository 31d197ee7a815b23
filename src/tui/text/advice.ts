import { shellQuote } from '../../stdx/shell-words.js';
import { clean } from './span.js';
import type { State } from '../state/state.js';

/** Adds the dashboard's connection flags to a command, so that it targets the same cluster. */
export function pasted(command: string, { connection }: Pick<State, 'connection'>): string {
  return clean([command, ...connection.map(shellQuote)].join(' '));
}
