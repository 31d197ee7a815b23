import { expect, it } from 'vitest';
import { fakeTick, SIX_NODES } from '../../../support/tui/fake-cluster.js';
import { Bench } from '../states.js';
import { frame, plain, THEMES } from '../themes.js';

it('the overview lists the largest namespaces that fit', () => {
  const tick = fakeTick(SIX_NODES);
  const namespaces = [0, 1, 2, 3, 4].map((n) => ({
    name: `space${n}`,
    keys: n * 10_000,
    bytes: n * 1024 ** 2,
  }));
  const { state } = new Bench(80, 24).tick({
    ...tick,
    status: { ...tick.status, usage: { namespaces } },
  });
  expect(frame(state, THEMES.mono).map(plain).join('\n')).toContain(
    'data space4 ~40.0k keys 4.0 MiB   space3 ~30.0k keys 3.0 MiB   and 2 more',
  );
});

it('the overview says when healing will act', () => {
  const tick = fakeTick(SIX_NODES);
  const message = 'will remove host m4 (n4) in 27m';
  const healing = { afterMs: 1_800_000, state: 'waiting', nodes: ['n4'], message };
  const { state } = new Bench(80, 24).tick({ ...tick, status: { ...tick.status, healing } });
  expect(frame(state, THEMES.mono).map(plain).join('\n')).toContain(`after 30m: ${message}`);
});
