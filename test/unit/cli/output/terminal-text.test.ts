import { describe, expect, it } from 'vitest';
import { errorText } from '../../../../src/cli/errors/error-text.js';
import { colourPaint } from '../../../../src/cli/output/colour.js';
import { terminalText } from '../../../../src/cli/output/terminal-text.js';
import { KvError } from '../../../../src/core/errors.js';

const terminal = { isTTY: true, columns: 60 };
const hints = ['kv cluster plan', 'kv cluster commit --checks enabled --endpoint 192.0.2.1:7400'];
const error = new KvError(
  'KV_PLAN_REFUSED',
  'the plan was not started: n4 is not up; n6 would get 259 GiB and has 300 GiB free',
  { hints },
);
const options = { width: 60, writes: true, debug: false };

describe('text on standard error', () => {
  it('wraps with a hanging indent on a terminal, except for commands', () => {
    const text = errorText(error, { ...options, paint: (_role, part) => part });

    expect(terminalText(text, terminal)).toBe(
      `Error: the plan was not started: n4 is not up; n6 would
  get 259 GiB and has 300 GiB free
  outcome  not applied
  code     KV_PLAN_REFUSED
  try      kv cluster plan
           kv cluster commit --checks enabled --endpoint 192.0.2.1:7400
           kv explain KV_PLAN_REFUSED
`,
    );
  });

  it('is unchanged in a pipe or if it fits', () => {
    const text = errorText(error, { ...options, paint: colourPaint });

    expect(terminalText(text, { isTTY: false, columns: 60 })).toBe(text);
    expect(terminalText(text, { isTTY: true, columns: 200 })).toBe(text);
    const painted = '\u001b[3F\u001b[J  a    b\n\n';
    expect(terminalText(painted, terminal)).toBe(painted);
  });

  it('wraps at 80 columns if the terminal size is unknown', () => {
    const words = 'word '.repeat(30).trim();
    const lines = terminalText(words, { isTTY: true, columns: 0 }).split('\n');

    expect(lines.map((line) => line.length)).toEqual([74, 76]);
  });
});
