import { describe, expect, it } from 'vitest';
import { endOf } from '../../../../src/sim/faults/fault-parts.js';
import type { Fault, ScheduledFault } from '../../../../src/sim/faults/fault.js';
import {
  faultsEndMs,
  randomSchedule,
  type Intensity,
} from '../../../../src/sim/faults/random-schedule.js';
import { Prng } from '../../../../src/stdx/prng.js';

const SEEDS = Array.from({ length: 60 }, (_, i) => i + 1);
const ABSENCES: readonly Fault['kind'][] = ['crash', 'partition', 'clog'];

function schedule(
  seed: number,
  { graceMs, minutes = 10, intensity = 'heavy' }: Options,
): readonly ScheduledFault[] {
  const size = { nodes: 5, clients: 6, durationMs: minutes * 60_000 };
  return randomSchedule({ random: new Prng(seed), intensity, graceMs, ...size });
}

interface Options {
  readonly graceMs: number | undefined;
  readonly minutes?: number;
  readonly intensity?: Intensity;
}

/** Outages and message delays that outlast the grace period. */
function longer(faults: readonly ScheduledFault[], graceMs: number): readonly Fault[] {
  return faults
    .map(({ fault }) => fault)
    .filter((fault) => ABSENCES.includes(fault.kind) && 'forMs' in fault && fault.forMs > graceMs);
}

describe('a random schedule with a grace period of a minute or less', () => {
  it.each([20_000, 30_000, 60_000])('has outages longer than %i ms', (graceMs) => {
    const found = SEEDS.map((seed) => longer(schedule(seed, { graceMs }), graceMs));
    const kinds = found.flat().map(({ kind }) => kind);
    expect(new Set(kinds)).toEqual(new Set(ABSENCES));
    expect(found.filter((some) => some.length > 0).length).toBeGreaterThan(SEEDS.length / 2);
  });

  it('has such outages even in two-minute runs with a 20 s grace period', () => {
    const found = SEEDS.map((seed) => schedule(seed, { graceMs: 20_000, minutes: 2 }));
    expect(found.filter((faults) => longer(faults, 20_000).length > 0).length).toBeGreaterThan(10);
  });

  it('sets client clocks back by about the grace period, then restores them', () => {
    for (const seed of SEEDS) {
      const steps = schedule(seed, { graceMs: 60_000 }).flatMap(({ fault }) =>
        fault.kind === 'clock-jump' && fault.machine.startsWith('c') ? [fault.byMs] : [],
      );
      expect(steps.reduce((sum, byMs) => sum + byMs, 0)).toBe(0);
    }
    const all = SEEDS.flatMap((seed) => schedule(seed, { graceMs: 60_000 }));
    const back = all.filter(({ fault }) => fault.kind === 'clock-jump' && fault.byMs <= -50_000);
    expect(back.length).toBeGreaterThan(10);
  });

  it('rolls disks back to images older than the grace period', () => {
    const all = SEEDS.flatMap((seed) => schedule(seed, { graceMs: 60_000 }));
    expect(all.some(({ fault }) => fault.kind === 'rollback' && fault.ageMs > 90_000)).toBe(true);
  });

  it.each([2, 10])('still ends with a fault-free period in a %i-minute run', (minutes) => {
    for (const seed of SEEDS)
      for (const scheduled of schedule(seed, { graceMs: 20_000, minutes }))
        expect(endOf(scheduled)).toBeLessThanOrEqual(faultsEndMs(minutes * 60_000));
  });

  it('is unchanged at light intensity', () => {
    for (const seed of SEEDS) {
      const faults = schedule(seed, { graceMs: 20_000, intensity: 'light' });
      expect(faults).toEqual(schedule(seed, { graceMs: undefined, intensity: 'light' }));
    }
  });
});

describe('a random schedule with a grace period of days', () => {
  it('equals the schedule with no grace period given', () => {
    for (const seed of SEEDS)
      expect(schedule(seed, { graceMs: 864_000_000 })).toEqual(
        schedule(seed, { graceMs: undefined }),
      );
  });
});
