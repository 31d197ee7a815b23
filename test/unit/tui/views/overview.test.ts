import { expect, it } from 'vitest';
import { frame } from '../../../../src/tui/frame.js';
import { plain } from '../../../../src/tui/line.js';
import { fakeTick, SIX_NODES } from '../../../support/tui/fake-cluster.js';
import { Bench } from '../states.js';
import { THEMES } from '../themes.js';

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
