import { WORK, type WorkClass } from '../../core/pace-limits.js';
import type { NodeEnv } from '../../env/env.js';
import { WorkScheduler, type Budget } from '../../env/work-scheduler.js';

/** Adds the scheduler of background work to a node's environment, and registers its metrics. */
export function withScheduler(env: NodeEnv, budget: () => Budget | undefined): NodeEnv {
  const background = new WorkScheduler({ budget, ...env });
  const byClass = (name: string, help: string, read: (work: WorkClass) => number): void =>
    env.metrics.seriesFrom({ name, help, labelNames: ['work'] }, () =>
      (Object.keys(WORK) as WorkClass[]).map((work) => ({ labels: [work], value: read(work) })),
    );
  byClass(
    'kv_background_thread_seconds_total',
    "The main thread's time that each class of background work has taken.",
    (work) => background.spentMs(work) / 1000,
  );
  byClass(
    'kv_background_share',
    'The share of the time that each class of background work may take now. 1 without clients.',
    (work) => background.shareOf(work),
  );
  byClass(
    'kv_background_turns_total',
    'Turns that background work has had beside clients.',
    (work) => background.turnsOf(work).taken,
  );
  byClass(
    'kv_background_waiting',
    'Steps of background work that wait for a turn.',
    (work) => background.turnsOf(work).waiting,
  );
  return { ...env, background };
}
