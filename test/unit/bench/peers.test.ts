import { expect, it } from 'vitest';
import { untilCompiled } from '../../../bench/requests/peers/until-compiled.js';

it('warms a store up until its compilers are idle, and no longer', async () => {
  const cores = [1, 0.7, 0.2, 0.05, 0];
  await untilCompiled(() => Promise.resolve(cores.shift() ?? 0));
  expect(cores).toEqual([0]);
});

it('gives no figure for a store whose compilers stay busy', async () => {
  await expect(untilCompiled(() => Promise.resolve(0.5))).rejects.toThrow('still busy');
});
