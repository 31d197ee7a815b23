import { parseScenario } from '../../../src/sim/faults/scenario-file.js';
import type { SimOptions } from '../../../src/sim/run/sim-options.js';

/** A short run with these lines of a scenario. dc1 has n1, n3 and n5, and dc2 has n2, n4 and n6. */
export function twoDcs(...lines: readonly string[]): Partial<Omit<SimOptions, 'seed'>> {
  const text = ['nodes 6', 'dcs 2', 'clients 16', 'minutes 0.25', ...lines].join('\n');
  const { nodes, dcs, clients, minutes, faults } = parseScenario(text);
  return { nodes, dcs, clients, minutes, faults };
}
