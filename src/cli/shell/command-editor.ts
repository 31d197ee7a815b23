import { createInterface, type Completer, type Interface } from 'node:readline';
import { PassThrough, type Readable, type Writable } from 'node:stream';
import { inertLine } from '../../stdx/inert-text.js';
import { firstCommand } from '../../stdx/shell-words.js';
import { TerminalInput } from './terminal-input.js';

const CONTINUATION = '> ';
const BRACKETED_PASTE = { on: '\x1b[?2004h', off: '\x1b[?2004l' };
/** The last character that readline cannot show safely, with all before it. */
const UP_TO_ACTIVE = /^[^]*(?!\t)[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/u;

interface EditorParts {
  readonly input: Readable & { setRawMode(isRaw: boolean): unknown };
  readonly output: Writable & { readonly isTTY?: boolean };
  /** Oldest first. */
  readonly history: readonly string[];
  readonly completer: Completer;
}

/**
 * Reads commands from a terminal. Readline edits each line, but gets pasted text only as text. The
 * terminal is released between commands, so the editor never sees the answer to a command's own
 * prompt, such as a password.
 */
export class CommandEditor {
  readonly #parts: EditorParts;
  readonly #input: TerminalInput;
  /** The start of the command, which can no longer be edited. */
  #held = '';

  constructor(parts: EditorParts) {
    this.#parts = parts;
    this.#input = new TerminalInput(parts.input);
  }

  /** Reads lines until the quotes are closed. Returns undefined after Ctrl-D. */
  async read(prompt: string): Promise<string | undefined> {
    this.#held = '';
    this.#takeTerminal(true);
    try {
      for (;;) {
        const end = await this.#readLine(this.#held === '' ? prompt : CONTINUATION);
        const command = this.#held;
        if (end === 'closed') return command.endsWith('\n') ? command.slice(0, -1) : undefined;
        if (end === 'cancelled') this.#held = '';
        else if (isComplete(command)) return command;
        else this.#held += '\n';
      }
    } finally {
      this.#takeTerminal(false);
    }
  }

  /** Drops the rest of a paste, and anything typed ahead. Returns the number of lines. */
  async discardInput(): Promise<number> {
    this.#takeTerminal(true);
    return await this.#input.discard().finally(() => this.#takeTerminal(false));
  }

  /** Adds one line to the held text. */
  async #readLine(prompt: string): Promise<'entered' | 'cancelled' | 'closed'> {
    const { output, history, completer } = this.#parts;
    const keys = new PassThrough();
    const editor = createInterface({
      input: keys,
      // If the output is redirected, the terminal itself shows what is typed.
      output: output.isTTY === true ? output : undefined,
      terminal: true,
      prompt,
      history: history.toReversed(),
      completer,
    });
    let end: 'entered' | 'cancelled' | 'closed' | undefined;
    editor.on('line', (line) => {
      this.#held += line;
      end = 'entered';
    });
    editor.on('close', () => (end ??= 'closed'));
    editor.on('SIGINT', () => {
      editor.write(null, { ctrl: true, name: 'e' });
      output.write('^C');
      end = 'cancelled';
    });
    editor.on('SIGTSTP', () => {
      this.#takeTerminal(false);
      process.kill(process.pid, 'SIGTSTP');
      this.#takeTerminal(true);
      editor.prompt(true);
    });
    if (output.isTTY === true) editor.prompt();
    else output.write(prompt);
    while (end === undefined) {
      const piece = await this.#input.next();
      if (piece === undefined) editor.close();
      else if (piece.kind === 'enter') editor.write(null, { name: 'return' });
      else if (piece.kind === 'key') keys.emit('data', piece.text);
      else if (piece.kind === 'tab' && this.#mayComplete(editor)) keys.emit('data', '\t');
      else this.#insert(editor, piece.text ?? '\t');
    }
    editor.close();
    if (end !== 'entered') output.write('\n');
    return end;
  }

  /** A tab inside quotes is always text, however slowly a paste arrives. */
  #mayComplete({ line, cursor }: Interface): boolean {
    return this.#held === '' && isComplete(line.slice(0, cursor));
  }

  /** Text that could control the terminal moves into the prompt, where it is shown escaped. */
  #insert(editor: Interface, text: string): void {
    const [active = ''] = UP_TO_ACTIVE.exec(text) ?? [];
    if (active !== '') {
      const { line, cursor } = editor;
      const start = line.slice(0, cursor) + active;
      this.#held += start;
      Object.assign(editor, { line: line.slice(cursor), cursor: 0 });
      editor.setPrompt(editor.getPrompt() + inertLine(start));
      editor.prompt(true);
    }
    editor.write(text.slice(active.length));
  }

  #takeTerminal(isTaken: boolean): void {
    const { input, output } = this.#parts;
    if (output.isTTY !== true) return;
    if (!input.destroyed) input.setRawMode(isTaken);
    if (process.env['TERM'] !== 'dumb') output.write(BRACKETED_PASTE[isTaken ? 'on' : 'off']);
  }
}

function isComplete(command: string): boolean {
  return firstCommand(command).end === command.length;
}
