import type { ReadStream, WriteStream } from 'node:tty';
import { joinCells } from '../../host/text-width.js';
import type { Size } from '../state/state.js';
import { withCutMarks, type Theme } from './theme.js';

// Alternate screen, no cursor, no wrapping at the margin.
const ENTER = '\x1b[?1049h\x1b[?25l\x1b[?7l\x1b[2J\x1b[H';
const LEAVE = '\x1b[?2026l\x1b[0m\x1b[?7h\x1b[?25h\x1b[?1049l';
const ERASE_ALL = '\x1b[2J\x1b[H';
// The terminal shows everything between these at once.
const BEGIN = '\x1b[?2026h';
const END = '\x1b[?2026l';

export interface TerminalParts {
  readonly stdin: Pick<ReadStream, 'isRaw' | 'setRawMode'>;
  readonly stdout: Pick<WriteStream, 'columns' | 'rows' | 'write' | 'once' | 'on' | 'off'>;
  readonly theme: Theme;
  /** A screen reader gets running text on the main screen. */
  readonly isSpoken: boolean;
}

/** Lends the whole terminal to Ink, and restores it however the process exits. */
export class Terminal {
  /** The stream that Ink writes to. */
  readonly output: NodeJS.WriteStream;
  readonly #parts: TerminalParts;
  #entered = false;
  /** Whether the screen differs from what Ink last wrote, so that its changes would not fit. */
  #isGarbled = false;
  #isBusy = false;
  #onDrain: (() => void) | undefined;
  #inkWrite: ((text: string) => void) | undefined;
  /** Collects the writes of a repaint. */
  #batch: string[] | undefined;
  #releaseWarnings: (() => void) | undefined;
  readonly #giveBack = (): void => this.leave();

  constructor(parts: TerminalParts) {
    this.#parts = parts;
    const size = (): Size => this.size();
    // The stream is no TTY, because Ink would then clear the screen and move the cursor by itself.
    const output = {
      get columns() {
        return size().columns;
      },
      get rows() {
        return size().rows;
      },
      write: (text: string) => this.#write(text),
      on: () => output,
      off: () => output,
    };
    // Ink requires a stream type but uses only these members.
    this.output = output as unknown as NodeJS.WriteStream;
  }

  /** Whether the terminal has yet to take the last frame. */
  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** Calls the listener whenever a busy terminal has caught up. */
  onDrain(listener: () => void): void {
    this.#onDrain = listener;
  }

  /** Takes the `write` of Ink's `useStdout`, which prints text and then the whole frame again. */
  repaintWith(write: (text: string) => void): void {
    this.#inkWrite = write;
  }

  /** Erases the screen and has Ink draw every row. */
  repaint(): void {
    if (this.#inkWrite === undefined || this.#parts.isSpoken) return;
    this.#isGarbled = false;
    const batch: string[] = (this.#batch = []);
    this.#inkWrite(ERASE_ALL);
    this.#batch = undefined;
    this.#write(batch.join(''));
  }

  /** Call when Ink has rendered a frame. The first one after a resize is drawn in full. */
  readonly rendered = (): void => {
    if (this.#isGarbled) queueMicrotask(() => this.repaint());
  };

  #write(text: string): void {
    if (this.#batch !== undefined) this.#batch.push(text);
    if (this.#batch !== undefined || !this.#entered || this.#isGarbled || text === '') return;
    const { stdout, theme, isSpoken } = this.#parts;
    // A line feed after the last row would scroll.
    const frame = isSpoken
      ? joinCells(text)
      : BEGIN + withCutMarks(joinCells(text), theme).replace(/\n$/, '') + END;
    if (stdout.write(frame) || this.#isBusy) return;
    this.#isBusy = true;
    stdout.once('drain', () => {
      this.#isBusy = false;
      this.#onDrain?.();
    });
  }

  /** Returns the terminal size, or 80x24 if it is unknown. */
  size(): Size {
    const { columns, rows } = this.#parts.stdout;
    return { columns: columns || 80, rows: rows || 24 };
  }

  enter(): void {
    if (!this.#entered) {
      this.#entered = true;
      this.#releaseWarnings = holdWarnings();
      process.on('exit', this.#giveBack);
    }
    if (!this.#parts.isSpoken) this.#parts.stdout.write(ENTER);
    this.repaint();
  }

  /** Restores the terminal. Idempotent and safe to call at any time. */
  leave(): void {
    if (!this.#entered) return;
    this.#entered = false;
    process.off('exit', this.#giveBack);
    this.#parts.stdout.write(this.#parts.isSpoken ? '\n' : LEAVE);
    this.#releaseWarnings?.();
  }

  /** Restores the terminal, suspends the process, and takes over the terminal again on resume. */
  suspend(): void {
    // Windows has no job control.
    if (process.platform === 'win32') return;
    const { stdin } = this.#parts;
    const wasRaw = stdin.isRaw;
    this.leave();
    if (wasRaw) stdin.setRawMode(false);
    // Signal the whole foreground process group, as the terminal would.
    process.kill(0, 'SIGTSTP');
    // Execution continues here after SIGCONT. The OS ignores SIGTSTP if there is no shell to resume
    // the process.
    this.resume(wasRaw);
  }

  /** Takes over the terminal again after ctrl-z or an external stop signal. */
  resume(raw: boolean): void {
    if (raw) this.#parts.stdin.setRawMode(true);
    this.enter();
  }

  /** Copies text to the user's clipboard, if the terminal supports OSC 52. */
  copy(text: string): void {
    const encoded = Buffer.from(text, 'utf8').toString('base64');
    this.#parts.stdout.write(`\x1b]52;c;${encoded}\x07`);
  }

  /** Subscribes to resizes and returns a function that unsubscribes. */
  onResize(listener: (size: Size) => void): () => void {
    const { stdout } = this.#parts;
    const resized = (): void => {
      this.#isGarbled = !this.#parts.isSpoken;
      listener(this.size());
    };
    stdout.on('resize', resized);
    return () => stdout.off('resize', resized);
  }
}

type Listener = (warning: Error) => void;

/** Maximum number of buffered warnings. */
const MAX_WARNINGS = 20;

/**
 * Buffers Node.js warnings so that they do not overwrite the frame. The returned function restores
 * the original listeners and replays the warnings to them.
 */
function holdWarnings(): () => void {
  const held: Error[] = [];
  const before = process.listeners('warning');
  const hold: Listener = (warning) => {
    if (held.length < MAX_WARNINGS) held.push(warning);
  };
  process.removeAllListeners('warning');
  process.on('warning', hold);
  return () => {
    process.off('warning', hold);
    for (const listener of before) process.on('warning', listener);
    for (const warning of held) for (const listener of before) listener(warning);
  };
}
