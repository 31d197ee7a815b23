import { createInterface, type Completer } from 'node:readline';
import { invalidInput } from '../data/file-errors.js';
import type { Input } from '../data/input.js';

const LINE_CHARACTERS = 1024 * 1024;

/** Yields the lines of a script as they arrive. @throws KvError */
export async function* scriptLines(input: Input): AsyncGenerator<string> {
  let rest = '';
  for await (const chunk of input.chunks()) {
    const lines = (rest + chunk).split(/\r?\n|\r(?!$)/);
    rest = lines.pop() ?? '';
    yield* lines;
    if (rest.length > LINE_CHARACTERS)
      throw invalidInput(`${input.name} has a line of over 1 MiB: pass large values with --file`);
  }
  yield rest;
}

interface Editing {
  readonly prompt: () => string;
  /** Oldest first. */
  readonly history: readonly string[];
  readonly completer: Completer;
}

/**
 * Yields each typed line, or the lines of a paste together, until Ctrl-D. The editor is closed in
 * between, so it never sees the answer to a command's own prompt, such as a password.
 */
export async function* typedLines(editing: Editing): AsyncGenerator<readonly string[]> {
  const output = process.stderr.isTTY ? process.stderr : process.stdout;
  for (let unfinished = ''; ;) {
    const lines: string[] = [];
    const editor = createInterface({
      // The dashboard leaves the input unreferenced.
      input: process.stdin.ref(),
      output,
      prompt: editing.prompt(),
      history: editing.history.toReversed(),
      completer: editing.completer,
    });
    const closed = new Promise((resolve) => editor.once('close', resolve));
    editor.on('line', (line) => {
      if (lines.push(line) === 1) queueMicrotask(() => editor.close());
    });
    editor.on('SIGINT', () => {
      editor.write(null, { ctrl: true, name: 'e' });
      editor.write(null, { ctrl: true, name: 'u' });
      output.write('^C\n');
      editor.prompt();
    });
    editor.on('SIGCONT', () => editor.prompt(true));
    editor.prompt();
    editor.write(unfinished);
    await closed;
    unfinished = editor.line;
    if (lines.length === 0 || unfinished !== '') output.write('\n');
    if (lines.length === 0) return;
    yield lines;
  }
}
