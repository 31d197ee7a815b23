import type { Printer } from '../base-command.js';
import type { Output } from './output.js';

const EVERY_MS = 500;
const LINE_MS = 10_000;
const CLEAR_LINE = '\r\x1b[K';

/**
 * Prints progress to standard error. On a terminal it rewrites one line at most twice a second;
 * elsewhere it prints a line every ten seconds.
 */
export class Progress {
  readonly #output: Output | undefined;
  #shownMs = performance.now();
  #open = false;

  constructor(printer: Printer, isSilent = printer.quiet || printer.wantsJson) {
    this.#output = isSilent ? undefined : printer.output;
  }

  /** Prints the text if an update is due. */
  async print(text: () => string): Promise<void> {
    const { isTTY: terminal, columns } = process.stderr;
    if (performance.now() - this.#shownMs < (terminal ? EVERY_MS : LINE_MS)) return;
    this.#shownMs = performance.now();
    this.#open = terminal;
    // A terminal of unknown size reports 0.
    const width = (columns > 0 ? columns : 80) - 1;
    await this.#output?.note(terminal ? `${CLEAR_LINE}${text().slice(0, width)}` : `${text()}\n`);
  }

  /** Clears the line. */
  async end(): Promise<void> {
    if (this.#open) await this.#output?.note(CLEAR_LINE);
    this.#open = false;
  }
}
