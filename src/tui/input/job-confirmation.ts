import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { PlanView } from '../../core/rebalance/topology-views.js';
import { isActive, isCleanup, type JobView } from '../../core/views/job-views.js';
import type { Command } from '../state/actions.js';
import { requestConfirmation, refuse } from './confirmation.js';
import type { JobRow } from '../state/job-rows.js';

const NOT_STARTED = 'not started: commit or discard it from the command line';

/** Prompts to pause or resume a job, or explains why that is not possible. */
export function confirmPause({ of }: JobRow): Command {
  if (of.kind === 'staged') return refuse(NOT_STARTED);
  if (of.kind !== 'plan') {
    const { job, kind } = of.job;
    if (isCleanup(kind)) return refuse(`${job} cannot be paused: it yields to clients`);
    if (kind === 'plan') return refuse(`${job} resumes after the running plan`);
    if (kind === 'restart' || kind === 'restore')
      return refuse(`press Ctrl-C in the command that runs ${job}`);
    return refuse(hasEnded(of.job) ?? `${job} cannot be paused: C cancels`);
  }
  const { id, paused } = of.plan;
  return requestConfirmation({
    of: 'plan',
    action: paused ? 'resume' : 'pause',
    plan: id,
    summary: paused
      ? 'continues where it paused'
      : 'no data moves until you resume; reads and writes continue',
  });
}

/** Prompts to cancel a job, or explains why that is not possible. */
export function confirmCancel({ of }: JobRow): Command {
  if (of.kind === 'staged') return refuse(NOT_STARTED);
  if (of.kind === 'plan') return cancelPlan(of.plan);
  const { job, kind, node } = of.job;
  if (isCleanup(kind)) return refuse(`${job} cannot be cancelled: it only gives space back`);
  if (kind === 'plan' || kind === 'restore') return refuse(`cancel job ${job} from a shell`);
  if (kind === 'restart') return refuse(`stop its command, then cancel job ${job} from a shell`);
  const ended = hasEnded(of.job);
  if (ended !== undefined) return refuse(ended);
  const summary = kind === 'snapshot' ? 'its readers fail' : 'completed work is kept';
  return requestConfirmation({ of: 'job', job, kind, node, summary });
}

function cancelPlan(plan: PlanView): Command {
  if (plan.isFinal === true) return refuse(`${jobOf(plan)} has forgotten nodes: it must finish`);
  if (plan.step === 'read-new')
    return refuse(`all data has moved: ${jobOf(plan)} finishes in seconds`);
  const joiners = plan.changes.filter(({ kind }) => kind === 'join' || kind === 'replace');
  const names = joiners.map(({ node }) => node).join(' ');
  const again = names === '' ? '' : `; restart ${names} with an empty directory`;
  return requestConfirmation({
    of: 'plan',
    action: 'cancel',
    plan: plan.id,
    summary: `the ring is unchanged${again}`,
  });
}

function hasEnded(view: JobView): string | undefined {
  return isActive(view) ? undefined : `${view.job} has ended (${view.state})`;
}
