import { describe, expect, it } from 'vitest';
import type { Fault, ScheduledFault } from '../../../../src/sim/faults/fault.js';
import {
  destroysRecords,
  endOf,
  hasDuration,
  lastEndOf,
  machinesOf,
} from '../../../../src/sim/faults/fault-parts.js';
import { formatScenario } from '../../../../src/sim/faults/format-scenario.js';
import {
  faultsEndMs,
  type Intensity,
  randomSchedule,
} from '../../../../src/sim/faults/random-schedule.js';
import { SCENARIO_DEFAULTS } from '../../../../src/sim/faults/scenario.js';
import { parseScenario } from '../../../../src/sim/faults/scenario-file.js';
import { Prng } from '../../../../src/stdx/prng.js';

const NODES = 5;
const CLIENTS = 6;
const SEEDS = 300;
const DAMAGES: readonly Fault['kind'][] = [
  'disk-fail',
  'disk-full',
  'lose-store',
  'rot-tail',
  'rot',
  'rollback',
  'clone',
];
/** Faults that stop the node's process. */
const STOPS: readonly Fault['kind'][] = [
  'crash',
  'restart',
  'disk-fail',
  'disk-full',
  'lose-store',
  'rot-tail',
  'rollback',
  'clone',
];

function schedule(seed: number, intensity: Intensity, minutes = 10): readonly ScheduledFault[] {
  const durationMs = minutes * 60_000;
  return randomSchedule({
    random: new Prng(seed),
    intensity,
    nodes: NODES,
    clients: CLIENTS,
    durationMs,
  });
}

/** Light and heavy runs of ten and two minutes for every seed. */
function* runs(): Generator<{
  readonly name: string;
  readonly minutes: number;
  readonly faults: readonly ScheduledFault[];
}> {
  for (let seed = 1; seed <= SEEDS; seed++)
    for (const intensity of ['light', 'heavy'] as const)
      for (const minutes of [10, 2])
        yield {
          name: `${intensity}, ${minutes} minutes, seed ${seed}`,
          minutes,
          faults: schedule(seed, intensity, minutes),
        };
}

/** All heavy schedules of ten minutes. */
function heavy(): readonly (readonly ScheduledFault[])[] {
  return Array.from({ length: SEEDS }, (_, i) => schedule(i + 1, 'heavy'));
}

function isStopOf(node: string): (one: ScheduledFault) => boolean {
  return ({ fault }) => STOPS.includes(fault.kind) && machinesOf(fault).includes(node);
}

describe('a random schedule', () => {
  it('is determined by the seed', () => {
    for (const intensity of ['light', 'heavy'] as const) {
      expect(schedule(7, intensity)).toEqual(schedule(7, intensity));
      expect(schedule(7, intensity)).not.toEqual(schedule(8, intensity));
    }
  });

  it('is empty at intensity none and draws one random number at every intensity', () => {
    const draws = (['none', 'light', 'heavy'] as const).map((intensity) => {
      let count = 0;
      const random = { nextU32: () => ++count };
      const counts = { nodes: NODES, clients: CLIENTS, durationMs: 600_000 };
      const faults = randomSchedule({ random, intensity, ...counts });
      expect(faults.length === 0).toBe(intensity === 'none');
      return count;
    });
    expect(draws).toEqual([1, 1, 1]);
  });

  it('is sorted, and starts and ends with a fault-free period', () => {
    for (const { name, minutes, faults } of runs()) {
      const endMs = faultsEndMs(minutes * 60_000);
      expect(endMs).toBe(minutes === 10 ? 540_000 : 72_000);
      expect(faults[0]?.atMs ?? 10_000, name).toBeGreaterThanOrEqual(10_000);
      expect(lastEndOf(faults), name).toBeLessThanOrEqual(endMs);
      for (const [i, { atMs }] of faults.entries())
        expect(atMs, name).toBeGreaterThanOrEqual(faults[i - 1]?.atMs ?? 0);
      for (const { atMs, fault } of faults)
        if (fault.kind === 'restart')
          expect(atMs + 10_000 + fault.forMs).toBeLessThanOrEqual(endMs);
    }
  });

  it('can be written to a scenario file and read back', () => {
    for (const { name, minutes, faults } of runs()) {
      const scenario = { ...SCENARIO_DEFAULTS, minutes, faults };
      expect(parseScenario(formatScenario(scenario)), name).toEqual(scenario);
    }
  });

  it('works for any node count, client count and duration', () => {
    for (let nodes = 0; nodes <= 9; nodes++)
      for (const clients of [0, 1, 9])
        for (const durationMs of [1, 1000, 20_000, 179_999, 180_000, 3_600_000]) {
          const random = new Prng(nodes * clients + durationMs);
          const faults = randomSchedule({ random, intensity: 'heavy', nodes, clients, durationMs });
          expect(lastEndOf(faults)).toBeLessThanOrEqual(faultsEndMs(durationMs));
          if (nodes === 0) expect(faults).toEqual([]);
          // A denser schedule would not produce a useful history.
          expect(faults.length).toBeLessThan(20 + durationMs / 1000);
        }
  });

  it('has one harmless fault at a time at light intensity', () => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      const faults = schedule(seed, 'light');
      for (const [i, one] of faults.entries()) {
        expect(['crash', 'restart', 'pause', 'network']).toContain(one.fault.kind);
        if (one.fault.kind === 'network') expect(one.fault.loss).toBeLessThanOrEqual(0.02);
        if (one.fault.kind === 'pause') expect(one.fault.forMs).toBeLessThanOrEqual(3_000);
        const before = faults[i - 1];
        if (before !== undefined) expect(one.atMs).toBeGreaterThan(endOf(before));
      }
      expect(faults.length).toBeGreaterThan(4);
    }
  });

  it('has a fault about every 8 to 15 s at heavy intensity, except around rollbacks and clones', () => {
    const all = heavy();
    const busy = all.filter((faults) => !faults.some(isImpostor));
    expect(busy.length).toBeGreaterThan(10);
    for (const faults of busy)
      for (const [i, { atMs }] of faults.entries())
        if (i > 0) expect(atMs - (faults[i - 1]?.atMs ?? 0)).toBeLessThanOrEqual(18_000);
    for (const faults of all)
      expect(new Set(faults.map(({ atMs }) => atMs)).size).toBeGreaterThan(20);
  });
});

