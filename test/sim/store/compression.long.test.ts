import { expect, it, vi } from 'vitest';
import { parseScenario } from '../../../src/sim/faults/scenario-file.js';
import { Compression } from '../../../src/store/log/compression.js';
import { Store } from '../../../src/store/store.js';
import { brokenRules, runSeed } from '../../support/sim/run-seed.js';

const { faults } = parseScenario(`
nodes 5
minutes 2
every 2s from 10s to 30s rot n1
at 32s fail-disk n1 on sync for 5s
at 42s fill-disk n2 for 15s
at 60s fail-disk n3 on write for 5s
at 70s crash n4,n5 for 3s
at 80s rot-tail n1 for 3s
at 100s lose-store n1 for 3s
`);

it('disk faults break no rule while values convert both ways', async () => {
  const { mock } = vi.spyOn(Compression.prototype, 'converted');
  expect(brokenRules(await runSeed(1, { faults, compression: true }))).toEqual([]);
  const forms = mock.results.flatMap((one) => (one.type === 'return' ? (one.value ?? []) : []));
  expect(new Set(forms.map(({ original }) => original === undefined)).size).toBe(2);
});

it('ring changes under faults move compressed values as they are, and break no rule', async () => {
  const { mock } = vi.spyOn(Store.prototype, 'applyRun');
  const report = await runSeed(2, { minutes: 2, ringChanges: true, compression: true });
  expect(brokenRules(report)).toEqual([]);
  const moved = mock.calls.flatMap(([records]) => records);
  expect(moved.some(({ compressed }) => compressed !== undefined)).toBe(true);
});
