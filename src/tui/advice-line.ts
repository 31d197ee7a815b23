import { shellQuote } from '../stdx/shell-words.js';
import { clean, clip, span, type Line } from './line.js';
import type { State } from './state.js';

/**
 * Adds the dashboard's endpoint to a command, so that it targets the same cluster when pasted into
 * a shell.
 */
export function pasted(command: string, { endpoint }: Pick<State, 'endpoint'>): string {
  return clean(endpoint === undefined ? command : `${command} -e ${shellQuote(endpoint)}`);
}

/** Renders a single suggested command, so that the line can be pasted. */
export function adviceLine(
  command: string,
  state: Pick<State, 'endpoint'>,
  { width, cut }: { readonly width: number; readonly cut: string },
): Line {
  return clip([span(` try: ${pasted(command, state)}`, 'dim')], width - 1, cut);
}