function isImpostor({ fault }: ScheduledFault): boolean {
  return fault.kind === 'rollback' || fault.kind === 'clone';
}

describe('a heavy schedule keeps the guarantees checkable:', () => {
  it('a damaged node has time to recover before the next is damaged', () => {
    for (const faults of heavy()) {
      const damages = faults.filter(({ fault }) => DAMAGES.includes(fault.kind));
      for (const [i, one] of damages.entries()) {
        const next = damages[i + 1];
        const healMs = destroysRecords(one) ? 60_000 : 20_000;
        if (next !== undefined) expect(next.atMs).toBeGreaterThanOrEqual(endOf(one) + healMs);
      }
    }
  });

  it('at most one node gets corrupt records in a run', () => {
    for (const faults of heavy()) {
      const corrupt = faults.filter(destroysRecords);
      const nodes = corrupt.flatMap(({ fault }) => machinesOf(fault));
      expect(new Set(nodes).size).toBeLessThanOrEqual(1);
    }
  });

  it('a rollback image is at least 20 s old, and the node has been up since', () => {
    for (const faults of heavy())
      for (const { atMs, fault } of faults) {
        if (fault.kind !== 'rollback') continue;
        expect(fault.ageMs).toBeGreaterThanOrEqual(20_000);
        const stops = faults.filter(isStopOf(fault.node)).filter((stop) => stop.atMs < atMs);
        for (const stop of stops) expect(endOf(stop)).toBeLessThanOrEqual(atMs - fault.ageMs);
      }
  });

  it('only clock faults and one long outage occur near the start of a rollback or clone', () => {
    for (const faults of heavy())
      for (const one of faults.filter(isImpostor)) {
        const others = faults.filter(({ fault }) => !fault.kind.startsWith('clock'));
        const near = others.filter(
          (other) =>
            other !== one && endOf(other) > one.atMs - 10_000 && other.atMs < one.atMs + 10_000,
        );
        const absent = near.find(
          ({ atMs, fault }) => fault.kind === 'crash' && atMs < one.atMs - 20_000,
        );
        expect(near.filter((other) => other !== absent)).toEqual([]);
      }
  });

  it('a stopped node is not stopped again before it restarts', () => {
    for (const faults of heavy())
      for (let n = 1; n <= NODES; n++) {
        const stops = faults.filter(isStopOf(`n${n}`));
        for (const [i, { atMs }] of stops.entries()) {
          const before = stops[i - 1];
          if (before !== undefined) expect(atMs).toBeGreaterThanOrEqual(endOf(before));
        }
      }
  });

  it('clocks are seconds or whole hours off, in some runs most of them, and all are restored', () => {
    const farNodes = heavy().map((faults) => {
      const offMs = new Map<string, number>();
      const far = new Set<string>();
      for (const { fault } of faults) {
        if (fault.kind !== 'clock-jump') continue;
        const { machine, byMs } = fault;
        offMs.set(machine, (offMs.get(machine) ?? 0) + byMs);
        const size = Math.abs(byMs);
        if (size % 3_600_000 === 0) far.add(machine);
        else if (machine.startsWith('n')) expect(size).toBeLessThanOrEqual(4_000);
        else if (size !== 30_000) expect(size).toBeLessThanOrEqual(5_000);
      }
      expect([...offMs.values()].every((ms) => ms === 0)).toBe(true);
      return far.size;
    });
    expect(farNodes.every((count) => count <= 1 || count > NODES / 2)).toBe(true);
    expect(Math.max(...farNodes)).toBeGreaterThanOrEqual(NODES);
  });

  it('drift is at most 500 ppm and always ends', () => {
    for (const faults of heavy()) {
      const drift = new Map<string, number>();
      for (const { fault } of faults) {
        if (fault.kind !== 'clock-drift') continue;
        expect(Math.abs(fault.partsPerMillion)).toBeLessThanOrEqual(500);
        drift.set(fault.machine, fault.partsPerMillion);
      }
      expect([...drift.values()].every((ppm) => ppm === 0)).toBe(true);
    }
  });
});

