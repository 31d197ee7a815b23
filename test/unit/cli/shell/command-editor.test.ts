import { PassThrough } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { CommandEditor } from '../../../../src/cli/shell/command-editor.js';

const bracketed = (text: string): string => `\x1b[200~${text}\x1b[201~`;

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

/**
 * Sends chunks to an editor, with a number for a pause in ms. Returns the commands that it read,
 * and the count of dropped lines after a command named `fail`.
 */
async function edit(...events: readonly (string | Uint8Array | number)[]) {
  const input = Object.assign(new PassThrough(), { setRawMode: () => undefined });
  const output = Object.assign(new PassThrough(), { isTTY: true });
  let shown = '';
  output.on('data', (chunk: Buffer) => (shown += chunk.toString()));
  const completer = (line: string): [string[], string] => [[`${line}atus`], line];
  const editor = new CommandEditor({ input, output, history: ['old'], completer });
  const commands: (string | number)[] = [];
  const reading = (async () => {
    for (let line = await editor.read('kv> '); line !== undefined; line = await editor.read('kv> '))
      commands.push(line, ...(line === 'fail' ? [await editor.discardInput()] : []));
  })();
  for (const event of events) {
    if (typeof event === 'number') vi.advanceTimersByTime(event);
    else input.write(event);
    for (let turn = 0; turn < 3; turn++) await nextTurn();
  }
  input.end();
  await reading;
  return { commands, shown };
}

it.each<[string, readonly (string | Uint8Array | number)[], readonly (string | number)[]]>([
  ['a tab in a later paste', ['a\r', 30, "put k 'a\tb'\r"], ['a', "put k 'a\tb'"]],
  ['a tab at the end of a chunk', ['st\t', 5, 'x\r'], ['st\tx']],
  ['a tab in quotes, however slow', ["put k 'a", '\t', 30, "b'\r"], ["put k 'a\tb'"]],
  ['a typed tab, which completes', ['st', '\t', 30, '\r'], ['status']],
  ['a command inside a value', ["put k 'a\rdelete b\r'\rc\r"], ["put k 'a\ndelete b\n'", 'c']],
  ['a continued line', ['put \\\r\nk\r\n'], ['put \\\nk']],
  ['keys inside brackets', [bracketed('a\x03\x15\x7f\x1b[D\t'), '\r'], ['a\x03\x15\x7f\x1b[D\t']],
  ['brackets in pieces', ['\x1b[2', 100, '00~a\t', 900, '\x1b[201', '~\r'], ['a\t']],
  ['a character in pieces', [Uint8Array.of(0xc3), Uint8Array.of(0xa9), '\r'], ['é']],
  ['a paste inside a line', ["''\x1b[D", bracketed('a\u2028b'), '\r'], ["'a\u2028b'"]],
  ['editing keys', ['ab\x7fc\r\x1b', 100, '[A\r'], ['ac', 'old']],
  ['Ctrl-C in a quote', ["put k 'a\r", 30, '\x03', 'b\r'], ['b']],
  ['a last line without Enter', ['a\rdelete b'], ['a']],
  ['an error in a paste', [bracketed('fail\ra\rb'), 30, 400, 'c\r'], ['fail', 2, 'c']],
  ['an error in a slow paste', ['fail\r', 30, 'a\r', 200, 'b\r', 400, 'c\r'], ['fail', 2, 'c']],
])('reads %s', async (_, events, commands) => {
  expect((await edit(...events)).commands).toEqual(commands);
});

it('shows the control characters of a paste as text, and releases the terminal', async () => {
  const { shown } = await edit(bracketed('a\x1b]0;t\x07\u202eb'), '\r');
  expect(shown).toContain(String.raw`kv> a\u001b]0;t\u0007\u202e`);
  expect(shown).not.toMatch(/[\x07\u202e]/);
  expect(shown.endsWith('\x1b[?2004l')).toBe(true);
});
