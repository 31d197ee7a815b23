import { describe, expect, it } from 'vitest';
import { makeTheme } from '../../../../src/tui/terminal/theme.js';
import { fakeTick } from '../../../support/tui/fake-cluster.js';
import { MISSED_WRITES, seasoned, type Bench } from '../states.js';
import { frame, plain } from '../themes.js';

const theme = makeTheme({ color: false, ascii: true });
const lines = ({ state }: Bench): readonly string[] => frame(state, theme).map(plain);
const lineOf = (bench: Bench, start: RegExp): string =>
  lines(bench).find((line) => start.test(line)) ?? '';

describe('the hints view', () => {
  it('opens by number, command or tab, and lists the largest backlog first', () => {
    const bench = seasoned([80, 24], 'overview', MISSED_WRITES);
    bench.press('5');
    expect(bench.state.view).toBe('hints');
    const targets = lines(bench).flatMap((line) => /^[> ][x* ] (n\d) /.exec(line)?.[1] ?? []);
    expect(targets.slice(0, 3)).toEqual(['n4', 'n5', 'n6']);
    bench.press('1', ':', ...Array.from('hints'), 'enter');
    expect(bench.state.view).toBe('hints');
    bench.press('4', 'tab');
    expect(bench.state.view).toBe('hints');
  });

  it.each([
    ['state', 'state'],
    ['is', 'state'],
    ['holders', 'holders'],
    ['on', 'holders'],
  ])('accepts :sort %s for the %s column', (name, column) => {
    const bench = seasoned([80, 24], 'hints', MISSED_WRITES);
    bench.press(':', ...Array.from(`sort ${name}`), 'enter');
    expect(bench.state.places.hints.sort).toBe(column);
  });

  it('has room for the pause key in an 80-column footer', () => {
    expect(lines(seasoned([80, 24], 'hints', MISSED_WRITES)).at(-1)).toContain('p pause');
  });

  it('sums the hints of all holders and shows the window that closes first', () => {
    const bench = seasoned([120, 24], 'hints', MISSED_WRITES);
    expect(lineOf(bench, /^. {2}n5 /)).toMatch(
      /n5 +up +1736 +3\.4 MiB +1m34s +2h58m +replaying +5\.0 MiB\/s +n1 n2 n3 n6/,
    );
    expect(lineOf(bench, /^.x n4 /)).toMatch(/down 3h20m .* closed +waiting +- +n1 n2 n3 n5 n6/);
    expect(lineOf(bench, /^. {2}n6 /)).toMatch(/paused +- +n1 n2 n3 n5/);
  });

  it('shows how many repair marks exist and which nodes report them', () => {
    const bench = seasoned([80, 24], 'hints', MISSED_WRITES);
    expect(lineOf(bench, /repair/)).toBe(' ! 13 repair marks   reported by n1 12, n3 1');
    bench.tick(fakeTick({ ...MISSED_WRITES, marks: { n3: 1 } }));
    expect(lineOf(bench, /repair/)).toBe(' ! 1 repair mark   reported by n3 1');
    bench.tick(fakeTick({ ...MISSED_WRITES, marks: {} }));
    expect(lineOf(bench, /repair/)).toBe(' no slot needs repair');
  });

  it('shows the holders for the selected node and suggests a command', () => {
    const bench = seasoned([80, 24], 'hints', MISSED_WRITES);
    bench.press('j', 'j');
    const shown = lines(bench);
    const from = shown.findIndex((line) => line.includes('hints for n6'));
    expect(shown.slice(from + 2, from + 6).map((line) => line.trim().split(/ +/)[0])).toEqual([
      'n1',
      'n2',
      'n3',
      'n5',
    ]);
    expect(lineOf(bench, /try:/)).toBe(' try: kv hints resume n6');
    bench.press('k');
    expect(lineOf(bench, /try:/)).toBe(' try: kv hints replay n5');
    bench.press('k');
    expect(lineOf(bench, /try:/)).toBe(' try: kv node show n4');
  });

  it('reports that no hints are stored and names nodes that did not reply', () => {
    const bench = seasoned([80, 24], 'hints', { nodes: 3, second: 0 });
    expect(lines(bench).join('\n')).toContain('no node stores hints: no missed writes to replay');
    const cluster = { nodes: 3, second: 0, states: { n2: ['down', 9] } } as const;
    const alone = seasoned([80, 24], 'hints', cluster);
    expect(lineOf(alone, /no hints stored/)).toBe(' no hints stored   no reply from n2');
    expect(lines(alone).join('\n')).toContain('no hints on responding nodes');
  });

  it('advances ages between ticks', () => {
    const bench = seasoned([120, 24], 'hints', MISSED_WRITES);
    const oldest = (): string => lineOf(bench, /^. {2}n6 /);
    expect(oldest()).toMatch(/ 33s /);
    bench.wait(1);
    expect(oldest()).toMatch(/ 34s /);
  });

  it('filters by the displayed text', () => {
    const bench = seasoned([80, 24], 'hints', MISSED_WRITES);
    bench.press('/', ...Array.from('paused'), 'enter');
    const targets = (): readonly string[] =>
      lines(bench).filter((line) => /^[> ][x* ] n\d +\w+.* n1 n2/.test(line));
    expect(targets()).toEqual([expect.stringMatching(/ n6 .* paused /)]);
    bench.press('esc', '/', ...Array.from('nobody'), 'enter');
    expect(lines(bench).join('\n')).toContain('no hints match the filter');
  });

  it('opens the target node if it is still a member', () => {
    const bench = seasoned([80, 24], 'hints', MISSED_WRITES);
    bench.press('j', 'enter');
    expect(bench.state).toMatchObject({ view: 'node', node: 'n5' });
    bench.press('esc');
    expect(bench.state.view).toBe('hints');
    const gone = { ...MISSED_WRITES, hints: { n9: { count: 1, bytes: 10, oldestS: 5 } } };
    bench.tick(fakeTick(gone));
    expect(lineOf(bench, /removed/)).toMatch(/^>- 000000005eed0008/);
    bench.press('enter');
    expect(bench.state.view).toBe('hints');
  });
});

