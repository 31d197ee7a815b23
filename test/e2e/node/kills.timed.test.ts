import { expect, it } from 'vitest';
import { killRounds } from '../../support/processes/kill-rounds.js';

it(
  'up to ten random kills of one or two nodes lose no acknowledged quorum write',
  { timeout: 240_000 },
  async () => {
    await expect(killRounds({ rounds: 10, seed: 4, withinMs: 20_000 })).resolves.toBeUndefined();
  },
);
