import { expect, it } from 'vitest';
import { makeTheme } from '../../../src/tui/terminal/theme.js';
import { seasoned } from './states.js';
import { frame, plain } from './themes.js';

const theme = makeTheme({ color: false, ascii: true });

it('a node in maintenance has its own marker, whether it is up or down', () => {
  const bench = seasoned([80, 24], 'overview', {
    nodes: 4,
    second: 0,
    maintained: ['n2', 'n3'],
    states: { n3: ['down', 20], n4: ['down', 20] },
  });
  const lines = frame(bench.state, theme).map(plain);
  const rows = ['n2', 'n3', 'n4'].map((name) =>
    lines.find((line) => line.slice(3, 5) === name)?.slice(1, 20),
  );
  expect(rows).toEqual([
    expect.stringMatching(/^~ n2 +maintenance/),
    expect.stringMatching(/^~ n3 +down 2\ds/),
    expect.stringMatching(/^x n4 +down 2\ds/),
  ]);
});