describe('the hints column of the overview', () => {
  it('counts the hints for each node and is hidden when there are none', () => {
    const bench = seasoned([80, 24], 'overview', MISSED_WRITES);
    expect(lineOf(bench, /NODE +STATE/)).toMatch(/HINT/);
    expect(lineOf(bench, /^.x n4 /)).toMatch(/61\.8k *$/);
    expect(lineOf(bench, /^. {2}n2 /)).toMatch(/ - *$/);
    bench.tick(fakeTick({ ...MISSED_WRITES, hints: {} }));
    expect(lineOf(bench, /NODE +STATE/)).not.toMatch(/HINT/);
  });
});

describe('a hint action', () => {
  const at = (target: string, size: readonly [number, number] = [80, 24]): Bench => {
    const bench = seasoned(size, 'hints', MISSED_WRITES);
    while (!lineOf(bench, /^>/).includes(target)) bench.press('j');
    return bench;
  };
  const last = (bench: Bench): string => lines(bench).at(-1)?.trimEnd() ?? '';

  it('prompts with the equivalent command and runs only on y', () => {
    const bench = at('n5');
    expect(bench.press('r')).toEqual([]);
    expect(last(bench)).toBe('  kv hints replay n5  y confirm  esc back'.slice(1));
    expect(bench.press('j', 'enter', '5', 'space')).toEqual([]);
    expect(lineOf(bench, /^>/)).toContain('n5');
    expect(bench.press('y')).toEqual([
      { type: 'act', act: { of: 'hints', action: 'replay', target: 'n5' } },
    ]);
    expect(last(bench)).toContain('r replay');
    for (const no of ['esc', 'n', 'q', 'ctrl-c']) {
      expect(bench.press('P', no, 'y')).toEqual([]);
      expect(last(bench)).toContain('P hold back');
    }
  });

  it('toggles between pause and resume', () => {
    expect(at('n5').press('P', 'y')).toMatchObject([{ act: { action: 'pause', target: 'n5' } }]);
    expect(at('n6').press('P', 'y')).toMatchObject([{ act: { action: 'resume', target: 'n6' } }]);
  });

  it('does not replay paused hints or hints for a down node', () => {
    const paused = at('n6');
    expect(paused.press('r', 'y')).toEqual([]);
    expect(last(paused)).toBe(' the hints for n6 are paused: P resumes them');
    const down = at('n4');
    expect(down.press('r', 'y')).toEqual([]);
    expect(last(down)).toBe(' n4 is down: hints replay when it is up');
  });

  it('does nothing without hints', () => {
    const bench = seasoned([80, 24], 'hints', { nodes: 3, second: 0 });
    expect(bench.press('r', 'y', 'P', 'y')).toEqual([]);
  });

  it('takes over r, so only S reverses the sort in this view', () => {
    const bench = at('n5');
    bench.press('S');
    expect(bench.state.places.hints.reverse).toBe(true);
    bench.press('1', 'r');
    expect(bench.state.places.overview.reverse).toBe(true);
  });

  it('keeps the confirmation keys visible on a narrow screen', () => {
    for (const [columns, rows] of [
      [80, 24],
      [60, 15],
    ] as const) {
      const bench = at('n5', [columns, rows]);
      bench.do({
        type: 'confirmation',
        confirmation: { of: 'hints', action: 'replay', target: 'n'.repeat(90) },
      });
      expect(last(bench).length).toBeLessThanOrEqual(columns);
      expect(last(bench)).toMatch(/^ kv hints replay n+.* y confirm {2}esc back$/);
    }
  });
});
