import { describe, expect, it } from 'vitest';
import { highestHeld, holds } from '../../../bench/requests/node-share/ladder.js';
import { isSteady } from '../../../bench/requests/node-share/steady-state.js';
import type { LogFigures } from '../../../src/core/views/log-views.js';

describe('a node', () => {
  it.each([
    { failed: 0, medianWriteP99Ms: 9.9, medianReadP99Ms: 9.9, isHeld: true },
    { failed: 1, medianWriteP99Ms: 5, medianReadP99Ms: 5, isHeld: false },
    { failed: 0, medianWriteP99Ms: 10, medianReadP99Ms: 5, isHeld: false },
    { failed: 0, medianWriteP99Ms: 5, medianReadP99Ms: 10, isHeld: false },
    { failed: 0, medianWriteP99Ms: NaN, medianReadP99Ms: 5, isHeld: false },
  ])('holds a share only without failures and below 10 ms: %j', ({ isHeld, ...attempt }) => {
    expect(holds(attempt)).toBe(isHeld);
  });
});

describe('the search for the highest share', () => {
  const search = async (holding: Readonly<Record<'short' | 'long', readonly number[]>>) => {
    const tried = { short: [] as number[], long: [] as number[] };
    const held = await highestHeld([1, 2, 3, 4, 5, 6], (share, run) => {
      tried[run].push(share);
      return Promise.resolve(holding[run].includes(share));
    });
    return { held, ...tried };
  };

  it('stops climbing after two misses in a row', async () => {
    const found = await search({ short: [1, 2, 5], long: [1, 2, 5] });
    expect(found).toEqual({ held: 2, short: [1, 2, 3, 4], long: [2] });
  });

  it('climbs past single misses', async () => {
    const found = await search({ short: [2, 4, 6], long: [6] });
    expect(found).toEqual({ held: 6, short: [1, 2, 3, 4, 5, 6], long: [6] });
  });

  it('descends share by share until a long run holds', async () => {
    const found = await search({ short: [1, 3, 4], long: [1, 2] });
    expect(found).toMatchObject({ held: 2, long: [4, 3, 2] });
  });

  it('ends with a long run at the lowest share if none holds', async () => {
    const found = await search({ short: [], long: [] });
    expect(found).toEqual({ held: undefined, short: [1, 2], long: [1] });
  });
});

describe("the log's collector", () => {
  const NEEDED_BYTES = 1_000;
  const samplesOf = (garbageShares: readonly number[], freedBytes: number): LogFigures[] =>
    garbageShares.map((share) => ({
      segments: 1,
      bytes: NEEDED_BYTES / (1 - share),
      neededBytes: NEEDED_BYTES,
      writtenBytes: 0,
      indexedBytes: 0,
      movedBytes: 0,
      freedSegments: 0,
      freedBytes,
      stuckSegments: 0,
      stuckBytes: 0,
    }));

  it.each([
    [[0.1, 0.2, 0.27, 0.28], 1_000, true],
    [[0.1, 0.2, 0.27, 0.28], 999, false],
    [[0.1, 0.15, 0.2, 0.28], 1_000, false],
    [[0.28], 1_000, false],
    [[], 1_000, false],
  ])('with garbage of %j and %i of 1,000 bytes freed is steady: %s', (shares, freed, expected) => {
    expect(isSteady(samplesOf(shares, freed))).toBe(expected);
  });
});
