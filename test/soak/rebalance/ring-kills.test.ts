import { expect, it } from 'vitest';
import { ringKills } from './ring-kills.js';

it(
  'growing from three nodes to five and back under load and kills loses no writes and fails no requests',
  { timeout: 1_800_000 },
  async () => {
    const plan = { values: 6_000, valueBytes: 4_096, between: 300 };
    await expect(ringKills(plan)).resolves.toBeUndefined();
  },
);