describe('across seeds, heavy schedules include', () => {
  const all = heavy();

  /** Whether any schedule has a fault that passes `test`. */
  function some(
    test: (one: ScheduledFault, faults: readonly ScheduledFault[]) => boolean,
  ): boolean {
    return all.some((faults) => faults.some((one) => test(one, faults)));
  }

  it('every kind of fault', () => {
    const kinds = new Set(all.flatMap((faults) => faults.map(({ fault }) => fault.kind)));
    expect([...kinds].sort()).toEqual([
      'clock-drift',
      'clock-jump',
      'clog',
      'clone',
      'crash',
      'disk-fail',
      'disk-full',
      'disk-hang',
      'disk-slow',
      'lose-store',
      'network',
      'partition',
      'pause',
      'reset',
      'restart',
      'rollback',
      'rot',
      'rot-tail',
    ]);
  });

  it('a simultaneous power loss on all nodes', () => {
    const down = (faults: readonly ScheduledFault[], atMs: number): number =>
      faults.filter((one) => one.fault.kind === 'crash' && one.atMs <= atMs && endOf(one) > atMs)
        .length;
    expect(some((one, faults) => down(faults, one.atMs) === NODES)).toBe(true);
  });

  it('a crash while a node is restarting', () => {
    const soonAfter = (one: ScheduledFault, before: ScheduledFault): boolean =>
      before !== one && one.atMs >= endOf(before) && one.atMs < endOf(before) + 500;
    expect(
      some(
        (one, faults) =>
          one.fault.kind === 'crash' &&
          faults.filter(isStopOf(one.fault.node)).some((before) => soonAfter(one, before)),
      ),
    ).toBe(true);
  });

  it('node and client pauses that outlast failure detection', () => {
    const isPause = ({ fault }: ScheduledFault, letter: string): boolean =>
      fault.kind === 'pause' && fault.forMs > 6_000 && fault.machine.startsWith(letter);
    expect(some((one) => isPause(one, 'n'))).toBe(true);
    expect(some((one) => isPause(one, 'c'))).toBe(true);
  });

  it('one-way, three-way and bridged partitions, with and without clients', () => {
    const shapes = all.flat().flatMap(({ fault }) => (fault.kind === 'partition' ? [fault] : []));
    const nodesOf = (shape: Fault): number =>
      machinesOf(shape).filter((name) => name.startsWith('n')).length;
    expect(shapes.some(({ direction }) => direction === 'one-way')).toBe(true);
    expect(shapes.some(({ sides }) => sides.length === 3)).toBe(true);
    expect(shapes.some((shape) => nodesOf(shape) === NODES - 1)).toBe(true);
    expect(shapes.some(({ sides }) => sides.flat().includes('c1'))).toBe(true);
    expect(shapes.some(({ sides }) => sides.flat().length === NODES)).toBe(true);
  });

  it('links that unclog in a different order than they clogged', () => {
    expect(
      some((one, faults) =>
        faults.some(
          (other) =>
            one.fault.kind === 'clog' &&
            other.fault.kind === 'clog' &&
            one.atMs < other.atMs &&
            endOf(other) < endOf(one),
        ),
      ),
    ).toBe(true);
  });

  it("a crash while another node's data is damaged", () => {
    const isDamaged = ({ fault }: ScheduledFault): boolean =>
      DAMAGES.includes(fault.kind) && hasDuration(fault);
    expect(
      some(
        (one, faults) =>
          one.fault.kind === 'crash' &&
          faults.some((two) => isDamaged(two) && two.atMs < one.atMs && one.atMs < endOf(two)),
      ),
    ).toBe(true);
  });
});
