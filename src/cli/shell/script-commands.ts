import { firstCommand } from '../../stdx/shell-words.js';
import { invalidInput } from '../data/file-errors.js';
import type { Input } from '../data/input.js';

const COMMAND_CHARACTERS = 1024 * 1024;

/** A command, which quotes and backslashes may continue over several lines. */
interface ScriptCommand {
  readonly text: string;
  /** The line on which it starts, from 1. */
  readonly line: number;
}

/** Yields the commands of a script as they arrive. @throws KvError */
export async function* scriptCommands(input: Input): AsyncGenerator<ScriptCommand> {
  let rest = '';
  let line = 1;
  for await (const chunk of input.chunks()) {
    rest += chunk;
    for (;;) {
      const { end } = firstCommand(rest);
      // A last CR waits for the next chunk, which may begin with its LF.
      const [lineEnd] = /^(?:\r?\n|\r(?!$))/.exec(rest.slice(end, end + 2)) ?? [];
      if (lineEnd === undefined) break;
      const text = rest.slice(0, end);
      yield { text, line };
      line += text.split('\n').length;
      rest = rest.slice(end + lineEnd.length);
    }
    if (rest.length > COMMAND_CHARACTERS)
      throw invalidInput(
        `${input.name}, line ${line}: the command is over 1 MiB: close its quote, or pass a large value with --file`,
      );
  }
  yield { text: rest, line };
}
