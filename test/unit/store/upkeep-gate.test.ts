import { beforeEach, expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import type { LogUpkeep } from '../../../src/env/storage.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import type { PendingSwap } from '../../../src/store/mutation.js';
import { UpkeepGate } from '../../../src/store/upkeep-gate.js';

let scheduler: Scheduler;
let gate: UpkeepGate;
let isOpen: boolean;
let outcomes: string[];

beforeEach(() => {
  scheduler = new Scheduler(eachTurn);
  isOpen = false;
  outcomes = [];
  gate = new UpkeepGate({
    clock: new SimProcess('n1', scheduler),
    storage: { logUpkeep: () => ({ admitsUpkeep: () => isOpen }) as LogUpkeep },
    writer: { queueBytes: 0, enqueue: ({ done }) => done({ kind: 'written' }) },
  });
});

function swap(expected: PendingSwap['expected']): void {
  const empty = { by: undefined, refuses: undefined, deadlineMs: undefined, sizeBytes: 64 };
  const done: PendingSwap['done'] = ({ kind }) => void outcomes.push(kind);
  gate.pass({ kind: 'swap', dataKey: Uint8Array.of(1), expected, done, ...empty });
}

it('holds a removal for its turn, but not the healing of a corrupt record', async () => {
  swap('any');
  swap('corrupt');
  await scheduler.advance(1_000);
  expect(outcomes).toEqual(['written']);
  isOpen = true;
  await scheduler.advance(100);
  expect(outcomes).toEqual(['written', 'written']);
});

it('answers upkeep that has waited too long, or when the store closes', async () => {
  swap('any');
  await scheduler.advance(STORE_LIMITS.backgroundSwapMs + 100);
  swap('any');
  gate.close();
  expect(outcomes).toEqual(['overloaded', 'failed']);
});
