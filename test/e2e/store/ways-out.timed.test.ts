import { afterAll, it } from 'vitest';
import { checkWayOut, Images, SHAPES, WAYS } from '../../support/full-disk/ways-out.js';

const images = new Images();
afterAll(() => images.clear());

// `npm run test:soak` has the whole table.
it.each([
  ['drop', 'long keys'],
  ['join', 'values of 520 bytes'],
] as const)(
  'a %s brings writes back to a full disk with %s',
  { timeout: 600_000 },
  async (way, shape) => {
    await checkWayOut(WAYS[way], SHAPES[shape], images);
  },
);
