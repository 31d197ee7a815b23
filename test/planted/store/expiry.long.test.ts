import { describe, it } from 'vitest';
import { Draft } from '../../../src/node/serial/paxos/draft.js';
import type { ScheduledFault } from '../../../src/sim/faults/fault.js';
import { ExpiryClock } from '../../../src/store/expiry-clock.js';
import { DurableHlc } from '../../../src/store/hlc-service.js';
import { both, expectCaught, inMethod } from '../../support/sim/find-violation.js';

const HUNT = { seeds: 3, nodes: 3, minutes: 0.4 } as const;
const NODES = ['n1', 'n2', 'n3'];

const FAST_CLIENT: readonly ScheduledFault[] = [
  { atMs: 3_000, fault: { kind: 'clock-jump', machine: 'c1', byMs: 8_000 } },
];
/** With this many, it takes no chosen seed to read an expiring value just after a restart. */
const CRASHES = Array.from({ length: 11 }, (_, i): ScheduledFault => ({
  atMs: 4_000 * (i + 1),
  fault: { kind: 'crash', node: NODES[i % 3]!, forMs: 100, underWay: 'lost' },
}));
/** All clocks jump ahead together, and back soon after. */
const SWINGS = [10_000, 19_000, 28_000, 37_000]
  .flatMap((atMs) =>
    NODES.flatMap((machine): ScheduledFault[] => [
      { atMs, fault: { kind: 'clock-jump', machine, byMs: 9_000 } },
      { atMs: atMs + 3_000, fault: { kind: 'clock-jump', machine, byMs: -9_000 } },
    ]),
  )
  .sort((a, b) => a.atMs - b.atMs);

/** Expires values by the last reading of a hybrid clock. */
function byHybridClock(): () => void {
  let hybridMs = 0;
  return both(
    inMethod(
      DurableHlc.prototype,
      'read',
      (right) =>
        function (this: DurableHlc) {
          const stamp = right.call(this);
          hybridMs = stamp.ms;
          return stamp;
        },
    ),
    inMethod(ExpiryClock.prototype, 'earliestMs', () => () => hybridMs),
  )();
}

describe('the simulator catches an early expiry when the hybrid clock decides', () => {
  const hunt = { ...HUNT, plant: byHybridClock, rule: 'expired-early' } as const;

  it('and a client is fast', async () => {
    await expectCaught({ ...hunt, faults: FAST_CLIENT });
  });

  it.each(['serial', 'siblings'] as const)('and a node restarts, in %s mode', async (mode) => {
    await expectCaught({ ...hunt, mode, minutes: 0.8, clients: 12, faults: CRASHES });
  });
});

describe('the simulator catches a value that comes back with the clocks when', () => {
  it('replicas keep no expiry watermark', async () => {
    const plant = both(
      inMethod(ExpiryClock.prototype, 'raiseWatermark', () => () => Promise.resolve(undefined)),
      inMethod(
        ExpiryClock.prototype,
        'watermarkMs',
        (right) =>
          function (this: ExpiryClock) {
            return Math.max(right.call(this), this.earliestMs());
          },
      ),
    );
    await expectCaught({
      ...HUNT,
      minutes: 0.8,
      clients: 12,
      plant,
      rule: 'read-went-back',
      faults: SWINGS,
    });
  });
});

describe('after all clocks were an hour ahead, the simulator catches', () => {
  const faults = [3_600_000, -3_600_000].flatMap((byMs, i) =>
    NODES.map((machine): ScheduledFault => ({
      atMs: 15_000 * (i + 1),
      fault: { kind: 'clock-jump', machine, byMs },
    })),
  );
  const hunt = { ...HUNT, minutes: 0.8, clients: 12, faults };

  it('an expiry watermark that never falls', async () => {
    const plant = inMethod(ExpiryClock.prototype, 'observe', () => (ms) => ms);
    await expectCaught({ ...hunt, plant, rule: 'expired-early' });
  });

  it('versions that wait for the wrong time', async () => {
    const plant = inMethod(
      DurableHlc.prototype,
      'versionMs',
      () =>
        function (this: DurableHlc) {
          return this.ownMs();
        },
    );
    await expectCaught({ ...hunt, plant, rule: 'clock-stuck' });
  });
});

it('the simulator catches a repeat that is not marked', async () => {
  const plant = inMethod(
    Draft.prototype,
    'run',
    (right) =>
      function (this: Draft, ...args) {
        const effect = right.apply(this, args);
        return effect.kind === 'written' ? { ...effect, isRepeat: false } : effect;
      },
  );
  await expectCaught({ ...HUNT, mode: 'serial', plant, rule: 'wrong-repeat-mark', faults: 'none' });
});
