import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { parseScenario } from '../../src/sim/faults/scenario-file.js';
import { brokenRules, runSeed } from '../support/sim/run-seed.js';

/** Enough for prepared disks, brief reports and the closing of links to down peers. */
const NODES = 51;
const SCENARIO = `
nodes ${NODES}
racks 3
minutes 0.8
clients 6
at 5s crash r2 for 30s
at 18s join
every 15s from 2s to 47s status
`;

it('the scenario with 300 nodes is valid', () => {
  const file = new URL('../scenarios/large/dead-rack.txt', import.meta.url);
  const { nodes, faults } = parseScenario(readFileSync(file, 'utf8'));
  expect(nodes).toBe(300);
  expect(faults.filter(({ fault }) => fault.kind === 'crash')).toHaveLength(100);
});

it('a cluster loses a rack, gains a node and reports its status', async () => {
  const report = await runSeed(1, parseScenario(SCENARIO));

  expect(brokenRules(report)).toEqual([]);
  expect(report.faults).toEqual({ crash: NODES / 3, join: 1, status: 4 });
  expect(report.operations.acknowledged).toBeGreaterThan(0.8 * report.operations.total);
  const statuses = report.timeline.filter(({ what }) => what.startsWith('reports status'));
  expect(statuses.at(-1)?.what).toContain(`${NODES + 1} nodes`);
  // A status of 300 nodes must stay below 1 MB.
  expect(report.viewBytes.status / NODES).toBeLessThan(1e6 / 300);
});
