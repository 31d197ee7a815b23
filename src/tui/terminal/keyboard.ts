import type { ReadStream } from 'node:tty';
import { keystrokesOf, type Keystroke } from '../input/keystrokes.js';

/** The start of a sequence, whose rest a slow link may deliver later. */
const UNFINISHED = /\x1b(?:\[\[?[0-?]{0,32}|O[\d;]{0,32})?$/;
/** How long to wait for that rest. The Esc key takes effect after this time. */
const SEQUENCE_MS = 50;

/**
 * Reads keys in raw mode until the returned function is called. Ink 6's `useInput` cannot serve: it
 * throws for keys that it has no name for, and passes the ends of other sequences on as text.
 */
export function readKeyboard(
  stdin: ReadStream,
  onKeystrokes: (keystrokes: readonly Keystroke[]) => void,
): () => void {
  let pending = '';
  let timer: NodeJS.Timeout | undefined;
  const deliver = (length: number): void => {
    const keystrokes = keystrokesOf(pending.slice(0, length));
    pending = pending.slice(length);
    if (keystrokes.length > 0) onKeystrokes(keystrokes);
  };
  const read = (): void => {
    clearTimeout(timer);
    for (let chunk: unknown; typeof (chunk = stdin.read()) === 'string';) {
      if (pending === '\x1b' && !/^[[O]/.test(chunk)) deliver(1);
      pending += chunk;
      deliver(UNFINISHED.exec(pending)?.index ?? pending.length);
    }
    if (pending !== '') timer = setTimeout(() => deliver(pending.length), SEQUENCE_MS);
  };
  stdin.setEncoding('utf8').setRawMode(true).ref().on('readable', read);
  return () => {
    clearTimeout(timer);
    stdin.off('readable', read).setRawMode(false).unref();
  };
}
