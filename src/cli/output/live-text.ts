const CLEAR_BELOW = '\x1b[J';

interface Screen {
  readonly isTTY?: boolean | undefined;
  readonly rows?: number | undefined;
}

/**
 * A block of lines redrawn in place below the existing terminal output. Prints nothing without a
 * terminal.
 */
export class LiveText {
  readonly #screen: Screen;
  readonly #write: (text: string) => Promise<void>;
  #lines = 0;

  constructor(screen: Screen, write: (text: string) => Promise<void>) {
    this.#screen = screen;
    this.#write = write;
  }

  /** Whether the output is a terminal. */
  get paints(): boolean {
    return this.#screen.isTTY === true;
  }

  /** Replaces the previous lines. */
  async show(text: string): Promise<void> {
    if (!this.paints) return;
    // Lines that scroll off the screen cannot be redrawn.
    const lines = text
      .trimEnd()
      .split('\n')
      .slice(0, Math.max(1, (this.#screen.rows ?? 24) - 1));
    const frame = lines.map((line) => `${line}\n`).join('');
    const before = this.#back();
    this.#lines = lines.length;
    await this.#write(`${before}${frame}`);
  }

  /** Erases the lines. */
  async end(): Promise<void> {
    if (this.#lines === 0) return;
    const before = this.#back();
    this.#lines = 0;
    await this.#write(before);
  }

  #back(): string {
    return this.#lines === 0 ? '' : `\x1b[${this.#lines}F${CLEAR_BELOW}`;
  }
}
