import { describe, expect, it } from 'vitest';
import { terminalProblem } from '../../../src/tui/terminal-check.js';
import { wantsAscii, wantsColor } from '../../../src/tui/terminal/theme.js';

const tty = { isTTY: true };

describe('terminalProblem', () => {
  it('returns the reason why the dashboard cannot run, if any', () => {
    expect(terminalProblem({ stdin: tty, stdout: tty }, { TERM: 'xterm' })).toBeUndefined();
    expect(terminalProblem({ stdin: {}, stdout: tty }, {})).toBe(
      'standard input is not a terminal',
    );
    expect(terminalProblem({ stdin: tty, stdout: {} }, {})).toBe(
      'standard output is not a terminal',
    );
    expect(terminalProblem({ stdin: tty, stdout: tty }, { TERM: 'dumb' })).toMatch(/TERM is dumb/);
  });
});

describe('the theme', () => {
  it('uses ASCII unless line drawing is known to work', () => {
    expect(wantsAscii({ LANG: 'C.UTF-8', TERM: 'xterm' })).toBe(false);
    expect(wantsAscii({ LANG: 'de_DE.utf8' })).toBe(false);
    expect(wantsAscii({ LANG: 'en_US.UTF-8', LC_ALL: 'C' })).toBe(true);
    expect(wantsAscii({ LANG: 'C.UTF-8', TERM: 'linux' })).toBe(true);
    expect(wantsAscii({})).toBe(true);
  });

  it('respects NO_COLOR and FORCE_COLOR', () => {
    expect(wantsColor({})).toBe(true);
    expect(wantsColor({ NO_COLOR: '1' })).toBe(false);
    expect(wantsColor({ NO_COLOR: '' })).toBe(true);
    expect(wantsColor({ NO_COLOR: '1', FORCE_COLOR: '0' })).toBe(false);
    expect(wantsColor({ FORCE_COLOR: '1' })).toBe(true);
  });
});
