import type { ScheduledFault } from './fault.js';

/** The content of a scenario file: a simulated cluster and its faults in time order. */
export interface Scenario {
  readonly name: string;
  /** One line, possibly empty. */
  readonly description: string;
  readonly nodes: number;
  /** Nodes go to the hosts in turn. Undefined means a host for each node. */
  readonly hosts?: number | undefined;
  /** Nodes go to the racks in turn. Undefined means one rack. */
  readonly racks?: number | undefined;
  /** Nodes and clients go to the data centres in turn. */
  readonly dcs?: number | undefined;
  /** Duration in virtual minutes, with up to two decimals. */
  readonly minutes: number;
  readonly clients: number;
  /** Tombstone grace period. If undefined, the seed chooses it. */
  readonly graceMs: number | undefined;
  readonly faults: readonly ScheduledFault[];
}

/** Defaults for settings that a scenario file omits. */
export const SCENARIO_DEFAULTS: Scenario = {
  name: 'unnamed',
  description: '',
  nodes: 5,
  minutes: 10,
  clients: 6,
  graceMs: undefined,
  faults: [],
};

/** Upper limits on the size of a scenario. */
export const SCENARIO_LIMITS = {
  nodes: 500,
  racks: 100,
  dcs: 5,
  clients: 100,
  minutes: 24 * 60,
  faults: 10_000,
} as const;

/** A data centre with one node would lose its local writes with one corrupt record. */
export const DC_NODES_MIN = 2;

const MINUTE_MS = 60_000;

/** The scenario's duration in whole virtual milliseconds. */
export function durationOf(scenario: Pick<Scenario, 'minutes'>): number {
  return Math.round(scenario.minutes * MINUTE_MS);
}
