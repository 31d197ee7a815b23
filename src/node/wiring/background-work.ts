import { WORK_CLASSES, type WorkClass } from '../../core/pace-limits.js';
import type { Metrics } from '../../env/metrics.js';
import type { MeasuredEnv } from '../../measures/thread-sampler.js';
import type { ClientLoadMonitor } from '../../pacing/client-load-monitor.js';
import { WorkScheduler } from '../../pacing/work-scheduler.js';

/** Adds the scheduler of background work to a node's environment, and registers its metrics. */
export function withScheduler(
  env: MeasuredEnv,
  monitor: () => ClientLoadMonitor | undefined,
): MeasuredEnv {
  const background = new WorkScheduler({
    budget: () => monitor()?.budget(),
    targetMs: () => monitor()?.targetMs() ?? 0,
    ...env,
  });
  const labelNames = ['work'];
  const byClass = (
    spec: Parameters<Metrics['seriesFrom']>[0],
    read: (work: WorkClass) => number,
  ): void =>
    env.metrics.seriesFrom(spec, () =>
      WORK_CLASSES.map((work) => ({ labels: [work], value: read(work) })),
    );
  byClass(
    {
      name: 'kv_background_thread_seconds_total',
      help: "The main thread's time that each class of background work has taken.",
      labelNames,
    },
    (work) => background.figuresOf(work).spentMs / 1000,
  );
  byClass(
    {
      name: 'kv_background_share',
      help: 'The share of the time that each class of background work may take now. 1 without clients.',
      labelNames,
    },
    (work) => background.shareOf(work),
  );
  byClass(
    {
      name: 'kv_background_turns_total',
      help: 'Turns that background work has had beside clients.',
      labelNames,
    },
    (work) => background.figuresOf(work).turns,
  );
  byClass(
    {
      name: 'kv_background_waiting',
      help: 'Steps of background work that wait for a turn.',
      labelNames,
    },
    (work) => background.figuresOf(work).waiting.size,
  );
  return { ...env, background };
}
