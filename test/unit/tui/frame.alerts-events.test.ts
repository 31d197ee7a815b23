import { expect, it } from 'vitest';
import { eventRows } from '../../../src/tui/state/rows.js';
import { fakeEvent, fakeTick } from '../../support/tui/fake-cluster.js';
import { Bench } from './states.js';
import { frame, plain, THEMES } from './themes.js';

it.each([
  [80, 24],
  [160, 48],
])('spare rows at %ix%i go to a long alert, its advice and a long event', (columns, rows) => {
  const long = 'word '.repeat(32);
  const events = [fakeEvent(1, 1, { message: `${long}EVENT-END` })];
  const tick = fakeTick({ nodes: 3, second: 0, states: { n2: ['down', 5] }, events });
  const alerts = tick.status.alerts.map((one) => ({ ...one, message: `${long}ALERT-END` }));
  const bench = new Bench(columns, rows).tick({ ...tick, status: { ...tick.status, alerts } });
  const text = (): string => frame(bench.state, THEMES.mono).map(plain).join('\n');
  expect(text()).toMatch(/ALERT-END[^]*try: kv node show n2[^]*EVENT-END/);
  bench.press('7');
  expect(text()).toContain('EVENT-END');
});

it("a failover repeats no event of the cluster, and keeps each node's own", () => {
  const bench = new Bench(80, 24);
  for (const [i, node] of ['n1', 'n2'].entries()) {
    const events = [
      fakeEvent(1, 90 - i, { node, kind: 'metadata', message: 'epoch 4: n3 joined' }),
      fakeEvent(2, 80 - i, { node, kind: 'store', message: 'the disk is full' }),
      fakeEvent(3, 70 - i, { node, message: `n3 down: silent 6.${i} s` }),
      fakeEvent(4, 60 - i, { node, message: `n3 down: silent 7.${i} s` }),
    ];
    bench.do({ type: 'events', events });
  }
  const shown = eventRows(bench.state).map(({ node, sequence }) => `${node}/${sequence}`);
  expect(shown).toEqual(['n1/4', 'n1/3', 'n2/2', 'n1/2', 'n1/1']);
});
