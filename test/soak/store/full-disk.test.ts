import { describe, it } from 'vitest';
import { checkWayOut, SHAPES, WAYS } from '../../support/full-disk/ways-out.js';

describe.each(Object.entries(WAYS))('%s brings writes back to a full disk', (name, way) => {
  it.each(Object.entries(SHAPES))('with %s', { timeout: 1_200_000 }, async (column, shape) => {
    const { roomyMs, fullMs } = await checkWayOut(way, shape);
    process.stdout.write(
      `${name}, ${column}: ${Math.round(fullMs)} ms, and ${Math.round(roomyMs)} with room\n`,
    );
  });
});
