import { expect, it } from 'vitest';
import { killRounds } from '../../support/processes/kill-rounds.js';

it(
  '200 random kills of one or two nodes lose no acknowledged quorum write',
  { timeout: 3_600_000 },
  async () => {
    await expect(killRounds({ rounds: 200, seed: 7, withinMs: Infinity })).resolves.toBeUndefined();
  },
);
