import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import type { Scenario } from '../../../src/sim/faults/scenario.js';
import { parseScenario } from '../../../src/sim/faults/scenario-file.js';
import { brokenRules, runSeed } from './run-seed.js';

const FOLDER = fileURLToPath(new URL('../../scenarios/', import.meta.url));
const MINUTE_MS = 60_000;

/**
 * Defines a test for each named scenario, which runs until `afterMs` after its last fault or to its
 * end.
 */
export function playScenarios(afterMs: number): void {
  const files = readdirSync(FOLDER).filter((name) => name.endsWith('.txt'));
  it.each(files)('break no rule: %s', async (file) => {
    const scenario = parseScenario(readFileSync(`${FOLDER}${file}`, 'utf8'));
    const minutes = Math.min(scenario.minutes, (lastFaultMs(scenario) + afterMs) / MINUTE_MS);
    const report = await runSeed(1, { ...scenario, minutes });
    expect(brokenRules(report)).toEqual([]);
    const struck = Object.values(report.faults).reduce((sum, count) => sum + count, 0);
    expect(struck).toBe(scenario.faults.length);
  });
}

/** Returns the time at which the last fault ends. */
function lastFaultMs({ faults }: Scenario): number {
  const ends = faults.map(({ atMs, fault }) => atMs + ('forMs' in fault ? fault.forMs : 0));
  return Math.max(...ends);
}
