import { badUsage, KvError } from '../../core/errors.js';
import type { EndedPlan } from '../../core/metadata/cluster-metadata.js';
import { summaryOf } from '../../core/rebalance/describe-plan.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { PlanSummary, PlanView, TopologyView } from '../../core/rebalance/topology-views.js';
import { cleanText } from '../output/show-key.js';

/** Returns the running plan, which must have this id. @throws KvError KV_USAGE, KV_PLAN_REFUSED */
export function planOfJob(view: Pick<TopologyView, 'plan' | 'ended'>, job: string): PlanView {
  const { plan } = view;
  if (plan !== undefined && jobOf(plan) === job) return plan;
  if (plan !== undefined && interruptedOfJob(view, job) !== undefined)
    throw new KvError(
      'KV_PLAN_REFUSED',
      `${job} is interrupted, and resumes when ${jobOf(plan)} ends`,
      {
        hints: [`kv job watch ${jobOf(plan)}`],
      },
    );
  const ended = endedOfJob(view, job);
  if (ended === undefined) throw unknownJob(job);
  const how = ended.end === 'done' ? 'it is done' : 'it was cancelled';
  const changes = cleanText(summaryOf(ended.changes));
  throw badUsage(`${job} is not running: ${how} (${changes})`, {
    hints: ['kv job list'],
  });
}

/** Returns the plan with this id if it is interrupted. */
export function interruptedOfJob(
  { plan }: Pick<TopologyView, 'plan'>,
  job: string,
): PlanSummary | undefined {
  const { interrupted } = plan ?? {};
  return interrupted !== undefined && jobOf(interrupted) === job ? interrupted : undefined;
}

/** Returns the finished plan with this id, or undefined if it is running or not in the history. */
export function endedOfJob(
  { ended }: Pick<TopologyView, 'ended'>,
  job: string,
): EndedPlan | undefined {
  return ended.find((one) => jobOf(one) === job);
}

/** Formats a plan's outcome as one line. */
export function endedText(plan: EndedPlan): string {
  return `${jobOf(plan)} ${plan.end}: ${cleanText(summaryOf(plan.changes))}`;
}

function unknownJob(job: string): KvError {
  return badUsage(`plan ${job} is not running: it has ended or never existed`, {
    hints: ['kv job list', 'kv events --kind metadata'],
  });
}
