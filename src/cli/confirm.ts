import { createInterface } from 'node:readline';
import { isatty } from 'node:tty';
import { KvError } from '../core/errors.js';
import { Interrupted } from './errors/exit-codes.js';
import { terminalText } from './output/terminal-text.js';

/**
 * Whether the command is interactive. Avoids opening standard input, which another process may be
 * reading.
 */
export function hasUser(): boolean {
  return isatty(0) && isatty(2);
}

/** A confirmation that requires typing a name. */
export interface Confirmation {
  /** The name to type, such as `n4`. */
  readonly name: string;
  /** A sentence describing the action. */
  readonly what: string;
  /** The value of `--confirm`, if given. */
  readonly given: string | undefined;
  /** Whether prompting is allowed. */
  readonly interactive: boolean;
}

/** The streams used for a prompt. */
export interface Terminal {
  readonly input: NodeJS.ReadableStream;
  readonly output: NodeJS.WritableStream & Parameters<typeof terminalText>[1];
}

/**
 * Resolves once the name is confirmed by flag or at the prompt.
 * @throws KvError KV_NOT_CONFIRMED; Interrupted after Ctrl-C
 */
export async function confirmByName(
  { name, what, given, interactive }: Confirmation,
  prompt: (text: string) => Promise<string | undefined> = promptOnTerminal,
): Promise<void> {
  const typed =
    given ?? (interactive ? await prompt(`${what} To proceed, type ${name}: `) : undefined);
  if (typed?.trim() === name) return;
  const nothing = interactive ? 'nothing was typed' : 'cannot prompt here';
  const why = typed === undefined ? nothing : `${JSON.stringify(typed)} is not ${name}`;
  throw new KvError('KV_NOT_CONFIRMED', `${what} Not confirmed: ${why}; nothing was done`, {
    hints: [`--confirm ${name}`],
  });
}

/** A yes/no confirmation. */
export interface Agreement {
  /** The prompt without its question mark, such as `Start this plan`. */
  readonly what: string;
  /** `--yes` was given. */
  readonly given: boolean;
  readonly interactive: boolean;
}

/**
 * Resolves if --yes was given or the user types `y`.
 * @throws KvError KV_NOT_CONFIRMED; Interrupted after Ctrl-C
 */
export async function confirmYes(
  { what, given, interactive }: Agreement,
  prompt: (text: string) => Promise<string | undefined> = promptOnTerminal,
): Promise<void> {
  if (given) return;
  const typed = interactive ? await prompt(`${what}? [y/N] `) : undefined;
  if (typed !== undefined && /^y(es)?$/i.test(typed.trim())) return;
  const why = interactive ? 'the answer was not y' : 'cannot prompt here';
  throw new KvError('KV_NOT_CONFIRMED', `${what}? Not confirmed: ${why}; nothing was done`, {
    hints: ['--yes'],
  });
}

/**
 * Prompts for a line. Returns undefined at end of input (Ctrl-D).
 * @throws Interrupted after Ctrl-C
 */
export async function promptOnTerminal(
  prompt: string,
  { input, output }: Terminal = { input: process.stdin, output: process.stderr },
): Promise<string | undefined> {
  const terminal = createInterface({ input, output });
  let ended = (): void => undefined;
  try {
    return await new Promise<string | undefined>((resolve, reject) => {
      // Start any further output on a new line.
      terminal.once('SIGINT', () => {
        output.write('\n');
        reject(new Interrupted('nothing was done'));
      });
      ended = (): void => {
        output.write('\n');
        resolve(undefined);
      };
      terminal.once('close', ended);
      terminal.question(terminalText(prompt, output), (typed) => {
        terminal.removeListener('close', ended);
        resolve(typed);
      });
    });
  } finally {
    // Keep readline's own listener, or this prompt would go on echoing keys, even a password's.
    terminal.removeListener('close', ended);
    terminal.close();
  }
}
