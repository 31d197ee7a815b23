import type { PlanReport } from '../../core/rebalance/plan-views.js';
import type { TopologyPlan } from '../../core/rebalance/topology-plan.js';
import type { Metrics } from '../../env/metrics.js';

/** The sources of the plan metrics, read on each scrape. */
export interface PlanGauges {
  readonly plan: () => TopologyPlan | undefined;
  readonly report: () => PlanReport | undefined;
  /** Milliseconds without progress, if this node drives the plan. */
  readonly stalledMs: () => number;
  readonly healAfterMs: () => number;
}

const STEPS = { prepare: 1, 'write-both': 2, 'read-new': 3 } as const;

/** Registers the metrics of plans that change the ring. */
export function topologyMetrics(metrics: Metrics, gauges: PlanGauges): void {
  const { plan, report, stalledMs, healAfterMs } = gauges;
  const gauge = (name: string, help: string, read: () => number): void => {
    metrics.gaugeFrom({ name, help }, read);
  };
  gauge(
    'kv_plan_step',
    'Step of the running plan: 1 prepare, 2 write-both, 3 read-new; 0 if there is no plan.',
    () => {
      const step = plan()?.step;
      return step === undefined ? 0 : STEPS[step];
    },
  );
  gauge('kv_plan_healing', '1 while a plan that healing started is running.', () =>
    plan()?.isHealing === true ? 1 : 0,
  );
  gauge(
    'kv_cluster_heal_after_seconds',
    'Time after which a dead machine is removed; 0 if healing is off.',
    () => healAfterMs() / 1000,
  );
  gauge('kv_plan_paused', '1 while the running plan is paused.', () =>
    plan()?.paused === true ? 1 : 0,
  );
  gauge(
    'kv_plan_stalled_seconds',
    'Time since the plan driven by this node last advanced by a step, range or byte.',
    () => stalledMs() / 1000,
  );
  gauge(
    'kv_plan_streams',
    'Groups of ranges that this node is currently moving.',
    () => (report()?.streams.length ?? 0) + (report()?.moreStreams ?? 0),
  );
  gauge(
    'kv_plan_ranges',
    'Parts of ranges assigned to this node in the current plan step, once for each namespace.',
    () => report()?.ranges ?? 0,
  );
  gauge(
    'kv_plan_ranges_done',
    'Those of kv_plan_ranges that this node has completed.',
    () => report()?.rangesDone ?? 0,
  );
  gauge(
    'kv_plan_progress_ratio',
    'Progress of the running plan as far as this node knows, 0 to 1; take the maximum over nodes.',
    () => report()?.progress?.share ?? 0,
  );
  gauge(
    'kv_plan_moved_bytes',
    'Bytes of keys and records that this node has moved for the running plan.',
    () => report()?.movedBytes ?? 0,
  );
}
