import { expect, it, vi } from 'vitest';
import { Compression } from '../../../src/store/log/compression.js';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';

it('heavy faults break no rule while values convert both ways', { timeout: 180_000 }, async () => {
  const { mock } = vi.spyOn(Compression.prototype, 'converted');
  expect(brokenRules(await runSeed(1, { compression: true }))).toEqual([]);
  const forms = mock.results.flatMap((one) => (one.type === 'return' ? (one.value ?? []) : []));
  expect(new Set(forms.map(({ original }) => original === undefined)).size).toBe(2);
});
