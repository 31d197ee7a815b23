import type { ReadStream, WriteStream } from 'node:tty';
import { FrameWriter } from './frame-writer.js';
import type { Size } from '../state/state.js';

// Alternate screen, no cursor, no wrapping at the margin.
const ENTER = '\x1b[?1049h\x1b[?25l\x1b[?7l\x1b[2J\x1b[H';
const LEAVE = '\x1b[?2026l\x1b[0m\x1b[?7h\x1b[?25h\x1b[?1049l';

/** The parts of the terminal streams that the dashboard uses. */
export interface TerminalStreams {
  readonly stdin: Pick<ReadStream, 'isRaw' | 'setRawMode'>;
  readonly stdout: Pick<WriteStream, 'columns' | 'rows' | 'write' | 'once' | 'on' | 'off'>;
}

/** Takes over the terminal and restores it however the process exits. */
export class Terminal {
  readonly writer: FrameWriter;
  readonly #streams: TerminalStreams;
  #entered = false;
  #releaseWarnings: (() => void) | undefined;
  readonly #giveBack = (): void => this.leave();

  constructor(streams: TerminalStreams) {
    this.#streams = streams;
    const { stdout } = streams;
    const size = (): Size => this.size();
    this.writer = new FrameWriter({
      get columns() {
        return size().columns;
      },
      get rows() {
        return size().rows;
      },
      write: (text) => stdout.write(text),
      once: (event, listener) => stdout.once(event, listener),
    });
  }

  /** Returns the terminal size, or 80x24 if it is unknown. */
  size(): Size {
    const { columns, rows } = this.#streams.stdout;
    return { columns: columns || 80, rows: rows || 24 };
  }

  enter(): void {
    if (!this.#entered) {
      this.#entered = true;
      this.#releaseWarnings = holdWarnings();
      process.on('exit', this.#giveBack);
      // Leave the alternate screen before a crash prints its stack trace, so that the trace stays
      // visible.
      process.on('uncaughtExceptionMonitor', this.#giveBack);
    }
    this.#streams.stdout.write(ENTER);
    this.writer.resume();
  }

  /** Restores the terminal. Idempotent and safe to call at any time. */
  leave(): void {
    if (!this.#entered) return;
    this.#entered = false;
    process.off('exit', this.#giveBack);
    process.off('uncaughtExceptionMonitor', this.#giveBack);
    this.writer.pause();
    this.#streams.stdout.write(LEAVE);
    this.#releaseWarnings?.();
  }

  /** Restores the terminal, suspends the process, and takes over the terminal again on resume. */
  suspend(): void {
    // Windows has no job control.
    if (process.platform === 'win32') return;
    const { stdin } = this.#streams;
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
    if (raw) this.#streams.stdin.setRawMode(true);
    this.enter();
  }

  /** Copies text to the user's clipboard, if the terminal supports OSC 52. */
  copy(text: string): void {
    const encoded = Buffer.from(text, 'utf8').toString('base64');
    this.#streams.stdout.write(`\x1b]52;c;${encoded}\x07`);
  }

  /** Subscribes to resizes and returns a function that unsubscribes. */
  onResize(listener: (size: Size) => void): () => void {
    const { stdout } = this.#streams;
    const resized = (): void => listener(this.size());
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
