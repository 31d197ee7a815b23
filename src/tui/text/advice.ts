import { shellQuote } from '../../stdx/shell-words.js';
import { clean, clip, span, type Line } from './span.js';
import type { State } from '../state/state.js';

/** Adds the dashboard's connection flags to a command, so that it targets the same cluster. */
export function pasted(command: string, { connection }: Pick<State, 'connection'>): string {
  return clean([command, ...connection.map(shellQuote)].join(' '));
}

/** Renders a single suggested command, so that the line can be pasted. */
export function adviceLine(
  command: string,
  state: Pick<State, 'connection'>,
  { width, cut }: { readonly width: number; readonly cut: string },
): Line {
  return clip([span(` try: ${pasted(command, state)}`, 'dim')], width - 1, cut);
}
