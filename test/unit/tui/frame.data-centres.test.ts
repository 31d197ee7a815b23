import { expect, it } from 'vitest';
import type { AlertView } from '../../../src/core/views/status-views.js';
import { assert } from '../../../src/stdx/assert.js';
import { makeTheme } from '../../../src/tui/terminal/theme.js';
import { seasoned } from './states.js';
import { frame, plain } from './themes.js';

/** Draws the overview of five nodes, of which the last two are in dc2, 40 ms away. */
function screen(columns: number, alerts: readonly AlertView[] = []): string {
  const { state } = seasoned([columns, 24], 'overview', { nodes: 5, second: 0 });
  const { tick } = state.facts;
  assert(tick !== undefined, 'the dashboard has a snapshot');
  const nodes = tick.status.nodes.map((node, at) =>
    at < 3 ? { ...node, dc: 'dc1' } : { ...node, dc: 'dc2', roundTripMs: 40 },
  );
  const facts = { ...state.facts, tick: { ...tick, status: { ...tick.status, nodes, alerts } } };
  const lines = frame({ ...state, facts }, makeTheme({ color: false, ascii: true }));
  return lines.map(plain).join('\n');
}

it.each([60, 80, 120])('shows data centres and their latency in %i columns', (columns) => {
  expect(screen(columns)).toMatch(/n5 +up +dc2 +40ms/);
  expect(screen(columns)).toContain('dc2 2/2 up, rtt 40ms');
});

it('shows the whole alert of an outage, and still every node', () => {
  const message = `${'word '.repeat(50)}end`;
  const dc = { name: 'dc2', nodes: ['n4', 'n5'] };
  const text = screen(80, [{ severity: 'bad', code: 'KV_NODE_DOWN', message, hints: [], dc }]);
  expect(text).toMatch(/n5 +up[^]*word end/);
});
