import { textWidth } from '../../host/text-width.js';

const BEGIN = '\x1b[?2026h';
const END = '\x1b[?2026l';
const ERASE_REST = '\x1b[K';
const ERASE_ALL = '\x1b[2J';
// The style sequences that the theme adds.
const SGR = /\x1b\[[\d;]*m/g;

/** A terminal output stream with a size and backpressure. */
export interface Screen {
  readonly columns: number;
  readonly rows: number;
  write(text: string): boolean;
  once(event: 'drain', listener: () => void): unknown;
}

/** Draws frames by writing only the changed lines, within the bounds of the screen. */
export class FrameWriter {
  readonly #screen: Screen;
  #lines: readonly string[] = [];
  #onScreen: (string | undefined)[] = [];
  #size = '';
  #full = true;
  #blocked = false;
  #paused = true;

  constructor(screen: Screen) {
    this.#screen = screen;
  }

  /** Resumes drawing with a full repaint. */
  resume(): void {
    this.#paused = false;
    this.#full = true;
    this.#draw();
  }

  /** Stops all output until `resume()`. */
  pause(): void {
    this.#paused = true;
  }

  /** Draws a frame. Under backpressure, only the latest frame is drawn when the stream drains. */
  show(lines: readonly string[]): void {
    this.#lines = lines;
    this.#draw();
  }

  /** Redraws the whole screen. */
  repaint(): void {
    this.#full = true;
    this.#draw();
  }

  #draw(): void {
    if (this.#paused || this.#blocked || this.#lines.length === 0) return;
    const { columns, rows } = this.#screen;
    const size = `${columns}x${rows}`;
    const full = this.#full || size !== this.#size;
    const changes = this.#changes(full);
    if (changes === '') return;
    this.#size = size;
    this.#full = false;
    const accepted = this.#screen.write(BEGIN + (full ? ERASE_ALL : '') + changes + END);
    if (accepted) return;
    this.#blocked = true;
    this.#screen.once('drain', () => {
      this.#blocked = false;
      this.#draw();
    });
  }

  #changes(full: boolean): string {
    const { columns, rows } = this.#screen;
    if (full) this.#onScreen = [];
    let changes = '';
    for (let row = 0; row < rows; row++) {
      const line = this.#lines[row] ?? '';
      if (this.#onScreen[row] === line) continue;
      this.#onScreen[row] = line;
      if (full && line === '') continue;
      // After a full-width line the cursor stays on the last cell, so erasing would clear that
      // cell.
      const rest = textWidth(line.replace(SGR, '')) < columns && !full ? ERASE_REST : '';
      changes += `\x1b[${row + 1};1H${line}${rest}`;
    }
    return changes;
  }
}
