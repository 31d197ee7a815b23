import * as clock from './clock-mixes.js';
import * as disk from './disk-mixes.js';
import * as network from './network-mixes.js';
import * as processes from './process-mixes.js';
import type { SchedulePlan } from './schedule-plan.js';

/** A fault pattern that a random schedule can choose. */
export interface Mix {
  /** Relative weights in light and heavy schedules. */
  readonly light: number;
  readonly heavy: number;
  /**
   * Adds the faults at or soon after `atMs`. Returns false and adds nothing if they are not allowed
   * now.
   */
  readonly add: (plan: SchedulePlan, atMs: number) => boolean;
}

/** The patterns of random schedules. Tune fault frequencies here. */
export const MIXES: readonly Mix[] = [
  { light: 3, heavy: 8, add: processes.crashOne },
  { light: 0, heavy: 3, add: processes.crashDuringStart },
  { light: 0, heavy: 3, add: processes.crashSeveral },
  { light: 0, heavy: 1, add: processes.crashAll },
  { light: 3, heavy: 4, add: processes.restartOne },
  { light: 0, heavy: 4, add: processes.pauseLong },
  { light: 2, heavy: 3, add: processes.pauseShort },
  { light: 0, heavy: 2, add: processes.pauseClient },

  { light: 0, heavy: 6, add: network.badNetwork },
  { light: 3, heavy: 0, add: network.slightLoss },
  { light: 0, heavy: 5, add: network.splitNodes },
  { light: 0, heavy: 4, add: network.isolateOne },
  { light: 0, heavy: 4, add: network.cutOneWay },
  { light: 0, heavy: 2, add: network.bridgeNodes },
  { light: 0, heavy: 3, add: network.flapOne },
  { light: 0, heavy: 3, add: network.swizzle },
  { light: 0, heavy: 3, add: network.clogLinks },
  { light: 0, heavy: 3, add: network.resetLinks },

  { light: 0, heavy: 3, add: clock.nodeClockOff },
  { light: 0, heavy: 1, add: clock.nodeClockHourAhead },
  { light: 0, heavy: 3, add: clock.clientClockOff },
  { light: 0, heavy: 1, add: clock.clientClockFarOff },
  { light: 0, heavy: 2, add: clock.clockDrifts },

  { light: 0, heavy: 4, add: disk.slowDisk },
  { light: 0, heavy: 2, add: disk.failDisk },
  { light: 0, heavy: 2, add: disk.fillDisk },
  { light: 0, heavy: 2, add: disk.rotRecord },
  { light: 0, heavy: 3, add: disk.loseData },
  { light: 0, heavy: 1, add: disk.rollBack },
  { light: 0, heavy: 1, add: disk.rollBackUnwitnessed },
  { light: 0, heavy: 2, add: disk.cloneNode },
];
