import { textWidth } from '../../host/text-width.js';
import { countOf } from '../../stdx/wording.js';

const CLEAR_LINE = '\x1b[K';
const HOME = '\x1b[H';
const CLEAR_BELOW = '\x1b[J';
const CLEAR_ALL = '\x1b[2J';

interface Screen {
  readonly isTTY?: boolean | undefined;
  readonly columns?: number | undefined;
  readonly rows?: number | undefined;
}

/**
 * Formats successive snapshots: redrawn in place on a terminal, and separated by blank lines
 * elsewhere.
 */
export class WatchText {
  readonly #screen: Screen;
  #first = true;

  constructor(screen: Screen) {
    this.#screen = screen;
  }

  next(snapshot: string): string {
    const first = this.#first;
    this.#first = false;
    if (this.#screen.isTTY !== true) return first ? snapshot : `\n${snapshot}`;
    const lines = fitted(snapshot.trimEnd().split('\n'), this.#screen);
    const body = lines.map((line) => `${line}${CLEAR_LINE}\n`).join('');
    return `${first ? CLEAR_ALL : ''}${HOME}${body}${CLEAR_BELOW}`;
  }
}

/**
 * Fits lines to the terminal height, allowing for wrapping. The last line counts any that were
 * omitted.
 */
function fitted(lines: readonly string[], screen: Screen): readonly string[] {
  // A terminal of unknown size reports 0.
  const columns = screen.columns || 80;
  // Writing past the last row would scroll the terminal and offset the next redraw.
  const rows = Math.max(1, (screen.rows || 24) - 1);
  let taken = 0;
  const ends = lines.map((line) => (taken += Math.max(1, Math.ceil(textWidth(line) / columns))));
  if (taken <= rows) return lines;
  const kept = ends.filter((end) => end < rows).length;
  return [...lines.slice(0, kept), `… ${countOf(lines.length - kept, 'more line')}`];
}
