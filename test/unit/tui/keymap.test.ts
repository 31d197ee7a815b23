import { describe, expect, it } from 'vitest';
import { globalBindings } from '../../../src/tui/input/global-bindings.js';
import { keystrokesOf } from '../../../src/tui/input/keystrokes.js';
import { completions } from '../../../src/tui/input/prompt.js';
import { makeTheme } from '../../../src/tui/terminal/theme.js';
import { VIEW_BINDINGS } from '../../../src/tui/input/view-bindings.js';
import { Bench, seasoned } from './states.js';
import { frame, plain } from './themes.js';

const theme = makeTheme({ color: false, ascii: true });
const lastLine = ({ state }: Bench): string => plain(frame(state, theme).at(-1) ?? '');

describe('keystrokes', () => {
  it('are split when several arrive in one chunk', () => {
    expect(keystrokesOf('/n1\r')).toEqual(['/', 'n', '1', 'enter']);
    expect(keystrokesOf('a b\x7f\x13')).toEqual(['a', 'space', 'b', 'backspace', 'ctrl-s']);
    expect(keystrokesOf('数é')).toEqual(['数', 'é']);
  });

  it('have names for special keys', () => {
    expect(keystrokesOf('\x1b[A\x1bOB\x1b[1;5C\x1b[Z\x1b[3~\x1b[[5~\x04[\x1b').join(' ')).toBe(
      'up down right shift-tab backspace pgup ctrl-d [ esc',
    );
  });

  it.each([
    '[<0;12;5M',
    'q',
    '[1;5Q',
    'O5Q',
    'Oq',
    '?q',
    '[001q',
    '[[A',
    '[23$',
    '[23^',
    ']0;q\x07',
  ])('exclude all of the sequence ESC %j, and nothing after it', (rest) => {
    expect(keystrokesOf(`\x1b${rest}j`)).toEqual(['j']);
  });
});

describe('bindings', () => {
  it('give each stroke one meaning in a view', () => {
    const { state } = new Bench(80, 24);
    for (const bindings of [...Object.values(VIEW_BINDINGS), globalBindings(state)]) {
      const keystrokes = bindings.flatMap((binding) => binding.keystrokes);
      expect(new Set(keystrokes).size).toBe(keystrokes.length);
    }
  });

  it('do nothing destructive', () => {
    const bench = seasoned([80, 24], 'overview');
    const effects = Array.from('dDRrPxLm').flatMap((keystroke) => bench.press(keystroke));
    expect(effects).toEqual([]);
  });

  it('return effects for actions outside the state', () => {
    const bench = seasoned([80, 24], 'overview');
    expect(bench.press('j', 'c')).toEqual([{ type: 'copy', text: 'n2' }]);
    expect(bench.press('V')).toEqual([{ type: 'view-from', name: 'n2' }]);
    expect(bench.press('+')).toEqual([{ type: 'set-interval', intervalMs: 1250 }]);
    expect(bench.press('_')).toEqual([{ type: 'set-interval', intervalMs: 750 }]);
    expect(bench.press('ctrl-s', 'ctrl-l', 'ctrl-r', 'ctrl-z', 'ctrl-c')).toEqual([
      { type: 'save' },
      { type: 'repaint' },
      { type: 'refetch' },
      { type: 'suspend' },
      { type: 'quit' },
    ]);
  });
});

describe('the prompt', () => {
  it('receives keys before the view does', () => {
    const bench = seasoned([80, 24], 'overview');
    bench.press(':', 'q');
    expect(lastLine(bench)).toBe(' :q   quit');
    expect(bench.press('esc')).toEqual([]);
    expect(bench.state.prompt).toBeUndefined();
  });

  it('runs full and abbreviated commands', () => {
    const bench = seasoned([80, 24], 'overview');
    const run = (line: string): readonly unknown[] =>
      bench.press(':', ...keystrokesOf(line), 'enter');
    run('ring');
    expect(bench.state.view).toBe('ring');
    run('node n3');
    expect(bench.state).toMatchObject({ view: 'node', node: 'n3' });
    run('mat');
    expect(bench.state).toMatchObject({ view: 'gossip', matrix: true });
    expect(run('view n2')).toEqual([{ type: 'view-from', name: 'n2' }]);
    expect(run('key user:1042 x')).toEqual([{ type: 'look-up', key: 'user:1042 x' }]);
    expect(run('interval 2s')).toEqual([{ type: 'set-interval', intervalMs: 2000 }]);
    run('overview');
    run('sort load');
    expect(bench.state.places.overview).toMatchObject({ sort: 'load', reverse: true });
    expect(run('q')).toEqual([{ type: 'quit' }]);
  });

  it('explains an invalid command', () => {
    const bench = seasoned([80, 24], 'overview');
    const message = (line: string): string => {
      bench.press(':', ...keystrokesOf(line), 'enter');
      return lastLine(bench).trim();
    };
    expect(message('bogus')).toBe('unknown command bogus: ? lists commands');
    expect(message('node n99')).toBe('no node n99');
    expect(message('view')).toBe(':view NAME');
    expect(message('interval soon')).toBe('not a duration: soon');
    expect(message('sort colour')).toMatch(/^sort by: node state rack load/);
  });

  it('supports completion and editing', () => {
    const bench = seasoned([80, 24], 'overview');
    bench.press(':', 'n', 'tab');
    expect(bench.state.prompt?.text).toBe('node ');
    bench.press('n');
    expect(bench.state.prompt && completions(bench.state, bench.state.prompt)).toHaveLength(6);
    bench.press('backspace', 'ctrl-w', 'r', 'tab', 'enter');
    expect(bench.state.view).toBe('ring');
    bench.press('g', 'a', 'ctrl-u', 'backspace');
    expect(bench.state.prompt).toBeUndefined();
    expect(bench.press('g', 'k', '数', 'enter')).toEqual([{ type: 'look-up', key: 'k数' }]);
  });

  it('shows the end of a line that is longer than the screen', () => {
    const bench = seasoned([80, 24], 'overview');
    bench.press('/', ...Array.from({ length: 100 }, () => 'a'), 'z');
    expect(lastLine(bench)).toMatch(/^ \/~a+z$/);
    expect(lastLine(bench).length).toBeLessThan(80);
  });
});
