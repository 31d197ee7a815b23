import { expect, it } from 'vitest';
import { assert } from '../../../src/stdx/assert.js';
import { makeTheme } from '../../../src/tui/terminal/theme.js';
import { FAILURES } from '../../support/latency/figures.js';
import { seasoned } from './states.js';
import { frame, plain } from './themes.js';

it.each([
  [60, 15],
  [80, 24],
  [120, 40],
] as const)('the overview begins with the failures in %ix%i', (columns, rows) => {
  const { state } = seasoned([columns, rows], 'overview', { nodes: 3, second: 0 });
  const { tick } = state.facts;
  assert(tick !== undefined, 'the dashboard has a snapshot');
  const facts = { ...state.facts, tick: { ...tick, status: { ...tick.status, ...FAILURES } } };
  const lines = frame({ ...state, facts }, makeTheme({ color: false, ascii: true })).map(plain);
  expect(lines).toHaveLength(rows);
  expect(lines.join('\n')).toMatch(
    /50\.0% of attempts fail \(892\/s[^]*KV_UNAVAILABLE[^]*3 nodes:/,
  );
  expect(lines.join('\n')).toMatch(/n3 +up/);
});
