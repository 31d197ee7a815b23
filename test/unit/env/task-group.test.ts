import { beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { pause } from '../../../src/env/pause.js';
import { TaskGroup } from '../../../src/env/task-group.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';

let scheduler: Scheduler;
let tasks: TaskGroup;
let times: number[];

const note = (): void => void times.push(scheduler.nowMs());
const failure = new KvError('KV_OVERLOADED', 'busy');

beforeEach(() => {
  scheduler = new Scheduler(eachTurn);
  tasks = new TaskGroup(scheduler);
  times = [];
});

describe('a loop', () => {
  it('rests from the end of each turn, so that turns never overlap', async () => {
    const turn = (): Promise<void> => pause(scheduler, 30).then(note);
    tasks.repeat('slow', { turn, firstMs: 5, restMs: 10 });
    await scheduler.advance(120);
    expect(times).toEqual([35, 75, 115]);
  });

  it('reports a failed turn and goes on, but reports none while it stops', async () => {
    tasks.repeat('failing', {
      turn: () => pause(scheduler, 10).then(() => Promise.reject(failure)),
      restMs: (outcome) => (outcome === failure ? 100 : 1),
      onError: note,
    });
    await scheduler.advance(225);
    await scheduler.settle(tasks.stop(), 10);
    expect(times).toEqual([10, 120]);
  });
});

describe('stopping a group', () => {
  it('cancels its timers and pauses, and starts no later ones', async () => {
    tasks.every(10, note);
    tasks.after(50, note);
    tasks.repeat('resting', { turn: async () => note(), firstMs: 50, restMs: 1 });
    await scheduler.advance(25);
    await scheduler.settle(tasks.stop(), 0);
    tasks.every(10, note);
    tasks.repeat('late', { turn: async () => note(), restMs: 1 });
    await scheduler.advance(100);
    expect(times).toEqual([10, 20]);
  });

  it('waits for its tasks, and for those that they start', async () => {
    tasks.spawn('first', async () => {
      await pause(scheduler, 10);
      tasks.spawn('second', () => pause(scheduler, 10));
    });
    expect(tasks.running()).toEqual(['first']);
    await scheduler.settle(tasks.stop(), 100);
    expect([scheduler.nowMs(), tasks.running()]).toEqual([20, []]);
  });

  it('leaves the error of tracked work to its caller', async () => {
    const work = pause(scheduler, 10).then(() => Promise.reject(failure));
    const caught = tasks.track('request', work).catch((error: unknown) => error);
    await scheduler.settle(tasks.stop(), 100);
    expect(await caught).toBe(failure);
  });

  it('stops its children and waits for them, but not its parent', async () => {
    const [early, late] = [new TaskGroup(scheduler, tasks), new TaskGroup(scheduler, tasks)];
    late.spawn('saving', () => late.pause(1_000).then(() => pause(scheduler, 10)));
    await scheduler.settle(early.stop(), 0);
    expect([tasks.isStopping(), tasks.running()]).toEqual([false, ['saving']]);
    await scheduler.settle(tasks.stop(), 100);
    expect(scheduler.nowMs()).toBe(10);
    expect(new TaskGroup(scheduler, tasks).isStopping()).toBe(true);
  });
});
